// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/fate"
)

// outageCheck is how often a subscription looks for outages while its publishes wait.
const outageCheck = time.Second

// outageWatch finds the deliveries whose publishes have waited for too long, and moves them in the
// order of their arrival. The subscription's lock guards it.
type outageWatch struct {
	e     *Executor
	alarm clock.Alarm
	set   bool
}

// start makes sure that a check follows. The lock is held.
func (w *outageWatch) start() {
	if !w.set {
		w.set = true
		w.e.Clock.Set(&w.alarm, time.Now().Add(outageCheck))
	}
}

func (w *outageWatch) onAlarm() {
	e := w.e
	e.Lock.Lock()
	defer e.Lock.Unlock()
	probing := w.endStuckProbe()
	waiting := w.moveOverdue() || probing
	e.backlogs.review()
	w.set = false
	if waiting || len(e.backlogs.all) > 0 && e.Phase() == Running {
		w.start()
	}
}

// endStuckProbe ends a circuit breaker's probe whose publishes wait for an outage, because no other
// message may run meanwhile. It reports whether a probe still waits. The lock is held.
func (w *outageWatch) endStuckProbe() (waiting bool) {
	for _, s := range w.e.active {
		d, ok := s.waiter.current.(*sends)
		switch {
		case !ok || s.Probe == 0:
		case d.queued.Load() && !d.outage().since.IsZero():
			w.e.endProbe(s)
		default:
			waiting = true
		}
	}
	return waiting
}

// check moves the overdue deliveries now. The caller does not hold the lock.
func (w *outageWatch) check() {
	w.e.Lock.Lock()
	defer w.e.Lock.Unlock()
	w.moveOverdue()
}

// moveOverdue reports whether there were any deliveries that may have to move. The lock is held.
func (w *outageWatch) moveOverdue() (waiting bool) {
	var overdue []*sends
	for _, s := range w.e.active {
		if d, ok := s.waiter.current.(*sends); ok && d.inOutage.Refuge != fate.None {
			waiting = true
			switch {
			case !d.queued.Load():
			case d.state == sendsReassigned: // its publish was in flight, and may have got stuck since
				d.release()
			case d.mustMove(d.outage()):
				overdue = append(overdue, d)
			}
		}
	}
	slices.SortFunc(overdue, func(a, b *sends) int { return cmp.Compare(a.s.run.id, b.s.run.id) })
	for _, d := range overdue {
		if d.inOutage.Urgent {
			d.endNow()
		} else { // wait for a publish in flight, which would be sent twice if it succeeded
			w.e.Lock.After(func() { d.stopWaiting(true) })
		}
	}
	return waiting
}

func (d *sends) fateOf(c fate.Case) fate.Fate {
	c.Handled, c.Renewing = true, d.s.run.purpose == renewing
	return d.s.fateOf(c)
}

// mustMove reports whether the delivery can no longer wait where it is. If so, its decision says
// where it goes.
func (d *sends) mustMove(o outage) bool {
	s := d.s
	if o.since.IsZero() || d.state == sendsReassigned || s.item.Void() == core.VoidReturns {
		return false
	}
	f := d.fateOf(o.describe(fate.Case{}))
	if f.Action != f.Refuge {
		return false
	}
	d.state, s.decision.fate, s.decision.outage = sendsMoving, f, o
	return true
}

// outage returns the longest outage that the publishes wait for. It finds none if a publish to
// a destination that a message has chosen is left, because that may be the message's fault.
func (d *sends) outage() (longest outage) {
	if !d.onlyFixedLeft() {
		return outage{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		if one := &d.all[i]; !one.confirmed() {
			if o := d.s.e.outageOf(one.to); age(o.since) >= age(longest.since) && !o.since.IsZero() {
				longest = o
			}
		}
	}
	return longest
}

func (d *sends) onlyFixedLeft() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		if one := &d.all[i]; !one.Fixed && !one.confirmed() {
			return false
		}
	}
	return true
}

// onDeadline ends the wait at the publish timeout, unless an outage explains the missing receipts.
// The lock is held.
func (d *sends) onDeadline() {
	s, now := d.s, time.Now()
	timeout := s.e.o.PublishTimeout
	switch {
	case s.leaving():
	case !d.onlyFixedLeft():
		d.deadline = d.lastDisconnect().Add(timeout)
	case d.inOutage.Urgent && d.mustMove(outage{blame: fate.BlameDependency, since: now.Add(-timeout)}):
	default: // a missing receipt from a fixed destination is an outage too
		d.deadline = now.Add(timeout)
	}
	if now.Before(d.deadline) {
		s.waiter.setAlarm(d.deadline)
	} else {
		d.endNow()
	}
}

// lastDisconnect returns when one of the endpoints was last down or disconnected.
func (d *sends) lastDisconnect() (last time.Time) {
	for i := range d.all {
		switch now, ended := d.all[i].window.Outage(); {
		case now:
			return time.Now()
		case ended.After(last):
			last = ended
		}
	}
	return last
}
