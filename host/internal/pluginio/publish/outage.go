// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"cmp"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// This file decides whether a failed publish is an outage, and holds the publishes that wait for a connection.
// Those that wait for one destination are in destination.go.

// Blame says what caused a publish to fail. Only BlameMessage costs an attempt or parks an outbox
// message. The other kinds are outages, which end without any change to the message.
type Blame uint8

// The causes of a failed publish.
const (
	BlameMessage     Blame = iota // the message is too large or invalid, or the cause is unknown
	BlameDestination              // the destination is missing, full, forbidden or not answering
	BlameConnection               // the plugin is down, or has lost its broker
)

// Blame returns the cause of a failed receipt. It is the only place that decides whether a failed
// publish is an outage, for handlers, copies and the outbox alike.
func (w *Window) Blame(r frame.Receipt) Blame {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.blame(r)
}

// blame implements Blame. The lock is held.
func (w *Window) blame(r frame.Receipt) Blame {
	f := r.Fault
	if f == nil {
		return BlameMessage
	}
	switch f.Code {
	case core.FaultTooLarge, core.FaultInvalid, core.FaultUnsupported:
		return BlameMessage
	case core.FaultNotFound, core.FaultDenied, core.FaultExhausted, core.FaultConflict:
		return BlameDestination
	case core.FaultUnavailable, core.FaultTimeout:
		// The receipt of a publish that was lost in flight can precede the report of the lost link.
		lostInFlight := f.Code == core.FaultUnavailable && r.Status != frame.ReceiptRefused
		if f.Transient && (lostInFlight || w.interrupted()) {
			return BlameConnection
		}
		return BlameDestination
	}
	if f.Transient {
		return BlameDestination
	}
	return BlameMessage
}

// linkLag is how long to wait, after a publish is lost, for the plugin to report a lost connection.
const linkLag = 100 * time.Millisecond

// outage holds the publishes that wait for the plugin to restart or reconnect.
//
// A disconnected plugin may still accept messages, as a fan-out socket without peers does. The window therefore
// sends messages one at a time, until a publish fails for lack of a connection.
type outage struct {
	suspended    queue // publishes that wait for a connection, in the order of Send
	doubtful     queue // refused publishes that wait briefly for a report of a lost connection
	disconnected bool
	stalled      bool        // the disconnected plugin has failed a publish
	outputClosed bool        // Options.OutputClosed has been called
	lossWeight   uint8       // added to Tries.Suspicion of each publish that the current connection loses
	lag          *time.Timer // the timer for linkLag; nil unless it is running
	began, ended time.Time   // when the last outage began and ended
	lost         *core.Fault // why the endpoint has failed permanently, or nil
}

// SetConnected notes the state of the plugin's connection to its broker.
func (w *Window) SetConnected(up bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch o := &w.outage; {
	case up && o.disconnected:
		w.endOutage()
	case !up:
		w.beginOutage()
		o.disconnected = true
		w.suspendQueued()
		w.excuseRefusals()
	}
	w.admit()
}

// excuseRefusals forgets the refusals that have only just preceded the report of a lost connection. Their
// destinations would otherwise still count as failing after the reconnect.
func (w *Window) excuseRefusals() {
	for _, d := range w.destinations {
		if d.fault != nil && d.fault.Code == core.FaultUnavailable && time.Since(d.firstRefused) <= linkLag {
			w.forgetRefusals(d)
		}
	}
}

// Lose refuses the publishes that wait for an endpoint that has failed permanently, and all
// later ones. If the host shuts down because of it, the refusals count as Closed.
func (w *Window) Lose(shutdown bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outage.lost = w.downFault
	if shutdown {
		w.outage.lost = w.closedFault
	}
	w.refuseWaiting()
}

// StopWaiting clears p.Waits, and refuses p if it is waiting. It reports whether p is stuck at a
// disconnected plugin or at a destination that does not answer.
func (w *Window) StopWaiting(p *Item) (stuck bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.Waits = false
	if p.stage == stageDone {
		return false
	}
	d := w.destinationOf(p)
	switch {
	case p.list == &w.outage.suspended:
		w.fail(p, refusal(w.downFault))
	case d != nil && p.list == &d.deferred:
		w.fail(p, refusal(cmp.Or(d.fault, w.downFault)))
	default:
		return w.stuck(p)
	}
	return false
}

// Outage returns whether the plugin is down or disconnected, and when it last recovered.
func (w *Window) Outage() (now bool, ended time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.interrupted(), w.outage.ended
}

// OutputClosed reports whether r is a failure because the host's standard output is closed.
func (w *Window) OutputClosed(r frame.Receipt) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.outage.outputClosed && saysClosed(r)
}

func saysClosed(r frame.Receipt) bool { return r.Fault != nil && r.Fault.Code == core.FaultClosed }

// The remaining methods need the lock.

// noteClosedOutput calls Options.OutputClosed if a plugin's receipt calls for that.
func (w *Window) noteClosedOutput(r frame.Receipt) {
	if w.o.OutputClosed != nil && saysClosed(r) && !w.outage.outputClosed {
		w.outage.outputClosed = true
		w.mu.After(func() { w.o.OutputClosed(r.Fault) })
	}
}

// stuck reports whether p is at a disconnected plugin, or at a destination that does not answer.
func (w *Window) stuck(p *Item) bool {
	d := w.destinationOf(p)
	return w.outage.disconnected || d != nil && d.silent()
}

func (w *Window) interrupted() bool {
	return w.conn == nil || w.outage.disconnected || w.outage.lag != nil
}

// beginOutage records the start of an outage. Call it before marking the plugin as down or disconnected.
func (w *Window) beginOutage() {
	if !w.interrupted() {
		w.outage.began = time.Now()
	}
}

func (w *Window) endOutage() {
	o := &w.outage
	o.disconnected, o.stalled, o.ended = false, false, time.Now()
	w.noteRecovery()
}

// noteRecovery records the end of an outage. Call it after each change that may end one.
func (w *Window) noteRecovery() {
	if w.interrupted() {
		return
	}
	w.outage.lossWeight = strongLoss
	for _, p := range w.conn.sent {
		p.connected = true
	}
	if w.o.Recovered != nil {
		w.mu.After(w.o.Recovered)
	}
}

// waitingQueue returns the queue in which p waits for the connection. If other publishes already wait
// for p's destination, that is their queue, so that they stay in order.
func (w *Window) waitingQueue(p *Item) *queue {
	if d := w.destinationOf(p); d != nil && d.defers(p) {
		return w.deferredQueue(d)
	}
	return &w.outage.suspended
}

func (w *Window) refuseWaiting() {
	w.refuseAll(&w.outage.suspended)
	w.refuseAll(&w.outage.doubtful)
	for d := range w.queueing {
		w.refuseAll(&d.deferred)
	}
}

// suspendQueued suspends the queued publishes that have Waits set.
func (w *Window) suspendQueued() {
	for _, q := range [...]*queue{&w.outage.doubtful, &w.others} {
		for p := q.first; p != nil; {
			next := p.next
			if p.Waits && w.ended() == nil {
				q.remove(p)
				w.waitingQueue(p).insert(p)
			}
			p = next
		}
	}
}

// awaitLinkReport holds back a refusal that would cost an attempt, because the report of a lost
// connection may be about to follow. If the report arrives within linkLag, the publish is suspended.
func (w *Window) awaitLinkReport(p *Item, r frame.Receipt) bool {
	unavailable := r.Status == frame.ReceiptRefused && r.Fault != nil && r.Fault.Transient && r.Fault.Code == core.FaultUnavailable
	if !unavailable || !p.Waits || p.Fixed || p.isReply() || w.interrupted() {
		return false
	}
	if d := w.destinationOf(p); d != nil && d.fault != nil { // the destination was already refusing, so the connection is not the cause
		return false
	}
	w.requeue(p, &w.outage.doubtful)
	time.AfterFunc(linkLag, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if p.list == &w.outage.doubtful {
			w.noteReceipt(p, r)
			w.fail(p, r)
		}
	})
	return true
}

// suspend keeps a sent publish for another try if an outage explains its receipt.
func (w *Window) suspend(p *Item, r frame.Receipt) bool {
	if r.Status == frame.ReceiptConfirmed || w.blame(r) != BlameConnection || w.ended() != nil {
		return false
	}
	if p.Kind == KindHandler { // record the lost connection even if p does not wait, because it explains later refusals
		w.noteLostLink()
	}
	if !p.Waits {
		return false
	}
	if r.Status != frame.ReceiptRefused {
		if !p.ResendUnknown || Suspect(p.Tries) {
			return false
		}
		p.resent = true
	}
	w.requeue(p, w.waitingQueue(p))
	return true
}

// noteLostLink stops sending, because a publish has failed for lack of a connection.
func (w *Window) noteLostLink() {
	o := &w.outage
	if w.interrupted() {
		o.stalled = o.disconnected
	} else {
		w.beginOutage()
		o.lag = time.AfterFunc(linkLag, w.endLag)
		w.suspendQueued()
	}
}

func (w *Window) endLag() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outage.lag = nil
	w.noteRecovery()
	w.admit()
}

// resume queues the suspended publishes that may be sent now, ahead of the others.
func (w *Window) resume() {
	switch o := &w.outage; {
	case !w.interrupted():
		for p := o.suspended.last; p != nil; p = o.suspended.last {
			o.suspended.remove(p)
			if q := w.waitingQueue(p); q != &o.suspended {
				q.insert(p)
			} else {
				w.others.unshift(p)
			}
		}
	case o.lag == nil && !o.stalled:
		w.admitFrom(&o.suspended, usage{1, w.o.Bytes})
	}
}

// A message can break its connection or crash its plugin, so it must not be resent forever. Each time it is
// lost in flight, its suspicion score grows, unless the connection is known to break for other reasons.
const (
	strongLoss   = 4 // added if the connection had confirmed nothing
	weakLoss     = 1 // added if the connection had confirmed other publishes
	maxSuspicion = 4 * strongLoss
	// If a publish with a score >= clearsOthers is confirmed, the connection must be breaking for other reasons.
	// A harmful message also causes the loss of other publishes, but rarely the same one twice.
	clearsOthers = strongLoss + weakLoss
)

// Suspect reports whether a publish was in flight during so many lost connections that it counts as their cause.
func Suspect(t stored.Tries) bool { return t.Suspicion >= maxSuspicion }

// countLoss updates the suspicion scores after the receipt of a sent publish. The lock is held.
func (w *Window) countLoss(p *Item, r frame.Receipt) {
	o := &w.outage
	switch {
	case r.Status == frame.ReceiptConfirmed && p.Tries.Suspicion >= clearsOthers:
		o.lossWeight = 0
	case r.Status == frame.ReceiptConfirmed:
		o.lossWeight = min(o.lossWeight, weakLoss)
	case r.Status != frame.ReceiptRefused && w.blame(r) == BlameConnection && p.connected:
		p.Tries.Suspicion += o.lossWeight
	}
}
