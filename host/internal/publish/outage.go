// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// maxResends bounds how often a publish that was lost in flight is sent again, in case it is
	// the cause.
	maxResends = 3
	// linkLag is how long a plugin gets to report the lost connection behind a lost publish.
	linkLag = 100 * time.Millisecond
)

// outage holds the publishes that wait for the plugin to restart or reconnect.
//
// A disconnected plugin may still take messages, as a fan-out without peers does. So it gets
// them one at a time, until it fails one for lack of a connection.
type outage struct {
	parked       queue // in the order of Send
	disconnected bool
	stalled      bool        // the disconnected plugin has failed a publish
	lag          *time.Timer // nil unless it is running
	ended        time.Time   // of the last outage
	lost         *core.Fault // nil unless the endpoint is lost permanently
}

// SetConnected notes the state of the plugin's connection to its broker.
func (w *Window) SetConnected(up bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch o := &w.outage; {
	case up && o.disconnected:
		w.endOutage()
	case !up:
		o.disconnected = true
		w.parkQueued()
	}
	w.admit()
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
	w.refuseAll(&w.outage.parked)
}

// StopWaiting clears p.Waits, and refuses p if it is waiting. It reports whether p is left with
// a plugin that has no connection.
func (w *Window) StopWaiting(p *Item) (stuck bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.Waits = false
	if p.list == &w.outage.parked {
		w.fail(p, refusal(w.downFault))
	}
	return w.outage.disconnected && p.stage != stageDone
}

// Outage returns whether the plugin is down or disconnected, and when it last recovered.
func (w *Window) Outage() (now bool, ended time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.interrupted(), w.outage.ended
}

// The remaining methods need the lock.

func (w *Window) interrupted() bool {
	return w.conn == nil || w.outage.disconnected || w.outage.lag != nil
}

func (w *Window) endOutage() {
	o := &w.outage
	o.disconnected, o.stalled, o.ended = false, false, time.Now()
}

// parkQueued makes the queued publishes that can wait do so.
func (w *Window) parkQueued() {
	for p := w.others.first; p != nil; {
		next := p.next
		if p.Waits && w.ended() == nil {
			w.others.remove(p)
			w.outage.parked.insert(p)
		}
		p = next
	}
}

// park keeps a sent publish for another try if an outage explains its receipt.
func (w *Window) park(p *Item, r frame.Receipt) bool {
	f, o := r.Fault, &w.outage
	if !p.Waits || r.Status == frame.ReceiptConfirmed || f == nil || !f.Transient || w.ended() != nil {
		return false
	}
	maybeSent := r.Status != frame.ReceiptRefused
	switch {
	case maybeSent && (!p.ResendUnknown || p.resends == maxResends):
		return false
	case w.interrupted() && (f.Code == core.FaultUnavailable || f.Code == core.FaultTimeout):
		o.stalled = o.disconnected
	case maybeSent && f.Code == core.FaultUnavailable:
		o.lag = time.AfterFunc(linkLag, w.endLag)
		w.parkQueued()
	default:
		return false
	}
	if maybeSent {
		p.resends++
	}
	w.unlink(p)
	p.stage = stageQueued
	o.parked.insert(p)
	return true
}

func (w *Window) endLag() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outage.lag = nil
	w.admit()
}

// unpark queues the parked publishes that may be sent now, ahead of the others.
func (w *Window) unpark() {
	switch o := &w.outage; {
	case !w.interrupted():
		for p := o.parked.last; p != nil; p = o.parked.last {
			o.parked.remove(p)
			w.others.unshift(p)
		}
	case o.lag == nil && !o.stalled:
		w.admitFrom(&o.parked, 1, w.o.Bytes)
	}
}
