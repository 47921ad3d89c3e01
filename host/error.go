// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"strings"
)

// StartError reports why a host did not start. No message was delivered and nothing
// is left running.
type StartError struct {
	Findings []Finding // errors only, no warnings
	Err      error     // the context's error if startup was interrupted
}

// Error lists the findings, one per line.
func (e *StartError) Error() string {
	var b strings.Builder
	b.WriteString("start host: ")
	switch {
	case len(e.Findings) == 0 && e.Err != nil:
		b.WriteString(e.Err.Error())
	case len(e.Findings) == 1:
		b.WriteString(e.Findings[0].String())
	default:
		fmt.Fprintf(&b, "%d problems", len(e.Findings))
		for _, f := range e.Findings {
			b.WriteString("\n  - " + f.String())
		}
	}
	return b.String()
}

// Unwrap returns Err and the findings' underlying errors.
func (e *StartError) Unwrap() []error {
	var errs []error
	if e.Err != nil {
		errs = append(errs, e.Err)
	}
	for _, f := range e.Findings {
		if f.Err != nil {
			errs = append(errs, f.Err)
		}
	}
	return errs
}

// EndpointError reports that the host shut down because an endpoint failed
// permanently: its plugin crashed too often or cannot be restarted, or one of its
// subscriptions ended with an error.
type EndpointError struct {
	Endpoint     string
	Subscription string // empty if the whole endpoint failed
	Received     uint64 // deliveries received so far
	Unsettled    uint64 // deliveries received but not settled
	Position     string // printable position of the last delivery, if known
	Err          error
}

// Error describes the failure and counts the unsettled deliveries.
func (e *EndpointError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "endpoint %s", e.Endpoint)
	if e.Subscription != "" {
		fmt.Fprintf(&b, ": subscription %s ended", e.Subscription)
	}
	if e.Err != nil {
		fmt.Fprintf(&b, ": %v", e.Err)
	}
	fmt.Fprintf(&b, " (%d deliveries received, %d unsettled", e.Received, e.Unsettled)
	if e.Position != "" {
		fmt.Fprintf(&b, ", the last one at %s", e.Position)
	}
	b.WriteString(")")
	return b.String()
}

// Unwrap returns the reason.
func (e *EndpointError) Unwrap() error { return e.Err }

// HandlerError reports that a handler failure shut down the host. That happens under [FailFast],
// and when the host gives up on a line of standard input that has no place for dead letters.
// If several handlers failed, it describes the first.
type HandlerError struct {
	Endpoint     string
	Subscription string
	Err          error // the handler's error, a *PanicError or a decoding error
}

// Error names the subscription and the failure.
func (e *HandlerError) Error() string {
	return fmt.Sprintf("subscription %s of endpoint %s: %v; the delivery was left unsettled", e.Subscription, e.Endpoint, e.Err)
}

// Unwrap returns the failure.
func (e *HandlerError) Unwrap() error { return e.Err }

// FailedLinesError reports that the host read its standard input to the end, but some lines
// failed. A line counts once for each subscription in which it failed. Dropped lines do not
// count, and neither do those of a [Lossy] subscription.
type FailedLinesError struct {
	DeadLettered uint64
	Parked       uint64 // kept in the journal, because their dead letter or retry could not be published
	Lost         uint64 // neither handled nor kept, as after [Leave]
}

// Error gives the totals.
func (e *FailedLinesError) Error() string {
	totals := fmt.Sprintf("%d dead-lettered, %d lost", e.DeadLettered, e.Lost)
	if e.Parked > 0 {
		totals += fmt.Sprintf(", %d parked in the journal", e.Parked)
	}
	return "lines of standard input failed: " + totals + "; see the log for the causes"
}

// AbandonedError lists, by subscription, the messages that shutdown has lost, and the work that was
// unfinished when it timed out or was aborted.
type AbandonedError struct {
	Subscriptions []Abandoned
}

// Abandoned counts the work that shutdown left unfinished on one subscription.
type Abandoned struct {
	Endpoint     string
	Subscription string   // empty in the entry that counts the endpoint's own publishes and losses
	Handlers     int      // handlers that did not return; their deliveries are unsettled
	Cancelled    int      // handlers that returned an error after cancellation; also unsettled
	Unhandled    int      // deliveries that reached no handler and will not be redelivered
	Messages     []string // names and positions of up to 16 unfinished deliveries
	Settlements  int      // settlements that were interrupted
	Lost         int      // messages lost during their settlement, or in the plugin
	Copies       int      // delayed retries that were still waiting and are lost
	Publishes    int      // unconfirmed messages from the endpoint's publishers
	Hooks        int      // AfterSettle and OnFinalFailure calls that did not run or return
	Unresponsive bool     // the plugin did not close in time; its last acks and publishes may not have arrived
	Unflushed    string   // why confirmed publishes may be lost, and the fix; empty if the plugin flushed them
}

func (a *Abandoned) counts() string {
	var parts []string
	for _, c := range []struct {
		n    int
		what string
	}{
		{a.Handlers, "handlers did not return"}, {a.Cancelled, "handlers were cancelled"},
		{a.Unhandled, "deliveries were not handled and are lost"},
		{a.Settlements, "settlements were interrupted"}, {a.Lost, "messages were lost"},
		{a.Copies, "waiting copies are lost"}, {a.Publishes, "publishes have no receipt"}, {a.Hooks, "hooks were not called or did not return"},
	} {
		if c.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", c.n, c.what))
		}
	}
	if a.Unresponsive {
		parts = append(parts, "the plugin did not close in time")
	}
	if a.Unflushed != "" {
		parts = append(parts, a.Unflushed)
	}
	return strings.Join(parts, ", ")
}

// Error lists the unfinished work and suggests a fix.
func (e *AbandonedError) Error() string {
	var b strings.Builder
	b.WriteString("shutdown left work unfinished")
	for i, s := range e.Subscriptions {
		sep := "; "
		if i == 0 {
			sep = ": "
		}
		b.WriteString(sep)
		if s.Subscription != "" {
			fmt.Fprintf(&b, "subscription %s of ", s.Subscription)
		}
		fmt.Fprintf(&b, "endpoint %s: %s", s.Endpoint, s.counts())
		if len(s.Messages) > 0 {
			b.WriteString(" (" + strings.Join(s.Messages, ", ") + ")")
		}
	}
	if fix := e.fix(); fix != "" {
		b.WriteString("; " + fix)
	}
	return b.String()
}

func (e *AbandonedError) fix() string {
	var all Abandoned
	for _, s := range e.Subscriptions {
		all.Handlers += s.Handlers
		all.Unresponsive = all.Unresponsive || s.Unresponsive
		all.Unflushed += s.Unflushed
		all.Copies += s.Copies
		if s.Subscription == "" {
			all.Lost += s.Lost
		}
		all.Cancelled += s.Cancelled + s.Unhandled + s.Settlements + s.Publishes + s.Hooks
	}
	var fixes []string
	if all.Handlers > 0 {
		fixes = append(fixes, "make handlers return when their context is cancelled")
	}
	if all.Lost > 0 {
		fixes = append(fixes, "let the input end or stop its senders before this service, and stop receivers after it")
	}
	if all.Unresponsive {
		fixes = append(fixes, "check whether the plugin is suspended or blocked")
	}
	switch {
	case all.Copies > 0:
		fixes = append(fixes, "raise the drain limit above the longest delay of copies that other processes consume, or "+addJournalHint)
	case len(fixes) == 0 && all.Unflushed == "", all.Cancelled > 0: // Unflushed has its own fix
		fixes = append(fixes, "raise the drain limit")
	}
	return strings.Join(fixes, "; ")
}
