// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// sends waits for the publishes that a handler's result depends on. It is not pooled,
// because a receipt can arrive after the wait has ended.
//
// The publishes wait out an outage of their endpoint or destination, which is no fault of the message.
//
// They normally need no journal, because the ack follows their receipts and a redelivery runs the handler
// again. No bundled transport can publish and ack atomically, so a partial failure causes duplicates.
type sends struct {
	s     *Settlement
	token uint64 // identifies the settlement's wait
	began time.Time
	// inOutage is what happens to the delivery if a destination fails.
	inOutage fate.Fate
	queued   atomic.Bool // sendAll has finished
	// behind is the detour for which some of the publishes are withheld from their windows, or nil.
	behind atomic.Pointer[detour]

	// The subscription's lock guards these two.
	state sendsState
	// keepsTurn means that the delivery is stored claimed even if it has no publish in flight.
	keepsTurn bool

	mu      sync.Mutex
	missing int
	stopped bool // the host ended the wait before all receipts arrived
	all     []send
	one     [1]send // the backing array of the slice above, if there is only one publish
}

// sendsState says why the host has ended the wait for an outage, if it has.
type sendsState uint8

const (
	sendsWaiting      sendsState = iota
	sendsTransferring            // the delivery must wait elsewhere; its decision says where
	sendsReassigned              // the message is being reassigned to another replica
)

type send struct {
	publish.Item
	to           core.Destination
	window       *publish.Window
	transferable bool // during an outage, the publish may wait in the journal or the source's queue
	withheld     bool // the publish goes to its window only when the detour in sends.behind ends
	failing      bool // its endpoint or destination had an outage at the latest check
	answered     bool
	receipt      frame.Receipt
}

func (one *send) confirmed() bool {
	return one.answered && one.receipt.Status == frame.ReceiptConfirmed
}

// sendAll queues all of the handler's publishes, or none if one cannot be sent. The plan
// is made when the receipts are in.
func sendAll(s *Settlement) {
	e, publishes := s.e, s.run.result.Publishes
	d := &sends{s: s, began: time.Now(), missing: len(publishes)}
	d.inOutage = d.fateOf(fate.Failure{Blame: fate.BlameDestination})
	d.all = d.one[:]
	if len(publishes) > 1 {
		d.all = make([]send, len(publishes))
	}
	ok := true
	for i := range publishes {
		ok = d.prepare(i, &publishes[i]) && ok
	}
	if d.inOutage.Urgent || e.o.DropsOverflow && s.stored() {
		e.outages.ordering.Lock()
		defer e.outages.ordering.Unlock()
	}
	var behind *detour
	if ok && d.inOutage.Urgent {
		behind = e.outages.congestion.withhold(d)
		if behind == nil {
			behind = d.withholdFailing()
		}
	}
	if s.stored() {
		s.item.Local.MarkSent()
	}
	probes := ok && s.stored() && d.outage().blame == fate.BlameDestination
	e.Lock.Lock()
	more := s.item.Backlogged()
	d.token = s.waiter.start(d)
	s.waiter.setAlarm(d.began.Add(e.o.PublishTimeout))
	switch {
	case !ok:
		s.waiter.end()
	case probes, behind != nil:
		e.outages.checkIn(probeCheck)
	case d.inOutage.Refuge != fate.None || s.Probe != 0:
		e.outages.start()
	}
	returns := s.item.Returns()
	if s.item.Leaving() || s.reassigned() != nil {
		d.state = sendsReassigned
	}
	d.behind.Store(behind)
	release := d.state == sendsReassigned || s.leaving() && (returns || s.decision.Journal) && !d.followsStored()
	e.Lock.Unlock()
	if !ok {
		d.complete()
		return
	}
	for i := range d.all {
		if one := &d.all[i]; !one.withheld {
			one.More = more
			one.window.Send(&one.Item)
		}
	}
	d.queued.Store(true)
	if release {
		d.stopWaiting(returns)
	}
	if behind != nil && !behind.closing {
		e.outages.check()
	}
}

// prepare fills in publish i and reports whether it can be sent.
func (d *sends) prepare(i int, p *Publish) bool {
	one := &d.all[i]
	one.Kind, one.Receiver, one.Token, one.to = publish.KindHandler, d, uint64(i), p.To
	one.Waits, one.ResendUnknown = true, !d.assumesSent()
	one.transferable = d.inOutage.Action.Waits() && (p.Fixed || p.Purpose != uint8(transportpb.Purpose_PURPOSE_REPLY))
	one.Fixed, one.Tries = p.Fixed && one.transferable, p.Tries
	one.Out, one.Caps = p.Frame(d.s.item.Delivery().Carry), p.Caps
	if p.LacksSchema {
		d.s.e.log.droppedSchema(&d.s.Delivery, p.To)
	}
	var fault *core.Fault
	one.window = d.s.e.o.PublishWindows(p.To.Endpoint)
	if one.window == nil {
		fault = publish.NotConfigured(p.To.Endpoint)
	} else {
		fault = one.Check()
	}
	if fault == nil {
		fault = one.window.Unavailable()
	}
	if fault != nil {
		one.answered, one.receipt = true, frame.Receipt{Status: frame.ReceiptRefused, Fault: fault}
	}
	return fault == nil
}

// assumesSent reports whether an inconclusive receipt counts as sent. It does on a source
// without acks, unless a journal can store the retry.
func (d *sends) assumesSent() bool {
	return d.s.caps.Ack == core.AckNone && !d.s.e.o.Copies.HasStore()
}

// Receive implements publish.Receiver.
func (d *sends) Receive(i uint64, r frame.Receipt) {
	d.mu.Lock()
	last := false
	if one := &d.all[i]; !one.answered {
		one.answered, one.receipt = true, r
		d.missing--
		last = d.missing == 0
	}
	d.mu.Unlock()
	if last && d.s.waiter.claim(d.token) {
		d.complete()
	}
}

func (d *sends) on(e event) {
	s := d.s
	switch e {
	case alarmRang:
		d.onDeadline()
	case takenBack, draining:
		d.release()
	case reassigning: // if the publish kept waiting, it could arrive after newer ones of its key
		if d.state != sendsReassigned && (s.item.Leaving() || s.reassigned() != nil) {
			d.state = sendsReassigned
			d.release()
		}
	case abandoned:
		s.waiter.end()
		s.e.Lock.After(d.abandon)
	}
}

func (d *sends) listPending(p Pending, add func(Pending)) {
	for i := range d.all {
		one, p := &d.all[i], p
		p.For, p.To = AwaitsPublish, core.Destination{Endpoint: one.to.Endpoint, Name: strings.Clone(one.to.Name)} // cloned, because its buffer is reused
		d.s.e.Lock.After(func() {
			d.mu.Lock()
			answered := one.answered
			d.mu.Unlock()
			if !answered {
				p.Advanced = one.window.Advanced(&one.Item)
				add(p)
			}
		})
	}
}

// release stops waiting for an endpoint when the host gives up the delivery. If neither the broker nor a journal
// would keep the message, the wait continues until the publish timeout. The lock is held.
func (d *sends) release() {
	if returns := d.s.item.Returns(); (returns || d.s.decision.Journal) && !d.followsStored() {
		stuckToo := returns || d.s.e.Phase() >= Cancelled
		d.s.e.Lock.After(func() { d.stopWaiting(stuckToo) })
	}
}

// stopWaiting fails the publishes that wait for their endpoint or destination. Those in flight get
// their receipts first. If stuckToo is set, it does not wait for a disconnected plugin or a silent
// destination.
func (d *sends) stopWaiting(stuckToo bool) {
	d.mu.Lock()
	d.stopped = true
	d.mu.Unlock()
	stuck := d.behind.Load() != nil
	for i := range d.all {
		stuck = d.all[i].window.StopWaiting(&d.all[i].Item) || stuck
	}
	if stuck && stuckToo && d.s.waiter.claim(d.token) {
		d.s.item.PinFrame() // sendAll may still be reading the frame
		d.timeOut()
	}
}

// endNow ends the wait without the missing receipts. The lock is held.
func (d *sends) endNow() {
	d.s.waiter.end()
	d.s.e.Lock.After(d.timeOut)
}

func (d *sends) timeOut() {
	d.cancel()
	d.complete()
}

func (d *sends) abandon() {
	d.cancel()
	d.s.item.PinFrame()
	d.s.run.interrupt(cutOff)
	ending{d.s}.finish()
}

// cancel withdraws unsent publishes and stops waiting for the others. It goes backward, because each withdrawal
// makes room in the window for a later publish.
func (d *sends) cancel() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopped = true
	// The message is kept if it goes to the journal, or if shutdown leaves it to its source.
	kept := d.s.stored() || d.inOutage.Refuge == fate.WaitInJournal && (d.state == sendsTransferring || d.s.leaving())
	var record func()
	if d.s.stored() {
		record = d.recorder()
	}
	for i := len(d.all) - 1; i >= 0; i-- {
		switch one := &d.all[i]; {
		case one.answered:
		case kept:
			one.answered, one.receipt = true, one.window.Leave(&one.Item, record)
		default:
			one.answered, one.receipt = true, publish.TimeoutReceipt(one.window.Cancel(&one.Item))
		}
	}
}

// recorder returns the function for publish.Window.Leave. That function finishes the delivery's journal entry
// when the last unconfirmed publish is confirmed. The caller holds d.mu.
func (d *sends) recorder() func() {
	e, id, delivery := d.s.e, d.s.item.Local.ID, d.s.Delivery // a stored delivery's memory is never reused
	unconfirmed := new(atomic.Int64)
	for i := range d.all {
		if !d.all[i].confirmed() {
			unconfirmed.Add(1)
		}
	}
	return func() {
		if unconfirmed.Add(-1) == 0 {
			e.finishReleased(id, &delivery)
		}
	}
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

// complete applies the handler's result if all its publishes are confirmed, and otherwise handles their failure.
func (d *sends) complete() {
	s, r := d.s, &d.s.run
	unsent, outage := d.unsent()
	switch {
	case len(unsent) > 0 && s.admission == passing: // the message bypassed its key's running message, so it cannot be retried here
		ending{s}.yield()
	case len(unsent) > 0:
		d.fail(unsent, outage)
	case s.needsNoPlan(&r.result) && r.purpose != renewing:
		s.ack()
		s.reset()
	default:
		s.execute()
	}
}

// fail handles the publishes that were not confirmed. The delivery waits elsewhere, goes back to its source,
// or has failed an attempt. outage means that all of them were still waiting for an outage to end.
func (d *sends) fail(unsent []int, outage bool) {
	s, r := d.s, &d.s.run
	f := d.examine(unsent, outage)
	if !f.outage && !f.overQuota && !f.takenBack && !f.closed {
		s.noteLastAttempt(true)
	}
	d.decide(f)
	switch s.decision.fate.Action {
	case fate.WaitInJournal, fate.WaitInQueue:
		d.transfer(unsent)
	case fate.WaitAtSource:
		r.result = d.failedResult(unsent[0])
		d.leaveToSource(f.cutShort || f.closed || s.e.Phase() >= Draining, f.handover)
	default:
		r.result = d.failedResult(unsent[0])
		s.decision.fate, _ = s.fateOfResult(&r.result, false)
		s.execute()
	}
}

// sendsFailure holds the facts about a delivery whose publishes were not all confirmed.
type sendsFailure struct {
	to        core.Destination // the destination of the first failed publish
	state     sendsState
	outage    bool // all the failed publishes were waiting for an outage to end
	overQuota bool // full quotas have refused all of them instead
	takenBack bool // the broker has taken the message back, and the message is not to blame
	cutShort  bool // shutdown left no time to wait, and the broker will redeliver the message
	closed    bool // the host stops because its standard output is closed, which is no fault of the message
	handover  bool // the message is being handed over to another replica
	follows   bool // see sends.followsStored
}

func (d *sends) examine(unsent []int, outage bool) sendsFailure {
	s, first := d.s, &d.all[unsent[0]]
	f := sendsFailure{to: first.to, outage: outage, overQuota: !outage && d.overQuota(unsent)}
	// Once the broker has taken the message back, an outage does not count as a failure for any kind of publish.
	if s.item.Void() == fate.VoidReturns && first.window != nil {
		f.takenBack = first.window.Blame(first.receipt) != publish.BlameMessage
	}
	s.e.Lock.Lock()
	f.state, f.handover, f.follows = d.state, s.item.Leaving(), d.followsStored()
	s.e.Lock.Unlock()
	f.closed = first.window != nil && first.window.OutputClosed(first.receipt)
	f.cutShort = s.item.Void() == fate.VoidLive && s.item.Returns() && first.cutShort(s.e.Phase())
	return f
}

// decide sets the delivery's fate to the place where it waits, or to zero if its attempt has failed.
func (d *sends) decide(f sendsFailure) {
	s := d.s
	couldWait := f.outage || f.overQuota
	stores := f.follows && f.state == sendsTransferring
	mustLeave := s.leaving() && !stores || f.state == sendsReassigned
	switch {
	case f.closed:
		s.decision.outage = noPublishOutage
		s.decision.fate = d.fateOf(fate.Failure{Blame: fate.BlameDependency, Leaving: true})
		if !s.decision.fate.Action.Waits() { // nothing can keep the message, so shutdown counts it as lost
			s.decision.fate.Action = fate.WaitAtSource
		}
	case f.cutShort && !stores, f.takenBack, couldWait && mustLeave: // the message leaves this replica, at no cost in attempts
		if f.state != sendsTransferring {
			s.decision.outage = noPublishOutage
		}
		s.decision.fate = d.fateOf(fate.Failure{Blame: fate.BlameDependency, Leaving: true})
	case f.overQuota:
		s.decision.outage = s.quotaOutage(f.to)
		s.decision.fate = d.fateOf(s.decision.outage.describe(fate.Failure{}))
	case f.outage && f.state == sendsTransferring: // mustTransfer has already set the fate
	default:
		s.decision.fate = fate.Fate{}
	}
}

// transfer sends the delivery to wait elsewhere, with the given publishes. If one is in flight, the entry is stored
// claimed. It is not if another was withheld, because that would then overtake the stored ones.
func (d *sends) transfer(unsent []int) {
	r, publishes := &d.s.run, make([]Publish, len(unsent))
	inFlight := false
	for n, i := range unsent {
		publishes[n] = r.result.Publishes[i]
		publishes[n].Tries = d.all[i].window.Tries(&d.all[i].Item)
		inFlight = inFlight || publishes[n].Tries.Flight != 0
	}
	r.keepsClaim = (inFlight || d.keepsTurn) && d.behind.Load() == nil
	transfer{d.s}.start(publishes)
}

// overQuota reports whether full quotas have refused all the given publishes, and the journal can keep them. Unlike
// a missing or forbidden topic, a full one exists, so it is worth waiting for even if the message chose it.
func (d *sends) overQuota(unsent []int) bool {
	return d.inOutage.Refuge == fate.WaitInJournal && !slices.ContainsFunc(unsent, func(i int) bool { return !d.all[i].overQuota() })
}

func (one *send) overQuota() bool {
	return one.transferable && one.receipt.Fault != nil && one.receipt.Fault.Code == core.FaultExhausted
}

// leaveToSource ends a delivery without a verdict, because of a shutdown, a handover or unconfirmed
// ownership of its key.
func (d *sends) leaveToSource(shutdown, handover bool) {
	switch s := d.s; {
	case s.item.Void() == fate.VoidReturns:
	case shutdown:
		s.e.halt() // stop the workers, or the key's next message could overtake this one
	case !handover && s.fromPlugin(): // the source may yet confirm that this replica owns the message
		ending{s}.requeue(0)
		return
	}
	ending{d.s}.yield()
}

// unsent returns the indexes of the publishes that failed. outage means that all of them were
// still waiting for an outage to end. Any that a full quota has refused can wait with those.
func (d *sends) unsent() (failed []int, outage bool) {
	s := d.s
	d.mu.Lock()
	outage = d.stopped
	d.mu.Unlock()
	anyBlameless := false
	for i := range d.all {
		one := &d.all[i]
		if one.Resent() { // a crashed in-process transport may still be reading the frame
			s.item.PinFrame()
		}
		if !one.answered || one.confirmed() {
			continue
		}
		maybeSent := one.receipt.Status != frame.ReceiptRefused
		if maybeSent && one.receipt.ID == 0 { // the receipt is not from the plugin, which may still be reading the frame
			s.item.PinFrame()
		}
		if maybeSent && d.assumesSent() {
			s.e.log.unconfirmed.Warn("publish was neither confirmed nor refused; counted as sent",
				"generation", s.run.generation, "delivery", s.run.id, "attempt", s.Delivery.Number,
				"destination", one.to.String(), "error", errtext.Fault(one.receipt.Fault))
			continue
		}
		failed = append(failed, i)
		blameless := outage && one.blameless()
		anyBlameless = anyBlameless || blameless
		outage = outage && (blameless || one.overQuota() && d.inOutage.Refuge == fate.WaitInJournal)
	}
	return failed, outage && anyBlameless
}

// failedResult returns the result that replaces the handler's because publish i has failed.
func (d *sends) failedResult(i int) HandlerResult {
	s, one := d.s, &d.all[i]
	p := &s.run.result.Publishes[i]
	failure := &PublishError{
		To: p.To, Purpose: p.Purpose, Type: p.Type, MaybeSent: one.receipt.Status != frame.ReceiptRefused || one.Resent(),
		Fault: one.receipt.Fault, Down: one.window != nil && one.window.Down(one.receipt),
		Rejected: one.window != nil && one.window.RejectsReply(&one.Out, one.receipt),
	}
	s.run.purpose = settling
	switch {
	case s.run.result.Failed != nil:
		return s.run.result.Failed(&s.Delivery, failure)
	case p.Purpose == uint8(transportpb.Purpose_PURPOSE_REPLY):
		return HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseReplyFailed}, Err: failure}
	}
	return HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: failure}
}

// blameless reports whether an interrupted publish failed only because of an outage, and so may wait elsewhere.
func (one *send) blameless() bool {
	if !one.transferable || publish.Suspect(one.window.Tries(&one.Item)) {
		return false
	}
	blame := one.window.Blame(one.receipt)
	fromHost := one.receipt.ID == 0
	return blame == publish.BlameConnection || blame == publish.BlameDestination && (one.Fixed || fromHost)
}

// cutShort reports whether the publish failed because shutdown left no time to wait for its
// endpoint.
func (one *send) cutShort(phase Phase) bool {
	if one.window == nil {
		return false
	}
	outage, _ := one.window.Outage()
	return one.window.Closed(one.receipt) || phase >= Draining && (outage || one.window.Down(one.receipt))
}
