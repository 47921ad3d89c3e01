// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// Always is a count that makes a fault last until [Broker.Heal] is called.
const Always = -1

// Lose drops a subscription's next n deliveries in transit. The broker considers
// them delivered but unsettled: a [Lease] redelivers them on expiry, a [Queue]
// after a disconnect, and a [Stream] never. Requests for [Broker.Respond] are lost
// in the same way.
func (b *Broker) Lose(subscription string, n int) {
	b.queues.Lose(subscription, checkCount("Lose", n))
}

// Double duplicates each of a subscription's next n deliveries. The duplicate
// directly follows the original.
func (b *Broker) Double(subscription string, n int) {
	b.queues.Duplicate(subscription, checkCount("Double", n))
}

// Delay delays a subscription's next n deliveries by d. Later messages overtake
// them.
func (b *Broker) Delay(subscription string, d time.Duration, n int) {
	b.queues.Delay(subscription, d, checkCount("Delay", n))
}

// Reorder collects a subscription's next n messages and delivers them in reverse
// order.
func (b *Broker) Reorder(subscription string, n int) {
	b.queues.Reorder(subscription, checkCount("Reorder", n))
}

// FailVerdicts makes a subscription's next n verdicts fail, leaving the deliveries
// unsettled. n may be [Always].
func (b *Broker) FailVerdicts(subscription string, n int) {
	b.queues.FailSettles(subscription, memory.SettleFault{
		Status: memory.SettleFailed, Times: checkCountOrAlways("FailVerdicts", n),
		Fault: &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "verdict failed (injected fault)"},
	})
}

// PublishFailure is a failure mode for [Broker.FailPublishes].
type PublishFailure uint8

// The ways in which publishes fail.
const (
	// Unavailable rejects the publish with a transient error. The host publishes forwards,
	// retry copies and dead letters again.
	Unavailable PublishFailure = iota
	// Refused rejects the publish with a permanent error, which is the fault of the message.
	Refused
	// Unanswered loses the message and reports an unknown result.
	Unanswered
	// StoredUnanswered stores the message but reports an unknown result.
	StoredUnanswered
)

// String returns the name of the failure.
func (f PublishFailure) String() string {
	switch f {
	case Unavailable:
		return "unavailable"
	case Refused:
		return "refused"
	case Unanswered:
		return "unanswered"
	case StoredUnanswered:
		return "stored, unanswered"
	default:
		return fmt.Sprintf("publish failure %d", uint8(f))
	}
}

// FailPublishes makes the next n publishes or requests to name fail. n may be
// [Always]. An [Unanswered] request never arrives, and a [StoredUnanswered] request
// arrives but its reply is lost. Both block until the request times out.
func (b *Broker) FailPublishes(name string, how PublishFailure, n int) {
	f := memory.PublishFault{Status: memory.PublishRefused, Times: checkCountOrAlways("FailPublishes", n)}
	switch how {
	case Unavailable:
		f.Fault = &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "publish failed (injected fault)"}
	case Refused:
		f.Fault = &core.Fault{Code: core.FaultInvalid, Message: "publish refused (injected fault)"}
	case Unanswered, StoredUnanswered:
		f.Status, f.Applied = memory.PublishUnknown, how == StoredUnanswered
		f.Fault = &core.Fault{Code: core.FaultTimeout, Transient: true, Message: "publish not answered (injected fault)"}
	default:
		panic(fmt.Sprintf("hosttest: FailPublishes: %d is not a failure mode; use Unavailable, Refused, Unanswered or StoredUnanswered", how))
	}
	b.queues.FailPublishes(name, f)
}

// Heal removes all injected faults from a subscription or destination.
func (b *Broker) Heal(name string) { b.queues.Heal(name) }

// Hold suspends a subscription's deliveries until [Broker.Resume]. Messages already
// delivered are unaffected.
func (b *Broker) Hold(subscription string) { b.queues.Pause(subscription) }

// Resume undoes [Broker.Hold].
func (b *Broker) Resume(subscription string) { b.queues.Resume(subscription) }

// TakeBack revokes a subscription's unsettled deliveries, as in a partition
// rebalance, and returns their number. They are redelivered, and verdicts on the
// revoked deliveries have no effect.
func (b *Broker) TakeBack(subscription string) int { return b.queues.Void(subscription, true, nil) }

// Down simulates an outage. It closes all connections and refuses new ones until
// [Broker.Up]. Plugins keep running, and in-flight requests fail.
func (b *Broker) Down() { b.queues.Down() }

// Up accepts connections again after [Broker.Down].
func (b *Broker) Up() { b.queues.Up() }

// CatchUp makes the named subscriptions, or all if none is named, report that they
// have caught up whenever they have no queued or unsettled messages. They stay
// open. A host shuts down when all its subscriptions have caught up, unless
// host.StayUp is set.
func (b *Broker) CatchUp(subscriptions ...string) {
	if len(subscriptions) == 0 {
		b.queues.CatchUpAll()
	}
	for _, s := range subscriptions {
		b.queues.CatchUp(s)
	}
}

// End ends the subscriptions, as at the end of a file, once they have no queued or
// unsettled messages. Later messages are not delivered.
func (b *Broker) End(subscriptions ...string) {
	for _, s := range subscriptions {
		b.queues.End(s, nil)
	}
}

// Break fails a subscription immediately. The host reopens it if cause is
// transient, and otherwise treats it as a permanent endpoint failure. Break panics
// if cause is nil.
func (b *Broker) Break(subscription string, cause *core.Fault) {
	if cause == nil {
		panic("hosttest: Break without a cause; use End")
	}
	b.queues.End(subscription, cause)
}

func checkCount(method string, n int) int {
	if n < 1 {
		panic(fmt.Sprintf("hosttest: %s: %d is not a valid count; use 1 or more", method, n))
	}
	return n
}

// checkCountOrAlways is like checkCount, but converts Always to 0, which the memory
// broker treats as unlimited.
func checkCountOrAlways(method string, n int) int {
	if n == Always {
		return 0
	}
	return checkCount(method, n)
}
