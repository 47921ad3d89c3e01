// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"cmp"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/fate"
)

// snooze is a delivery that runs again later. It keeps its credit, and under Config.KeepOrder
// its key.
type snooze struct {
	job    job
	retry  bool // the delivery is a local retry, so the delay follows a failed attempt
	stored bool // the delivery comes from the journal
	alarm  clock.Alarm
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
	d.putBack(j, s, f.Delay)
}

// putBack queues a started delivery again without counting an attempt. Afterwards s is free for reuse.
// The caller does not hold the lock.
func (d *Dispatcher) putBack(j job, s *settlement.Settlement, delay time.Duration) {
	j.extra = cmp.Or(j.extra, new(jobExtra))
	j.extra.seen = true
	d.mu.Lock()
	defer d.mu.Unlock()
	j.ownsKey, s.OwnsKey = s.OwnsKey, false
	if j.key != nil && !j.ownsKey {
		j.key.refs++
	}
	s.Suspend()
	d.postpone(j, delay, false)
}

// postpone queues a job again after a delay.
func (d *Dispatcher) postpone(j job, delay time.Duration, retry bool) {
	leaving := j.item.Leaving()
	j.item.LeaveToNextOwner()
	if d.discard(j) {
		d.queue.drop(j)
		if leaving {
			d.Sweep(nil)
		}
		d.Wake()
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
