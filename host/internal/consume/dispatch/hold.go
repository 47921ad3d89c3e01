// SPDX-License-Identifier: Apache-2.0

package dispatch

import "github.com/longshore-go/longshore/host/internal/consume/settlement"

// Activity is a set of things that a subscription does, and that a hold can stop.
type Activity uint16

// The activities.
const (
	// Credit lets the source deliver messages.
	Credit Activity = 1 << iota
	// Starts take deliveries from the queue, for a handler, for the sender or for a move.
	Starts
	// Batches go to their handler once they are gathered.
	Batches
	// Claims take due retries from the journal.
	Claims
	// Keeping means holding on to unstarted deliveries during a handover, or in a fixed window.
	Keeping
	// QueueStalls are reports that queued deliveries do not start.
	QueueStalls
	// IntakeStalls are reports that the source delivers nothing, or does not confirm ownership.
	IntakeStalls
	// Idling means concluding from a lack of deliveries that the source has none.
	Idling
	// Rescues store the deliveries that the source might not deliver again.
	Rescues

	// work is the part of a hold that a shutdown can override.
	work = Starts | Batches | Claims
	// reading is everything that needs a source with credit.
	reading = Credit | IntakeStalls | Idling
	// everything is what a pause stops.
	everything = reading | work | Keeping | QueueStalls
)

// override is a set of states in which a hold does not apply.
type override uint8

const (
	// byShutdown lets work continue during a shutdown, because the few deliveries that start then could
	// otherwise be lost or repeated.
	byShutdown override = 1 << iota
	// byMove lifts the whole hold, because a move only stores messages, and runs no handler.
	byMove
)

// hold is a reason for a subscription to wait.
type hold struct {
	applies    func(*Dispatcher) bool
	stops      Activity
	overridden override
}

// holds lists every reason for a subscription to wait. If a new one stops Credit, call UpdateCredit when it begins
// and ends. For any other, call Wake when it ends.
var holds = [...]hold{
	// An operator has paused the subscription.
	{(*Dispatcher).Paused, everything &^ Credit, byShutdown | byMove},
	// That also stops the source, unless its messages go to the spool.
	{func(d *Dispatcher) bool { return d.paused && !d.Spools() }, Credit, byMove},

	// The circuit is open.
	{func(d *Dispatcher) bool { return d.breaker.pausing() }, everything, byShutdown | byMove},
	// The circuit is about to probe, so it fetches a new message and claims a retry.
	{func(d *Dispatcher) bool { return d.breaker.fetching }, Starts | Batches | Keeping | QueueStalls | Idling, byShutdown | byMove},
	// A probe is running, or the circuit waits for a better one.
	{func(d *Dispatcher) bool { return d.breaker.probing > 0 || d.awaitsCheaperProbe() }, Starts, byShutdown | byMove},

	// The handler's program cannot start, and its next try is not yet due.
	{func(d *Dispatcher) bool { return d.handlerWait.waiting }, Claims, byShutdown | byMove},
	// New messages wait for it too, unless the source would drop those behind them.
	{func(d *Dispatcher) bool { return d.handlerWait.waiting && !d.executor.DropsOverflow() }, work | Keeping | QueueStalls | Idling, byShutdown | byMove},
	// That also stops a source with refunds. Any other may count a delivery whenever reading stops.
	{func(d *Dispatcher) bool { return d.handlerWait.waiting && d.handlerWait.refunds }, reading, byMove},

	// The rate limit has no permit.
	{(*Dispatcher).Throttled, Starts | QueueStalls, byMove},

	// The endpoint is moving to another broker.
	{(*Dispatcher).Moving, Claims | QueueStalls | Idling, 0},
	// The move decides which messages are stored.
	{func(d *Dispatcher) bool { return d.moving && d.running() }, Rescues, 0},
	// The move must not store this subscription's messages, or has reached its limit.
	{func(d *Dispatcher) bool { return d.moving && (!d.storing() || d.quota.Exhausted()) }, everything, byShutdown},
	// The move waits for room in the journal. Only a replica with a queued delivery asks for room.
	{func(d *Dispatcher) bool { return d.storing() && d.queue.ready() && !d.quota.Available() }, Starts, byShutdown},

	// A seek is in progress.
	{func(d *Dispatcher) bool { return d.executor.Source.Seeking() }, work | Keeping | IntakeStalls | Idling, byShutdown},
	// A message has failed fast, so a shutdown is about to begin.
	{func(d *Dispatcher) bool { return d.halted }, work | Keeping, byShutdown},
	// Shutdown has no more time for handlers.
	{func(d *Dispatcher) bool { return d.rescuer.all || d.executor.Phase() >= settlement.Cancelled }, work, 0},
	// Rescued deliveries are on their way to the journal.
	{func(d *Dispatcher) bool { return d.rescuer.busy }, Starts | Batches, 0},

	// Too many messages wait in the journal for a failing destination.
	{func(d *Dispatcher) bool { return d.executor.BacklogFull().Reason != "" }, reading, byMove},
	// Too many messages wait for a journal write.
	{func(d *Dispatcher) bool { return d.executor.Congested() }, Starts | Rescues, 0},
	// Another replica may have been given the deliveries.
	{func(d *Dispatcher) bool { return d.executor.Source.Unconfirmed() }, Starts | Rescues, 0},

	// New messages also wait for older ones in the journal. That stops no activity; see precedence.go.
}

// Held returns the activities that are stopped now. Do not keep the result, because some holds depend on the clock.
func (d *Dispatcher) Held() (held Activity) {
	shuttingDown := !d.running()
	for i := range holds {
		h := &holds[i]
		stops := h.stops
		switch {
		case d.moving && h.overridden&byMove != 0:
			continue
		case shuttingDown && h.overridden&byShutdown != 0:
			stops &^= work
		}
		if !held.Has(stops) && h.applies(d) {
			held |= stops
		}
	}
	if d.rescuer.all { // no handler runs, so there is no reason to leave messages in the plugin
		held &^= Credit
	}
	return held
}

// Has reports whether a includes all of b.
func (a Activity) Has(b Activity) bool { return a&b == b }
