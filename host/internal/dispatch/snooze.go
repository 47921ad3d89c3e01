// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"cmp"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/host/internal/stream"
)

// snooze is a delivery that runs again later. It keeps its credit, and under Config.KeepOrder
// its key.
type snooze struct {
	job   job
	retry bool // it is a local retry, which counts as an attempt
	alarm clock.Alarm
}

// snooze postpones a delivery, which leaves s unused. It returns false if the result
// must be settled as a retry instead. The caller does not hold the lock.
func (d *Dispatcher) snooze(j job, s *settlement.Settlement, r settlement.HandlerResult) bool {
	j.extra = cmp.Or(j.extra, new(jobExtra))
	delay, outwaits := max(r.Outcome.After, 0), r.Outage && s.MayOutwait()
	if r.Outage {
		delay = outageDelay(j.item)
	}
	// Shutdown ends the wait at once, so the limits must not turn it into an attempt.
	yields := !d.running() && d.executor.Phase() < settlement.Cancelled && j.item.Void() == core.VoidLive && j.item.Returns()
	switch {
	case yields:
	case r.Outage && (!d.running() || s.MustLeaveSource()), !outwaits && !d.maySnooze(j, delay):
		return false
	}
	s.Report(&r)
	if !d.running() && j.item.Returns() {
		s.Yield(&r)
		return true
	}
	if !outwaits {
		j.extra.snoozes++
		j.extra.snoozedFor += delay
	}
	d.putBack(j, s, delay)
	return true
}

// outageDelay returns how long a delivery waits before its handler tries a failing destination
// or database again. The delay grows with the wait so far.
func outageDelay(item *stream.Item) time.Duration {
	const least, most, share = time.Second, 15 * time.Second, 10
	return min(max(time.Since(item.Received)/share, least), most)
}

// putBack queues a started delivery again without counting an attempt, which leaves s unused.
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
	z := &snooze{job: j, retry: retry}
	if delay == 0 {
		d.requeue(z)
		return
	}
	z.alarm.Fire = func() { d.endSnooze(z) }
	d.snoozed[z] = struct{}{}
	if retry {
		d.retrying++
	}
	d.executor.Clock.Set(&z.alarm, time.Now().Add(delay))
}

func (d *Dispatcher) maySnooze(j job, delay time.Duration) bool {
	if j.extra.snoozes >= d.c.SnoozeLimit || delay > d.c.SnoozeTotal-j.extra.snoozedFor ||
		j.item.Void() == core.VoidReturns || d.executor.Phase() >= settlement.Cancelled {
		return false
	}
	c := j.item.Caps
	return c.MaxHold <= 0 || stream.Extends(c) || delay <= settlement.UsableHold(c)-time.Since(j.item.Received)
}

func (d *Dispatcher) endSnooze(z *snooze) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.snoozed[z]; ok {
		d.forget(z)
		d.requeue(z)
	}
}

func (d *Dispatcher) requeue(z *snooze) {
	if z.retry {
		d.queue.pushDue(z.job)
	} else {
		d.queue.arrived.push(z.job)
	}
	d.Wake()
}

func (d *Dispatcher) forget(z *snooze) {
	delete(d.snoozed, z)
	if z.retry {
		d.retrying--
	}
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
