// SPDX-License-Identifier: Apache-2.0

package outbox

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
func (b *Outbox) SetConnected(up bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch o := &b.outage; {
	case up && o.disconnected:
		b.endOutage()
	case !up:
		o.disconnected = true
		b.parkQueued()
	}
	b.admit()
}

// Lose refuses the publishes that wait for an endpoint that has failed permanently, and all
// later ones. If the host shuts down because of it, the refusals count as Closed.
func (b *Outbox) Lose(shutdown bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.outage.lost = b.downFault
	if shutdown {
		b.outage.lost = b.closedFault
	}
	b.refuseAll(&b.outage.parked)
}

// StopWaiting clears p.Waits, and refuses p if it is waiting. It reports whether p is left with
// a plugin that has no connection.
func (b *Outbox) StopWaiting(p *Publish) (stuck bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p.Waits = false
	if p.list == &b.outage.parked {
		b.fail(p, refusal(b.downFault))
	}
	return b.outage.disconnected && p.stage != stageDone
}

// Outage returns whether the plugin is down or disconnected, and when it last recovered.
func (b *Outbox) Outage() (now bool, ended time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.interrupted(), b.outage.ended
}

// The remaining methods need the lock.

func (b *Outbox) interrupted() bool {
	return b.conn == nil || b.outage.disconnected || b.outage.lag != nil
}

func (b *Outbox) endOutage() {
	o := &b.outage
	o.disconnected, o.stalled, o.ended = false, false, time.Now()
}

// parkQueued makes the queued publishes that can wait do so.
func (b *Outbox) parkQueued() {
	for p := b.others.first; p != nil; {
		next := p.next
		if p.Waits && b.ended() == nil {
			b.others.remove(p)
			b.outage.parked.insert(p)
		}
		p = next
	}
}

// park keeps a sent publish for another try if an outage explains its receipt.
func (b *Outbox) park(p *Publish, r frame.Receipt) bool {
	f, o := r.Fault, &b.outage
	if !p.Waits || r.Status == frame.ReceiptConfirmed || f == nil || !f.Transient || b.ended() != nil {
		return false
	}
	maybeSent := r.Status != frame.ReceiptRefused
	switch {
	case maybeSent && (!p.ResendUnknown || p.resends == maxResends):
		return false
	case b.interrupted() && (f.Code == core.FaultUnavailable || f.Code == core.FaultTimeout):
		o.stalled = o.disconnected
	case maybeSent && f.Code == core.FaultUnavailable:
		o.lag = time.AfterFunc(linkLag, b.endLag)
		b.parkQueued()
	default:
		return false
	}
	if maybeSent {
		p.resends++
	}
	b.unlink(p)
	p.stage = stageQueued
	o.parked.insert(p)
	return true
}

func (b *Outbox) endLag() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.outage.lag = nil
	b.admit()
}

// unpark queues the parked publishes that may be sent now, ahead of the others.
func (b *Outbox) unpark() {
	switch o := &b.outage; {
	case !b.interrupted():
		for p := o.parked.last; p != nil; p = o.parked.last {
			o.parked.remove(p)
			b.others.unshift(p)
		}
	case o.lag == nil && !o.stalled:
		b.admitFrom(&o.parked, 1, b.o.Bytes)
	}
}
