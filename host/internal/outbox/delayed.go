// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"bytes"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Delayer keeps messages whose delay is too long for their destination.
type Delayer interface {
	// Store saves a message, whose memory it may keep, without blocking. It calls done
	// exactly once.
	Store(out frame.Outgoing, retains core.Retention, done func(frame.Receipt))
}

// delayed holds the publishes on their way to the Delayer. They have their own window,
// so that a failing journal does not hold up other publishes.
type delayed struct {
	queued, storing queue
	messages        int // in storing
	bytes           int64
}

// diverts reports whether p goes to the Delayer. If so, it copies the message, which
// outlives the caller's memory.
func (b *Outbox) diverts(p *Publish) bool {
	out := &p.Out
	if out.DeliverAfter <= 0 || p.Caps == nil || b.o.Delayer == nil || out.DeliverAfter < p.Caps.MaxDelay {
		return false
	}
	out.Message, out.Options, out.DedupID = out.Message.Clone(), bytes.Clone(out.Options), strings.Clone(out.DedupID)
	return true
}

func (b *Outbox) onStored(p *Publish, r frame.Receipt) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed { // Close has answered it
		return
	}
	if r.Status == frame.ReceiptConfirmed { // counted and metered later, when it is published
		b.remove(p)
		b.mu.After(func() { p.Receiver.Receive(p.Token, r) })
	} else {
		b.fail(p, r)
	}
	b.admitDelayed()
}

// The remaining methods need the lock.

func (b *Outbox) admitDelayed() {
	d := &b.delayed
	for d.queued.first != nil && d.messages < b.o.Messages && d.bytes < b.o.Bytes {
		p := d.queued.first
		d.queued.remove(p)
		d.storing.push(p)
		d.messages++
		d.bytes += p.size
		p.stage = stageStoring
		out, retains := p.Out, p.Caps.Retains
		b.mu.After(func() { b.o.Delayer.Store(out, retains, func(r frame.Receipt) { b.onStored(p, r) }) })
	}
}

func (b *Outbox) closeDelayed() {
	b.refuseAll(&b.delayed.queued)
	for b.delayed.storing.first != nil {
		b.fail(b.delayed.storing.first, frame.Receipt{
			Status: frame.ReceiptUnknown,
			Fault:  &core.Fault{Code: core.FaultClosed, Message: "the host shut down before the journal confirmed the message"},
		})
	}
}
