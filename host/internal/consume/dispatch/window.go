// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"
	"time"
)

// ReadAhead is the least work that an automatic window keeps queued. It covers a round trip to
// the plugin many times over.
const ReadAhead = 5 * time.Millisecond

// With a distant broker, the window covers several round trips. Freed credit takes up to four to produce a
// delivery, because the ack and the fetch may each wait for an earlier one.
const (
	roundTripsAhead = 4
	maxReadAhead    = 200 * time.Millisecond
)

// lookupsAhead is how many journal lookups of blocked keys the window also covers. The workers run the
// messages of one lookup while the next lookup is in flight.
const lookupsAhead = 2

// stalled is the age of the oldest waiting delivery at which the window stops prefetching.
const stalled = 20 * ReadAhead

// maxUntimed is how many deliveries a worker handles between two readings of the clock.
const maxUntimed = 16

// AutoWindow describes a credit window that follows the pace of the handlers.
type AutoWindow struct {
	Max   int // messages
	Bytes uint64
	// MaxDistant replaces Max if fast handlers need more to cover a distant broker's round trip.
	MaxDistant int
	// MaxWaiting bounds the growth for deliveries that use credit but cannot run: they are
	// snoozed, queued behind their key, or waiting for a publish or the journal.
	MaxWaiting int
	// Reserve means that [AllowsReserve] is true for all of the source's capability sets.
	Reserve bool
}

// pace estimates how many deliveries the handlers finish in the time that the window reads ahead.
//
// It measures their busy time. Throughput would be the wrong measure, because a small window lowers
// it.
type pace struct {
	ahead   int
	running int  // deliveries that are in a handler
	backlog int  // deliveries that waited for their keys when the window was last sized
	widened bool // the window currently exceeds its minimum only because of waiting deliveries

	reserve reserve

	// lookups holds how long the latest lookups of blocked keys took. Only the shortest counts, so
	// that a pause of the database does not widen the window.
	lookups [3]time.Duration

	// These totals are reset whenever the estimate changes.
	handled int
	busy    time.Duration // the time spent in handlers, summed over all workers
}

// stopwatch times a worker's consecutive handler calls.
type stopwatch struct {
	since            time.Time
	running, handled int
}

// Concurrency returns how many deliveries the workers handle at a time.
func (c *Config) Concurrency() int {
	if c.Batch != nil {
		return max(c.Workers, 1) * c.Batch.Max
	}
	return max(c.Workers, 1)
}

// SizeWindow makes the dispatcher size the window of the stream that was just attached.
func (d *Dispatcher) SizeWindow(a AutoWindow) {
	d.auto, d.pace.ahead, d.pace.reserve = a, 0, reserve{}
	d.executor.Source.OnRecycle(d.narrow)
	d.resize()
	if d.paused { // only now can the subscription spool
		d.UpdateCredit()
	}
}

// LookupAnswered starts the deliveries that have waited for a lookup of blocked keys.
func (d *Dispatcher) LookupAnswered(waited time.Duration) {
	latest := d.pace.lookups[:]
	copy(latest[1:], latest)
	latest[0] = waited
	d.Wake()
}

// readAhead returns how much work the window keeps queued, in handler time.
func (d *Dispatcher) readAhead() time.Duration {
	broker := max(roundTripsAhead*d.executor.Source.RoundTrip(), ReadAhead)
	journal := lookupsAhead * slices.Min(d.pace.lookups[:])
	return min(broker+journal, maxReadAhead)
}

func (d *Dispatcher) resize() {
	if d.auto.Max == 0 {
		return
	}
	source := d.executor.Source
	if d.rescuer.all { // the journal stores a whole window in one commit
		source.Resize(d.c.Concurrency(), d.auto.Max-d.c.Concurrency())
		return
	}
	fromJournal := d.queue.stored + d.queue.replayed + d.queue.spooled.len()
	waiting := source.Unsettled() - d.queue.arrived.len() - d.queue.sends.len() - fromJournal - d.pace.running
	if d.gathering != nil {
		waiting -= len(d.gathering.members)
	}
	if waiting >= d.auto.MaxWaiting && source.OldestAge() > stalled {
		d.pace.ahead, d.pace.reserve = 0, reserve{} // stop prefetching: the handlers are fast, but their messages stay unsettled
	}
	concurrency, ahead, reserved := d.c.Concurrency(), d.pace.ahead, d.reserveSize()
	if d.breaker.state != CircuitClosed { // probes run one at a time, so other prefetched messages would only wait
		concurrency, ahead, reserved = max(d.pace.running-d.breaker.probing, 0)+1, d.breaker.spareProbes(), 0
	}
	extra := ahead + reserved + min(max(waiting, 0), d.auto.MaxWaiting)
	if d.Spools() {
		extra += d.auto.Max
	} else if d.queue.newFirst && fromJournal > 0 {
		extra += concurrency // a new message can overtake stored retries only if it was prefetched
	}
	d.pace.widened, d.pace.backlog = ahead == 0 && waiting > 0, d.queue.backlog
	source.Resize(concurrency, min(extra, d.maxWindow(2*ahead)-concurrency)) // 2*ahead leaves room for messages that are being settled
}

// stopPrefetching shrinks the window until the handlers' pace has been measured again.
func (d *Dispatcher) stopPrefetching() {
	d.pace.ahead, d.pace.handled, d.pace.busy, d.pace.reserve = 0, 0, 0, reserve{}
	d.resize()
}

// maxWindow returns the limit of the window if the pace of the handlers calls for n messages.
func (d *Dispatcher) maxWindow(n int) int {
	if n <= d.auto.Max || d.executor.Source.RoundTrip() < ReadAhead {
		return d.auto.Max
	}
	return min(n, d.auto.MaxDistant)
}

// narrow shrinks the window when a delivery stops waiting. Otherwise the freed credit would fetch a message
// that has to wait for a whole run of a slow handler.
func (d *Dispatcher) narrow() {
	if d.pace.widened && !d.sweeping {
		d.resize()
	}
}

// startCall notes that the worker is about to handle n deliveries.
func (w *worker) startCall(n int) {
	if w.d.auto.Max == 0 { // a fixed window needs no timing
		return
	}
	if w.watch.handled == 0 {
		w.watch.since = time.Now()
	}
	w.watch.running = n
	w.d.pace.running += n
	w.d.widenForIdleWorkers()
}

// widenForIdleWorkers grows the window by the jobs that wait for their keys, if a worker has nothing to start.
// The worker that set those jobs aside would otherwise do that only after its handler has returned.
func (d *Dispatcher) widenForIdleWorkers() {
	if d.queue.backlog > d.pace.backlog && !d.queue.ready() && d.pace.running < d.c.Concurrency() {
		d.resize()
	}
}

// endCall notes that the worker's handler call, if any, is over.
func (w *worker) endCall() {
	s, p := &w.watch, &w.d.pace
	p.running -= s.running
	s.handled, s.running = s.handled+s.running, 0
	if s.handled > min(p.ahead, maxUntimed) || w.d.c.Batch != nil {
		w.reportPace()
	}
}

// reportPace stops the worker's stopwatch and resizes the window.
func (w *worker) reportPace() {
	d, s, p := w.d, &w.watch, &w.d.pace
	if s.handled > 0 {
		busy := time.Since(s.since)
		p.reserve.add(s.handled, busy)
		p.handled, p.busy, s.handled = p.handled+s.handled, p.busy+busy, 0
	}
	readAhead := d.readAhead()
	if budget := readAhead * time.Duration(d.c.Workers); p.handled > p.ahead || p.busy >= budget {
		fit := float64(p.handled) * float64(budget) / float64(max(p.busy, 1))
		if d.c.Rate > 0 {
			fit = min(fit, d.c.Rate*readAhead.Seconds())
		}
		// Round up, except for handlers so slow that prefetching would save no noticeable time.
		target := int(min(fit+0.9, float64(d.maxWindow(d.auto.MaxDistant))))
		// Adjust the estimate gradually, so that one unusual sample has little effect.
		p.ahead, p.handled, p.busy = min(max(target, p.ahead/2), p.ahead+p.handled), 0, 0
	}
	d.resize()
}
