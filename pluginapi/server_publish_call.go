// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// maxFreeCalls is how many finished calls are kept for reuse.
const maxFreeCalls = 64

// publishCall is one call of Conn.Publish, with the messages that the host sent in one
// frame. It is reused once every message has a receipt. The epoch field increases with
// each reuse, so that a receipt for an earlier use can be ignored.
type publishCall struct {
	p         *publisher
	frame     *frame.Publishes
	messages  []Outgoing
	pending   []pendingReceipt
	remaining int
	epoch     uint64
}

// pendingReceipt tracks whether one message has its receipt.
type pendingReceipt struct {
	id    uint64
	bytes int64
	done  bool
}

// newCall returns an empty call for f. The caller holds p.mu.
func (p *publisher) newCall(f *frame.Publishes) *publishCall {
	c := &publishCall{p: p}
	if n := len(p.freeCalls); n > 0 {
		c = p.freeCalls[n-1]
		p.freeCalls = p.freeCalls[:n-1]
	}
	c.frame = f
	return c
}

func (c *publishCall) add(m *frame.Outgoing, bytes int64) {
	c.messages = append(c.messages, Outgoing{
		Message: m.Message, Purpose: purposeFromWire(m.Purpose), Carry: m.Carry,
		DeliverAfter: m.DeliverAfter, DedupID: m.DedupID, Chain: m.Chain, ChainIndex: m.ChainIndex,
		Options: Options{raw: m.Options, typ: c.p.spec.Publish.typ},
	})
	c.pending = append(c.pending, pendingReceipt{id: m.ID, bytes: bytes})
	c.remaining++
}

// startCall records that c is in flight and returns the done callback to pass to the
// transport. The caller holds p.mu.
func (p *publisher) startCall(c *publishCall) func(int, Receipt) {
	p.dispatchedCalls[c] = struct{}{}
	epoch := c.epoch
	return func(i int, r Receipt) { c.onReceipt(epoch, i, r) }
}

func purposeFromWire(p uint8) Purpose {
	if p > uint8(PurposeReply) {
		return PurposeUnspecified
	}
	return Purpose(p)
}

// onReceipt records the receipt of message i and ignores duplicates. It may be called
// from any goroutine at any time.
func (c *publishCall) onReceipt(epoch uint64, i int, r Receipt) {
	p := c.p
	p.mu.Lock()
	if epoch != c.epoch || i < 0 || i >= len(c.pending) || c.pending[i].done {
		p.invalidDoneCalls++
		first := p.invalidDoneCalls == 1
		p.mu.Unlock()
		if first {
			p.log.Warn("transport called done twice or with an invalid index; ignoring the call", "index", i)
		}
		return
	}
	out := frame.Receipt{ID: c.pending[i].id, Unrouted: r.Unrouted, Position: r.Position}
	out.Status, out.Fault = receiptToWire(r)
	if len(out.Position) > maxMetadataBytes {
		out.Position = nil // drop the position so that the receipt fits in a frame
	}
	c.complete(i, out)
	if c.remaining == 0 {
		p.recycle(c)
	}
	p.mu.Unlock()
	monitor.Signal(p.wakeWriter)
}

// complete queues r as the receipt of message i. The caller holds p.mu.
func (c *publishCall) complete(i int, r frame.Receipt) {
	c.pending[i].done = true
	c.remaining--
	c.p.inFlight--
	c.p.inFlightBytes -= c.pending[i].bytes
	c.p.queueReceipt(r)
}

// recycle releases the call's frame and keeps the call for reuse. The caller holds
// p.mu.
func (p *publisher) recycle(c *publishCall) {
	delete(p.dispatchedCalls, c)
	c.epoch++
	c.frame.Release()
	c.frame = nil
	clear(c.messages)
	c.messages, c.pending, c.remaining = c.messages[:0], c.pending[:0], 0
	if len(p.freeCalls) < maxFreeCalls {
		p.freeCalls = append(p.freeCalls, c)
	}
}

// abort fails a call whose Publish panicked. The call is not recycled, because the
// transport may still be using its messages.
func (p *publisher) abort(c *publishCall, epoch uint64, fault *core.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.epoch != epoch {
		return // do nothing: every message had its receipt before the panic
	}
	p.failRemaining(c, frame.ReceiptUnknown, fault)
	delete(p.dispatchedCalls, c)
	monitor.Signal(p.wakeWriter)
}

// failRemaining completes each message of c that has no receipt yet. The caller holds
// p.mu.
func (p *publisher) failRemaining(c *publishCall, status frame.ReceiptStatus, fault *core.Fault) {
	for i := range c.pending {
		if !c.pending[i].done {
			c.complete(i, frame.Receipt{ID: c.pending[i].id, Status: status, Fault: fault})
		}
	}
}

func receiptToWire(r Receipt) (frame.ReceiptStatus, *core.Fault) {
	switch r.Status {
	case ReceiptConfirmed:
		return frame.ReceiptConfirmed, nil
	case ReceiptRefused:
		if r.Fault == nil {
			r.Fault = newFault(core.FaultInternal, "publish: the transport refused without a reason")
		}
		return frame.ReceiptRefused, truncateFault(r.Fault)
	}
	if r.Fault == nil {
		r.Fault = newFault(core.FaultInternal, "publish: the transport gave no reason")
	}
	return frame.ReceiptUnknown, truncateFault(r.Fault)
}
