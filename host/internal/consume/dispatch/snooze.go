// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/fate"
)

// This file holds the deliveries that wait in memory to run again: snoozed ones, and local retries without a journal.

// snooze is a delivery that runs again later. It keeps its credit, and under Config.KeepOrder
// its key.
type snooze struct {
	job    job
	retry  bool // the delivery is a local retry, so the delay follows a failed attempt
	stored bool // the delivery comes from the journal
	alarm  clock.Alarm
}

// Redeliver implements settlement.Dispatcher.
func (d *Dispatcher) Redeliver(s *settlement.Settlement, item *stream.Item, delay time.Duration, keyErr error) {
	j := job{item: item}
	if keyErr != nil {
		j.extra = &jobExtra{keyErr: keyErr}
	}
	if s.OwnsKey {
		j.key, j.ownsKey = d.queue.keys[s.Key], true
	} else {
		j.key = keyFor(&d.queue, s.Key)
	}
	d.retriesInPlace = d.retriesInPlace || delay > 0
	d.postpone(j, delay, true)
}

// snooze postpones a delivery that must wait unacked. Afterwards s is free for reuse. The caller does
// not hold the lock.
func (d *Dispatcher) snooze(j job, s *settlement.Settlement, r settlement.HandlerResult, f fate.Fate) {
	s.Report(&r)
	if f.Action == fate.Snooze {
		j.extra = cmp.Or(j.extra, new(jobExtra))
		j.extra.snoozes++
		j.extra.snoozedFor += f.Delay
		j.extra.due = time.Now().Add(f.Delay)
	}
	// Messages that stay queued never get a fate, so a fixed ack timeout would use up their deliveries,
	// unless the journal takes over before it ends.
	canQueue := stream.AckTimeout(j.item.Caps) == 0 || f.Refuge == fate.WaitInJournal
	switch {
	case !r.HandlerDown || f.Action != fate.WaitUnacked || !canQueue:
		d.putBack(j, s, f.Delay)
	case d.executor.DropsOverflow(): // new messages go on to the journal, so only this one and further claims wait
		d.mu.Lock()
		d.holdForHandler(f.Delay)
		d.mu.Unlock()
		d.putBack(j, s, f.Delay)
	default:
		d.awaitHandler(j, s, f.Delay)
	}
}

// putBack queues a started delivery again without counting an attempt. Afterwards s is free for reuse.
// The caller does not hold the lock.
func (d *Dispatcher) putBack(j job, s *settlement.Settlement, delay time.Duration) {
	j.markSeen()
	d.mu.Lock()
	defer d.mu.Unlock()
	j.suspend(s)
	d.postpone(j, delay, false)
}

func (j *job) markSeen() {
	j.extra = cmp.Or(j.extra, new(jobExtra))
	j.extra.seen = true
}

// suspend takes the job back from its settlement. The caller holds the lock.
func (j *job) suspend(s *settlement.Settlement) {
	j.ownsKey, s.OwnsKey = s.OwnsKey, false
	if j.key != nil && !j.ownsKey {
		j.key.refs++
	}
	s.Suspend()
}

// discardReturned ends a job that has come back from a worker, if it must not run again here.
// It reports whether it did.
func (d *Dispatcher) discardReturned(j job) bool {
	leaving := j.item.Leaving()
	j.item.LeaveToNextOwner()
	if !d.discard(j) {
		return false
	}
	d.queue.drop(j)
	if leaving {
		d.Sweep(nil)
	}
	d.Wake()
	return true
}

// postpone queues a job again after a delay.
func (d *Dispatcher) postpone(j job, delay time.Duration, retry bool) {
	if d.discardReturned(j) {
		return
	}
	j.item.Isolate()
	j.item.MarkWaiting()
	if j.ownsKey {
		j.key.markWaiting()
	}
	z := &snooze{job: j, retry: retry, stored: j.item.Origin != stream.FromPlugin}
	if delay == 0 || d.storing() {
		d.requeue(z)
		return
	}
	z.alarm.Fire = func() { d.endSnooze(z) }
	d.snoozed[z] = struct{}{}
	d.delayed.add(z, 1)
	d.executor.Clock.Set(&z.alarm, time.Now().Add(delay))
	d.warnIfFull()
}

// handlerWait is the hold between two tries of a handler whose program cannot start.
type handlerWait struct {
	waiting bool
	refunds bool // the source can take the messages back, so it should deliver them to another replica
	alarm   clock.Alarm
}

// awaitHandler puts a job back at the head of the queue, and holds all jobs for delay. If each were snoozed,
// they would lose their order, and the window would grow to take messages from healthy replicas.
// Afterwards s is free for reuse. The caller does not hold the lock.
func (d *Dispatcher) awaitHandler(j job, s *settlement.Settlement, delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	unstarted := isUnstarted(j) && !j.ownsKey // ReturnUnstarted may still take the job
	if !unstarted {
		j.markSeen()
	}
	j.suspend(s)
	if d.discardReturned(j) {
		return
	}
	if unstarted && j.ownsKey {
		d.queue.disown(j)
	} else {
		d.queue.pushFirst(j)
	}
	d.handlerWait.refunds = d.handlerWait.refunds || j.item.Caps.Refunds
	d.holdForHandler(delay)
	d.stopPrefetching() // calls that fail at once make the handler look fast
	d.UpdateCredit()
}

func (d *Dispatcher) holdForHandler(delay time.Duration) {
	d.handlerWait.waiting = true
	d.executor.Clock.Set(&d.handlerWait.alarm, time.Now().Add(delay))
}

func (d *Dispatcher) tryHandler() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.handlerWait.waiting = false
	if !d.closed() {
		d.UpdateCredit()
	}
}

func (d *Dispatcher) endSnooze(z *snooze) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.snoozed[z]; ok {
		d.forget(z)
		d.requeue(z)
	}
}

func (d *Dispatcher) endEarly(z *snooze) {
	d.forget(z)
	d.executor.Clock.Unset(&z.alarm)
	d.requeue(z)
}

func (d *Dispatcher) requeue(z *snooze) {
	switch {
	case z.retry,
		z.stored && d.queue.newFirst,                  // as a new arrival, the job would overtake the other stored retries
		d.breaker.state != CircuitClosed && !d.moving: // probes alternate between retries and new messages
		d.queue.pushDue(z.job)
	default:
		d.queue.arrived.push(z.job)
	}
	d.Wake()
}

func (d *Dispatcher) forget(z *snooze) {
	delete(d.snoozed, z)
	d.delayed.add(z, -1)
}

func (d *Dispatcher) sweepSnoozed(match func(job) bool) {
	for z := range d.snoozed {
		if match(z.job) {
			d.forget(z)
			d.executor.Clock.Unset(&z.alarm)
			d.queue.drop(z.job)
		}
	}
}

// These are the reasons that a subscription can stop reading because of deliveries that wait in memory.
var (
	retriesFillWindow = stall.Blockage{Reason: "waiting retries fill the window, so no new messages arrive", Fix: "add a journal, or raise the window"}
	snoozesFillWindow = stall.Blockage{
		Reason: "snoozed messages fill the window, so no new messages arrive", Fix: "fix what their handler waits for, or raise the window",
	}
)

// Waiting counts the deliveries that wait in memory.
type Waiting struct {
	Retries     int            // local retries without a journal
	Snoozed     int            // snoozed deliveries
	BlockedKeys int            // ordering keys that wait for a retry or a snooze
	Blocked     int            // deliveries that wait for those keys
	Full        stall.Blockage // why no new messages arrive
}

// delayCounts counts the deliveries in Dispatcher.snoozed.
type delayCounts struct {
	retries int // local retries
	unacked int // snoozed deliveries that use the plugin's credit
}

// add counts z, or subtracts it if sign is -1.
func (c *delayCounts) add(z *snooze, sign int) {
	if z.retry {
		c.retries += sign
	} else if !z.stored {
		c.unacked += sign
	}
}

// Retrying returns Waiting.Retries.
func (d *Dispatcher) Retrying() int { return d.delayed.retries }

// Waiting returns the current counts.
func (d *Dispatcher) Waiting() Waiting {
	w := Waiting{Retries: d.delayed.retries, Snoozed: len(d.snoozed) - d.delayed.retries, Full: d.windowFull()}
	for z := range d.snoozed {
		if z.job.ownsKey {
			w.BlockedKeys++
			w.Blocked += z.job.key.backlog.len()
		}
	}
	return w
}

// windowFull returns a reason if the window is at its maximum, and mostly filled with waiting deliveries.
func (d *Dispatcher) windowFull() stall.Blockage {
	source, n := d.executor.Source, d.delayed.retries+d.delayed.unacked
	switch {
	case n == 0, !source.Full(d.auto.MaxWaiting), 2*(n+d.queue.backlog) <= source.Flow().Unsettled:
		return stall.Blockage{}
	case d.delayed.retries >= d.delayed.unacked:
		return retriesFillWindow
	default:
		return snoozesFillWindow
	}
}

// warnIfFull logs a full window, at most once a minute.
func (d *Dispatcher) warnIfFull() {
	if full := d.windowFull(); full.Reason != "" && time.Since(d.fullLogged) >= time.Minute {
		d.fullLogged = time.Now()
		d.mu.After(func() { lograte.Log(d.executor.Sender.Log, slog.LevelWarn, fate.LogFull, full.String()) })
	}
}
