// SPDX-License-Identifier: Apache-2.0

// Package history checks a test's recorded message events against the delivery guarantees.
//
// A test records events in the order in which they happen. Once its faults have ended and the
// service is idle, it passes them to [Check]. One history covers one subscription, on any number
// of processes, and any number of outbox destinations.
//
// If the events have times, [CheckCosts] also limits repeats, probes and the recovery from a fault,
// [CheckWaits] finds messages that waited beside an idle worker, and [CheckIntake] finds those that
// waited in a source that drops its overflow.
//
// This package decides what the rules are. A test only says which rules its configuration
// promises, and which messages its faults excuse.
package history

import (
	"fmt"
	"strings"
	"time"
)

// Kind is the type of an event.
type Kind string

// The events of a message that the subscription receives. Each needs Event.Message.
const (
	// Published gives the message's Key and Version, and may be recorded at any time. The outcome
	// Failed means that the publish was not confirmed, so the message may arrive late or never.
	Published Kind = "published"
	// Started and Finished enclose one run of the handler in a Process.
	Started  Kind = "started"
	Finished Kind = "finished"
	// Probed means that a run of the message is the probe of an open circuit breaker. It is optional.
	// Record it right after the run's Started event.
	Probed Kind = "probed"
	// Acked and Stored mean that the host acked the message, or committed it to the journal.
	// From then on it must not be lost, even if its publish failed. They are optional.
	Acked  Kind = "acked"
	Stored Kind = "stored"
	// Effect is the commit of a handler's work under the inbox. Record these in commit order.
	Effect Kind = "effect"
	// Exhausted means that the host gave up on a delivery without running it, because it was over the
	// attempt limit. It is optional, and distinguishes that delivery's dead letter from an earlier run's.
	Exhausted Kind = "exhausted"
	// DeadLettered is one dead letter. It may be recorded late, when the test reads the letter.
	DeadLettered Kind = "dead-lettered"
	// Forwarded means that the message's forward, or what its handler published, reached its
	// destination. Record these in the destination's order, at any time.
	Forwarded Kind = "forwarded"
	// Remaining means that the message is still in the broker, journal or outbox at the end.
	Remaining Kind = "remaining"
)

// The events of an outbox message. Each needs Event.Message.
const (
	// Committed gives the message's Key and Version, and may be recorded at any time. The key is
	// its destination, and the version is its place in commit order.
	Committed Kind = "committed"
	// Arrived means that the message reached its destination, with an ID.
	Arrived Kind = "arrived"
)

// Faults and notes. If such an event has no Message, it appears in every excerpt that spans it.
const (
	// Joined means that a Process has started. Only [CheckWaits] and [CheckIntake] need it.
	Joined Kind = "joined"
	// Killed ends the handler runs of a Process. A new process may then use the same name.
	Killed Kind = "killed"
	// Frozen and Thawed enclose a time in which a Process is suspended. Record Thawed before the
	// process continues, so that the order check still applies to the handlers that it starts afterwards.
	Frozen Kind = "frozen"
	Thawed Kind = "thawed"
	// Opened means that the circuit breaker of a Process starts a Pause, also after a failed probe.
	// Closed means that a probe has succeeded. They are optional.
	Opened Kind = "opened its circuit"
	Closed Kind = "closed its circuit"
	// Healed is the end of a fault. [CheckCosts] measures the recovery from the last one.
	Healed Kind = "healed"
	// Note is any other fault or remark, in Text. It does not affect the result.
	Note Kind = "note"
)

// Outcome is the result of a handler run or a publish.
type Outcome int

// The outcomes. All but Failed end a message, and so release its key.
const (
	Succeeded Outcome = iota
	// Failed means that the message must run again: it is retried, snoozed or left unacked.
	Failed
	// GaveUp means that the result calls for a dead letter. Without one, the message is lost.
	GaveUp
	// Dropped means that the handler or its policy discards the message on purpose.
	Dropped
)

func (o Outcome) String() string { return [...]string{"succeeded", "failed", "gave up", "dropped"}[o] }

// Event is one entry of a history. Its Kind says which other fields it needs.
type Event struct {
	Kind    Kind
	Message string // a name that is unique in the history
	Process string
	Outcome Outcome

	// Key and Version give a message's place in an order. A message without a key is not ordered,
	// and messages with equal versions may come in either order.
	Key     string
	Version int

	Batch       int           // for Started and Finished: a number other than 0 that the runs of one handler call share
	Interrupted bool          // for Finished: the host cancelled the run, so the failure is not the message's own
	LastAttempt bool          // for Probed: the run uses a retry's last attempt, although the retry could have waited
	Pause       time.Duration // for Opened: the time until the next probe
	ID          string        // for Arrived: the message-id header

	Text string        // a remark that is shown in failure reports, but not checked
	At   time.Duration // the time since the test began; Check does not need it
}

// String returns the event as a line of an excerpt.
func (e Event) String() string {
	var words []string
	add := func(present bool, format string, args ...any) {
		if present {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(e.At != 0, "%v", e.At.Round(time.Microsecond))
	add(e.Process != "", "[%s]", e.Process)
	add(e.Message != "", "%s", e.Message)
	add(e.Kind != Note, "%s", e.Kind)
	add(e.Kind == Finished || e.Outcome != Succeeded, "(%v)", e.Outcome)
	add(e.Key != "", "as version %d of key %s", e.Version, e.Key)
	add(e.Pause != 0, "for %v", e.Pause)
	add(e.ID != "", "with ID %s", e.ID)
	add(e.Text != "", "%s", e.Text)
	return strings.Join(words, " ")
}
