// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"bytes"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Delayer stores scheduled messages, and messages whose destination cannot delay them.
type Delayer interface {
	// Store saves a message without blocking, and calls done exactly once. It may retain out's memory.
	Store(out frame.Outgoing, retains core.Retention, done func(frame.Receipt))
}

// delayed holds the publishes that go to the Delayer. They have a separate window,
// so that a failing journal does not delay other publishes.
type delayed struct {
	queued, storing queue
	messages        int // the number of publishes in the storing queue
	bytes           int64
}

// diverts reports whether p goes to the Delayer. If so, it clones the message, because the Delayer
// keeps it after the caller has reused its buffers.
func (w *Window) diverts(p *Item) bool {
	out := &p.Out
	if p.Caps == nil || w.o.Delayer == nil {
		return false
	}
	// A scheduled message always goes to the Delayer: a broker counts the delay from its arrival, which an
	// outage can postpone.
	if out.Schedule == nil && (out.DeliverAfter <= 0 || w.brokerDelays(p)) {
		return false
	}
	out.Message, out.Options, out.DedupID = out.Message.Clone(), bytes.Clone(out.Options), strings.Clone(out.DedupID)
	return true
}

// brokerDelays reports whether the broker supports p's delay, and is connected.
func (w *Window) brokerDelays(p *Item) bool {
	down, _ := w.Outage()
	return !down && p.Out.DeliverAfter < p.Caps.MaxDelay
}

func (w *Window) onStored(p *Item, r frame.Receipt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed { // Close has already delivered the receipt
		return
	}
	if r.Status == frame.ReceiptConfirmed { // the counters and metrics include the message only when it is published
		w.pass(p, r)
	} else {
		w.fail(p, r)
	}
	w.admitDelayed()
}

// The remaining methods need the lock.

func (w *Window) admitDelayed() {
	d := &w.delayed
	for d.queued.first != nil && d.messages < w.o.Messages && d.bytes < w.o.Bytes {
		p := d.queued.first
		d.queued.remove(p)
		d.storing.push(p)
		d.messages++
		d.bytes += p.size
		p.stage = stageStoring
		out, retains := p.Out, p.Caps.Retains
		w.mu.After(func() { w.o.Delayer.Store(out, retains, func(r frame.Receipt) { w.onStored(p, r) }) })
	}
}

func (w *Window) closeDelayed() {
	w.refuseAll(&w.delayed.queued)
	for w.delayed.storing.first != nil {
		w.fail(w.delayed.storing.first, frame.Receipt{
			Status: frame.ReceiptUnknown,
			Fault:  &core.Fault{Code: core.FaultClosed, Message: "the host shut down before the journal confirmed the message"},
		})
	}
}
