// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/internal/fate"
)

// This file finds the deliveries whose publishes can no longer wait in memory, because a destination fails or is
// too slow. transfer.go sends them to wait elsewhere.

// outage is a failure that is not the message's fault. Its times are zero if they are unknown.
type outage struct {
	blame    fate.Blame
	to       core.Destination // the destination that a publish waits for, if any; like localretry.Entry.Awaits
	since    time.Time        // when publishes began to wait
	refusing time.Time        // when the destination began to refuse every publish
	accepted time.Time        // when the destination last accepted a publish
	quota    bool             // a full quota has refused a publish whose destination depends on the message
	silent   bool             // the destination does not answer
	backoff  time.Duration    // see publish.Wait.Backoff
}

// noPublishOutage is an outage of anything but a destination or its broker.
var noPublishOutage = outage{blame: fate.BlameDependency}

// outageOf returns why publishes to a destination wait. If they do not, the blame is fate.BlameDependency
// and since is zero. fixed means that the destination's name does not depend on the message.
func (e *Executor) outageOf(to core.Destination, fixed bool) outage {
	window := e.o.PublishWindows(to.Endpoint)
	if window == nil {
		return noPublishOutage
	}
	wait := window.WaitFor(to.Name, fixed)
	o := outage{blame: fate.BlameDependency, to: to, since: wait.Since, accepted: wait.Accepted, silent: wait.Silent, backoff: wait.Backoff}
	if wait.Down {
		o.blame = fate.BlameConnection
	} else if !wait.Refusing.IsZero() {
		o.blame, o.refusing = fate.BlameDestination, wait.Refusing
	}
	return o
}

// quotaOutage logs that a full quota has refused a publish to a chosen topic, and returns what the message waits for.
//
// A quota often covers the whole connection, so the refused messages of all topics wait as one group. If a topic
// refuses that group's probe, the quota may be its own. Its messages then wait separately, or they would block the others.
func (a *attempt) quotaOutage(to core.Destination) outage {
	if window := a.e.o.PublishWindows(to.Endpoint); window != nil {
		window.LogFailure(to.Name)
	}
	stats := a.e.o.Local.Stats()
	if apart := a.stored() && a.item.Local.Probe || local.Awaiting(&stats, to) > 0; !apart {
		to.Name = ""
	}
	return outage{blame: fate.BlameDestination, to: to, quota: true}
}

// describe adds the outage to c.
func (o *outage) describe(c fate.Failure) fate.Failure {
	c.Blame, c.Outage, c.Refused = o.blame, age(o.since), age(o.refusing)
	c.OverQuota = o.quota
	return c
}

// age returns the time since t, or 0 if t is zero.
func age(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return time.Since(t)
}

// How often a subscription looks for outages while its publishes wait.
const (
	outageCheck   = time.Second
	overflowCheck = 250 * time.Millisecond // for a source that drops messages when it is full
	// probeCheck is short, so that a refused probe soon returns to the journal, where an operator can cancel it.
	// It also applies while publishes are withheld.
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
	case w.withholds():
		w.checkIn(probeCheck)
	case waiting:
		w.start()
	case (len(w.congestion.detours) > 0 || len(e.backlogs.all) > 0) && e.Phase() == Running:
		w.checkIn(outageCheck)
	}
}

// withholds reports whether any publish waits in memory for a detour. The lock is held.
func (w *outageWatch) withholds() bool {
	return slices.ContainsFunc(w.e.active, func(s *Settlement) bool {
		d, ok := s.waiter.current.(*sends)
		return ok && d.behind.Load() != nil
	})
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
	blocked := make(map[core.Destination]bool) // the groups with an earlier delivery that is not ready to be stored
	for _, d := range candidates {
		o, behind := d.outage(), d.behind.Load()
		group := o.to
		if behind != nil {
			group = behind.to
		}
		if (behind != nil || o.blame != fate.BlameDependency) && (blocked[group] || d.awaitsOtherReceipts()) {
			blocked[group] = true
		} else if d.mustTransfer(o) {
			overdue = append(overdue, d)
		}
	}
	return overdue
}

// awaitsOtherReceipts reports whether a delivery should first get the receipts of its publishes to working
// destinations. Only the others are then stored, so a slow or failing destination delays no other. The lock is held.
func (d *sends) awaitsOtherReceipts() bool {
	patient := time.Since(d.began) < fate.OverflowPatience && d.s.e.Phase() < Cancelled
	restarts := d.drains() && d.followsStored() // the receipts would be lost
	if !patient && !restarts {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		if one := &d.all[i]; !one.withheld && !one.failing && !one.answered {
			return true
		}
	}
	return false
}

// sortByArrival goes by the start of each delivery, because those from the spool have IDs of their own.
func sortByArrival(all []*sends) {
	slices.SortFunc(all, func(a, b *sends) int { return cmp.Compare(a.s.number, b.s.number) })
}

// awaitsLastReceipts reports whether the delivery is about to go back to its source, and only waits for its
// publishes in flight. Giving up on those while the link works would repeat them. The lock is held.
func (d *sends) awaitsLastReceipts() bool {
	return d.state == sendsReassigned || d.drains() && !d.followsStored() && d.outage().blame == fate.BlameDependency
}

// drains reports whether shutdown has begun, and the source would redeliver the message.
func (d *sends) drains() bool { return d.s.e.Phase() >= Draining && d.s.item.Returns() }

// followsStored reports whether the delivery has withheld publishes that go to the journal even at shutdown.
// If it went back to its source instead, its other publishes would be repeated. The lock is held.
func (d *sends) followsStored() bool {
	return d.behind.Load() != nil && d.state != sendsReassigned && d.s.item.Void() != fate.VoidReturns
}

// MarkRefused calls stream.Item.MarkWaiting for the deliveries that wait in memory because a destination
// refuses their publish or copy. The lock is held.
func (e *Executor) MarkRefused() {
	for _, s := range e.active {
		var o outage
		switch w := s.waiter.current.(type) {
		case *sends:
			if w.queued.Load() && w.inOutage.Refuge != fate.WaitInJournal {
				o = w.outage()
			}
		case *copyWait:
			o = e.outageOf(core.Destination{Endpoint: s.run.copy.Endpoint, Name: s.run.copy.Out.Message.Name}, true)
		}
		if o.blame == fate.BlameDestination && s.item != nil {
			s.item.MarkWaiting()
		}
	}
}

func (d *sends) fateOf(c fate.Failure) fate.Fate {
	c.Handled, c.Renewing = true, d.s.run.purpose == renewing
	return d.s.fateOf(c)
}

// mustTransfer reports whether the delivery can no longer wait where it is. If so, its decision says
// where it goes.
func (d *sends) mustTransfer(o outage) bool {
	s := d.s
	if o.to.Endpoint == "" || d.state == sendsReassigned || s.item.Void() == fate.VoidReturns {
		return false
	}
	if d.state == sendsTransferring && d.behind.Load() != nil { // withholdFailing has decided
		return true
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
	f := d.fateOf(o.describe(fate.Failure{}))
	if f.Action != f.Refuge {
		return false
	}
	d.state, s.decision.fate, s.decision.outage = sendsTransferring, f, o
	if detoured {
		via.used = true
	}
	return true
}

// withholdFailing marks the publishes of a new delivery that must wait elsewhere at once, because of an outage. It
// returns a detour for that delivery alone, or nil.
func (d *sends) withholdFailing() *detour {
	if !d.mustTransfer(d.outage()) {
		return nil
	}
	renews := d.s.decision.fate.Action == fate.WaitInQueue // the handler will repeat all its publishes
	for i := range d.all {
		d.all[i].withheld = d.all[i].failing || renews
	}
	return &detour{to: d.s.decision.outage.to}
}

// outage returns the longest outage that the publishes wait for. Without one, it sets only the destination of
// an unconfirmed publish. It returns zero if any unconfirmed publish must keep waiting in memory.
// It also updates send.failing.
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
		one.failing = !o.since.IsZero()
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

// If the window is full and a receipt takes slowReceipt or longer, the destination counts as the bottleneck.
// Storing publishes in the journal would hardly help with a faster one.
const slowReceipt = 50 * time.Millisecond

// congestion finds the destinations that work, but are too slow for a source that drops messages when it is
// full. It keeps their publishes in order while they go through the journal. outageWatch.ordering guards it.
//
// An entry waits in only one group. If a message goes to two endpoints that are both slow, a later message
// for only one of them can therefore overtake it.
type congestion struct {
	e         *Executor
	fullSince time.Time                    // when the source ran out of credit, if every check since has found it so
	detours   map[core.Destination]*detour // by the group in which their publishes wait
	// spans means that a delivery has published to several topics of one endpoint. To keep the order of each topic,
	// they must then all wait in the endpoint's group.
	spans bool
	// endpoint is the endpoint of a slow destination, or "". The subscription's lock guards it.
	endpoint string
}

// detour is a period in which the publishes to a destination go through the journal. It has three phases:
//
//  1. New publishes are stored while the destination is slow, or many stored ones are unsent.
//  2. Once few are left, the detour is closing. New publishes wait in memory, because with a steady
//     input the journal would never become empty.
//  3. When all stored publishes have gone to the publish window, the waiting ones follow, and the detour ends.
//
// A disconnect or a refusal ends it at once, so that new messages need not wait for an outage's backlog.
// An outage therefore has no shared detour; see sends.withholdFailing.
// While the journal is down, it lasts only as long as the destination is slow.
type detour struct {
	to      core.Destination // like localretry.Entry.Awaits
	since   time.Time        // when the destination began to delay the source
	slow    bool             // the latest check found an overdue publish
	used    bool             // a publish was stored, so new ones must follow it
	closing bool             // new publishes wait in memory
}

// update finds the slow destinations and reviews all detours.
func (c *congestion) update() {
	if !c.e.o.DropsOverflow || !c.e.rules.Journal {
		return
	}
	c.findSlow()
	for _, via := range c.detours {
		c.review(via)
	}
}

// findSlow starts a detour for each destination with an overdue publish.
func (c *congestion) findSlow() {
	e := c.e
	e.Lock.Lock()
	defer e.Lock.Unlock()
	c.endpoint = ""
	for _, via := range c.detours {
		via.slow = false
	}
	now, full := time.Now(), false
	for _, s := range e.active {
		d, ok := s.waiter.current.(*sends)
		if !ok || !d.queued.Load() {
			continue
		}
		since := d.began
		if s.fromPlugin() && s.OwnsKey { // the message may also have waited for earlier messages of its key
			since = s.Delivery.Received
		}
		// With a small window, most of the queue is in the source, where the host cannot see its age.
		if s.fromPlugin() && now.Sub(since) >= slowReceipt && e.Source.Full(0) {
			since, full = clock.Earliest(since, c.fullSince), true
		}
		if now.Sub(since) >= fate.OverflowPatience {
			c.noteSlow(d, since)
		}
	}
	if full {
		c.fullSince = clock.Earliest(c.fullSince, now)
	} else {
		c.fullSince = time.Time{}
	}
}

// noteSlow marks the destinations that an overdue delivery waits for as slow, unless an outage explains the wait.
func (c *congestion) noteSlow(d *sends, since time.Time) {
	if o := d.outage(); o.blame != fate.BlameDependency || o.to.Endpoint == "" {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		one := &d.all[i]
		if one.answered {
			continue
		}
		via := c.find(one)
		if via == nil {
			via = &detour{to: c.groupOf(one), since: since}
			via.to.Name = strings.Clone(via.to.Name) // cloned, because its buffer is reused
			c.detours[via.to] = via
		}
		via.slow, c.endpoint = true, via.to.Endpoint
	}
}

// groupOf returns the group in which a publish would wait. All topics that messages choose share one.
func (c *congestion) groupOf(one *send) core.Destination {
	if one.Fixed && !c.spans {
		return one.to
	}
	return core.Destination{Endpoint: one.to.Endpoint}
}

// find returns the detour that a publish must follow, or nil.
func (c *congestion) find(one *send) *detour {
	if via := c.detours[one.to]; via != nil { // it may have begun before c.spans was set
		return via
	}
	return c.detours[c.groupOf(one)]
}

// detourOf returns the oldest detour that an unanswered publish of d must follow, or nil.
func (c *congestion) detourOf(d *sends) (oldest *detour) {
	if len(c.detours) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		one := &d.all[i]
		if !one.transferable {
			return nil
		}
		if via := c.find(one); via != nil && !one.answered && (oldest == nil || via.since.Before(oldest.since)) {
			oldest = via
		}
	}
	return oldest
}

// withhold marks the publishes of a new delivery that must follow stored ones. It returns their detour, or nil.
func (c *congestion) withhold(d *sends) *detour {
	c.spans = c.spans || len(d.all) > 1 && d.spansTopics()
	via := c.detourOf(d)
	for via != nil && !c.review(via) {
		via = c.detourOf(d)
	}
	if via != nil {
		for i := range d.all {
			d.all[i].withheld = c.find(&d.all[i]) != nil
		}
	}
	return via
}

// spansTopics reports whether the publishes go to several topics of one endpoint.
func (d *sends) spansTopics() bool {
	topics := make(map[string]string) // the latest topic of each endpoint
	for i := range d.all {
		to := d.all[i].to
		if name, ok := topics[to.Endpoint]; ok && name != to.Name {
			return true
		}
		topics[to.Endpoint] = to.Name
	}
	return false
}

// review moves a detour to its current phase. It returns false if the detour has ended.
func (c *congestion) review(via *detour) bool {
	o, unsent := c.e.outageOf(via.to, true), c.e.o.Local.Unsent(via.to)
	switch {
	case o.blame == fate.BlameDestination && o.silent: // its unconfirmed publishes return to the journal
		via.used, via.closing = true, false
	case o.blame != fate.BlameDependency, !via.slow && (!via.used || unsent == local.NoneUnsent):
		c.end(via)
		return false
	default:
		via.closing = !via.slow && unsent == local.FewUnsent && c.e.Phase() == Running
	}
	return true
}

// end forgets a detour, and sends the publishes that were withheld for it.
func (c *congestion) end(via *detour) {
	delete(c.detours, via.to)
	var waiting []*sends
	c.e.Lock.Lock()
	for _, s := range c.e.active {
		if d, ok := s.waiter.current.(*sends); ok && d.behind.CompareAndSwap(via, nil) {
			waiting = append(waiting, d)
		}
	}
	sortByArrival(waiting)
	c.e.Lock.Unlock()
	for _, d := range waiting {
		for i := range d.all {
			if one := &d.all[i]; one.withheld {
				one.window.Send(&one.Item)
			}
		}
	}
}
