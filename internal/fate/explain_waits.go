// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"fmt"
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// ackTimeout returns the source's ack timeout if the host cannot extend it, and otherwise 0.
func (e *explainer) ackTimeout() time.Duration {
	if e.source.Extend {
		return 0
	}
	return e.source.MaxHold
}

// waitFor returns where a message waits if its first delivery fails for an external reason, such as
// an outage.
func (e *explainer) waitFor(c Failure) Fate {
	d := e.declared
	rules := Rules{MaxSnoozes: d.Snooze.Times, MaxSnoozeTime: math.MaxInt64, PublishTimeout: math.MaxInt64, Journal: d.Journal}
	source := Source{Redelivers: e.source.Unsettled != core.UnsettledLost, DropsOverflow: d.DropsOverflow, AckTimeout: e.ackTimeout()}
	return Decide(&rules, &source, &c)
}

// describeOutage says where forwards and queued publishes wait while their destination fails.
func (e *explainer) describeOutage() string {
	d := e.declared
	if d.Inbox || d.Forward.State != RouteOpen && len(d.Publishes) == 0 {
		return ""
	}
	switch f := e.waitFor(Failure{Blame: BlameDestination, Handled: true, Outage: math.MaxInt64, Refused: math.MaxInt64}); {
	case f.Action == WaitInJournal && f.Urgent:
		return "If a fixed destination fails, publishes wait in the journal and use no attempt."
	case f.Action == WaitInJournal:
		return "If a fixed destination fails for " + term.ShortDuration(f.Patience) + ", publishes wait in the journal and use no attempt."
	case !f.Action.Waits():
		return "A failing destination uses attempts, and a lost connection makes the source drop new messages; add a journal."
	case e.ackTimeout() > 0:
		return "If a fixed destination fails, messages wait unacked and are redelivered every " + term.ShortDuration(e.ackTimeout()) + "; add a journal."
	}
	return "If a fixed destination fails, intake waits and no attempt is used."
}

// snoozeRows returns the row for a snoozed delivery, if snoozing is enabled. Such a
// delivery waits unacked, and the host sends nothing to the source.
func (e *explainer) snoozeRows() []core.Row {
	if e.waitFor(Failure{Blame: BlameNobody}).Action != Snooze {
		return nil
	}
	const d = time.Second
	name := "snooze d"
	limits := fmt.Sprintf("after %d snoozes or %s in total", e.declared.Snooze.Times, term.ShortDuration(e.declared.Snooze.Total))
	if e.waitFor(Failure{Blame: BlameNobody, Delay: e.source.MaxHold}).Action != Snooze {
		name += " < " + term.ShortDuration(e.source.MaxHold)
		limits += ", or if the ack timeout would expire first"
	}
	names := Names{Delay: func(time.Duration) string { return "d" }}
	c := Case{Source: *e.source, Retry: *e.retry, Dead: *e.dead, Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: d}, Journal: e.declared.Journal}
	path := Path{{Step: Step{Do: ActHold, Delay: d}}}
	order := "later messages overtake it"
	switch {
	case e.declared.KeepOrder:
		order = "later messages with the same key wait for it"
	case e.source.Order == core.OrderNone && !e.source.OrdersKeys:
		order = "unordered"
	}
	return []core.Row{{
		Outcome: name,
		Attempt: "any",
		Plan:    path.Text(names) + "; run the handler again",
		Order:   order,
		Ends:    EndingOf(path, len(path), core.PartyNobody, &c),
		Notes:   []string{"a snooze does not count as an attempt; it is treated as retry-after d " + limits},
		Steps:   crashEffectsByStep(path, &c, names),
	}}
}
