// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/fate"
)

// How often a subscription looks for outages while its publishes wait.
const (
	outageCheck   = time.Second
	overflowCheck = 250 * time.Millisecond // for a source that drops messages when it is full
	// probeCheck is short, so that a refused probe soon returns to the journal, where an operator can cancel it.
	// It also applies while new publishes wait in memory for stored ones.
	probeCheck = 20 * time.Millisecond
)

// outageWatch finds the deliveries whose publishes have waited for too long, and moves them to the journal or
// back to their queue, in order of arrival. The subscription's lock guards it.
//
// That includes deliveries with a publish in flight. Left unacked, they would block their keys and fill the
// source's window. Their entries are stored claimed, and Executor.AwaitReceipts continues them.
type outageWatch struct {
	e          *Executor
	alarm      clock.Alarm
	due        time.Time // when the next check runs, or zero
	congestion congestion
	// ordering keeps a newer publish from reaching its window or the journal before an older one. Checks hold it
	// until their transfers are done. sendAll takes it for a source that cannot wait, on a worker or on the
	// journal's goroutine. It is taken before the subscription's lock.
	ordering sync.Mutex
}

// start schedules a check, unless one is already scheduled. The lock is held.
func (w *outageWatch) start() {
	switch {
	case !w.due.IsZero():
	case w.e.o.DropsOverflow:
		w.checkIn(overflowCheck)
	default:
		w.checkIn(outageCheck)
	}
}

// checkIn schedules a check to run within d. The lock is held.
func (w *outageWatch) checkIn(d time.Duration) {
	if due := time.Now().Add(d); w.due.IsZero() || due.Before(w.due) {
		w.due = due
		w.e.Clock.Set(&w.alarm, due)
	}
}

func (w *outageWatch) onAlarm() {
	e := w.e
	w.ordering.Lock()
	defer w.ordering.Unlock()
	w.congestion.update()
	e.Lock.Lock()
	defer e.Lock.Unlock()
	probing := w.endStuckProbe()
	waiting := w.transferOverdue(true) || probing
	e.backlogs.review()
	w.due = time.Time{}
	switch {
	case w.congestion.withholds():
		w.checkIn(probeCheck)
	case waiting:
		w.start()
	case (len(w.congestion.detours) > 0 || len(e.backlogs.all) > 0) && e.Phase() == Running:
		w.checkIn(outageCheck)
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

// check transfers the overdue deliveries of the source now. The caller holds w.ordering, but not the lock.
func (w *outageWatch) check() {
	w.e.Lock.Lock()
	defer w.e.Lock.Unlock()
	w.transferOverdue(false)
}

// transferOverdue transfers the overdue deliveries, and reports whether any were waiting. The lock is held.
func (w *outageWatch) transferOverdue(storedToo bool) (waiting bool) {
	var candidates []*sends
	for _, s := range w.e.active {
		if d, ok := s.waiter.current.(*sends); ok && d.inOutage.Refuge != fate.None {
			waiting = true
			switch {
			case !d.queued.Load(), !storedToo && s.stored():
			case d.awaitsLastReceipts(): // the link may be stuck by now
				d.release()
			default:
				candidates = append(candidates, d)
			}
		}
	}
	overdue := chooseOverdue(candidates)
	// A delivery with several publishes can have one in flight and another withdrawn. It is stored claimed, and
	// sends the withdrawn one again at once. The earlier deliveries must then do the same, to stay ahead of it.
	fansOut := slices.ContainsFunc(overdue, func(d *sends) bool { return len(d.all) > 1 })
	// Withdraw the newest publishes first. Otherwise a receipt could admit one while an older one is withdrawn.
	for _, d := range slices.Backward(overdue) {
		if d.inOutage.Urgent {
			d.keepsTurn = fansOut && d.s.decision.outage.blame == fate.BlameDependency && w.congestion.detourOf(d) != nil
			d.s.waiter.end()
			w.e.Lock.After(d.cancel)
		} else if d.s.stored() {
			d.release()
		}
	}
	for _, d := range overdue {
		if d.inOutage.Urgent {
			w.e.Lock.After(d.complete)
		} else if !d.s.stored() { // let the publish in flight finish, or it could be sent twice
			w.e.Lock.After(func() { d.stopWaiting(true) })
		}
	}
	return waiting
}

// chooseOverdue returns the deliveries that must be transferred now, oldest first. The lock is held.
func chooseOverdue(candidates []*sends) (overdue []*sends) {
	sortByArrival(candidates)
	blocked := make(map[*detour]bool) // the detours with an earlier delivery that is not ready to be stored
	for _, d := range candidates {
		o, behind := d.outage(), d.behind.Load()
		if behind != nil && (blocked[behind] || d.awaitsOtherReceipts(o)) {
			blocked[behind] = true
		} else if d.mustTransfer(o) {
			overdue = append(overdue, d)
		}
	}
	return overdue
}

// awaitsOtherReceipts reports whether a delivery with withheld publishes should first get the receipts of its
// other publishes. Only the withheld ones are then stored, so a slow destination delays no other.
func (d *sends) awaitsOtherReceipts(o outage) bool {
	if o.blame != fate.BlameDependency || time.Since(d.began) >= fate.OverflowPatience {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		if one := &d.all[i]; !one.withheld && !one.answered {
			return true
		}
	}
	return false
}

func sortByArrival(all []*sends) {
	slices.SortFunc(all, func(a, b *sends) int { return cmp.Compare(a.s.run.id, b.s.run.id) })
}

// awaitsLastReceipts reports whether the delivery is about to go back to its source, and only waits for its
// publishes in flight. Giving up on those while the link works would repeat them. The lock is held.
func (d *sends) awaitsLastReceipts() bool {
	s := d.s
	shutdown := s.e.Phase() >= Draining && s.item.Returns()
	return d.state == sendsReassigned || shutdown && d.outage().blame == fate.BlameDependency
}

// MarkRefused calls stream.Item.MarkWaiting for the deliveries that stay in memory until a failing
// destination recovers. The lock is held.
func (e *Executor) MarkRefused() {
	for _, s := range e.active {
		d, ok := s.waiter.current.(*sends)
		if ok && d.queued.Load() && d.inOutage.Refuge != fate.WaitInJournal && d.outage().blame == fate.BlameDestination {
			s.item.MarkWaiting()
		}
	}
}

func (d *sends) fateOf(c fate.Case) fate.Fate {
	c.Handled, c.Renewing = true, d.s.run.purpose == renewing
	return d.s.fateOf(c)
}

// mustTransfer reports whether the delivery can no longer wait where it is. If so, its decision says
// where it goes.
func (d *sends) mustTransfer(o outage) bool {
	s := d.s
	if o.to.Endpoint == "" || d.state == sendsReassigned || s.item.Void() == core.VoidReturns {
		return false
	}
	if d.queued.Load() { // time spent waiting for a slow link counts like an outage
		o.since = clock.Earliest(o.since, d.began)
	}
	via := s.e.outages.congestion.detourOf(d)
	detoured := via != nil && !via.closing && o.blame == fate.BlameDependency
	if detoured {
		o.to, o.since = via.to, clock.Earliest(o.since, via.since)
	}
	if o.since.IsZero() {
		return false
	}
	f := d.fateOf(o.describe(fate.Case{}))
	if f.Action != f.Refuge {
		return false
	}
	d.state, s.decision.fate, s.decision.outage = sendsTransferring, f, o
	if detoured {
		via.used = true
	}
	return true
}

// outage returns the longest outage that the publishes wait for. Without one, it sets only the destination of
// an unconfirmed publish. It returns zero if any unconfirmed publish must keep waiting in memory.
func (d *sends) outage() (longest outage) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		one := &d.all[i]
		if one.confirmed() {
			continue
		}
		if !one.transferable {
			return outage{}
		}
		o := d.s.e.outageOf(one.to, one.Fixed)
		// There can be any number of computed topics, so they wait as one group. A stored message whose own
		// topic fails waits separately, or it would block the others.
		if apart := o.blame == fate.BlameDestination && d.s.stored(); !one.Fixed && !apart {
			o.to.Name = ""
		}
		if longest.since.IsZero() || !o.since.IsZero() && o.since.Before(longest.since) {
			longest = o
		}
	}
	return longest
}

// onDeadline ends the wait at the publish timeout, unless an outage or a slow link explains the
// missing receipts. The lock is held.
func (d *sends) onDeadline() {
	s := d.s
	if deadline := d.lastExcused().Add(s.e.o.PublishTimeout); !s.leaving() && time.Now().Before(deadline) {
		s.waiter.setAlarm(deadline)
	} else {
		d.endNow()
	}
}

// lastExcused returns the time from which the publish timeout counts. There is no timeout if the destination
// does not depend on the message, or if the journal can store the publishes.
func (d *sends) lastExcused() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	times, limited := []time.Time{d.began}, false
	for i := range d.all {
		one := &d.all[i]
		down, reconnected := one.window.Outage()
		if down {
			return time.Now()
		}
		times = append(times, reconnected, one.window.Advanced(&one.Item))
		unlimited := one.Fixed || one.transferable && d.inOutage.Refuge == fate.WaitInJournal
		limited = limited || !unlimited && !one.confirmed()
	}
	if !limited {
		return time.Now()
	}
	return slices.MaxFunc(times, time.Time.Compare)
}
