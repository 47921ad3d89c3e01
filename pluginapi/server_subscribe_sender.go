// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"errors"
	"sync/atomic"

	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// frameBuilder collects deliveries for the next frame, a batch that is sent to the host
// as one protocol message. They already have ids and count against the window.
// Deliveries that arrive while the sender is busy join the same frame, so a transport
// that returns one at a time still gets batching. The sender never waits for a frame to
// fill.
type frameBuilder struct {
	f       *frame.Deliveries // the frame being built; nil if it has no deliveries
	size    int64
	lastLen int // length of the previous frame, used to size the next
	refs    []*memoryRef
}

// memoryRef is a reference count on a batch's [Memory]. The goroutine that called
// Receive has one reference, as does each frame with deliveries from the batch.
type memoryRef struct {
	memory Memory
	count  atomic.Int32
}

// retain records that the frame uses ref's memory. ref is nil if the memory need not be
// released.
func (b *frameBuilder) retain(ref *memoryRef) {
	if ref != nil && (len(b.refs) == 0 || b.refs[len(b.refs)-1] != ref) {
		ref.count.Add(1)
		b.refs = append(b.refs, ref)
	}
}

// releaseMemory drops one reference, and releases the memory if it was the last. If a
// reference is never dropped, the memory is never released.
func (sub *subscription) releaseMemory(ref *memoryRef) {
	if ref != nil && ref.count.Add(-1) == 0 {
		_ = guard.Transport(sub.log, "Release", ref.memory.Release)
	}
}

// hasRoom reports whether n more bytes fit. An empty frame accepts a message of any
// size.
func (b *frameBuilder) hasRoom(n int64) bool {
	return b.f == nil || len(b.f.Items) < frame.MaxItems && b.size+n <= frame.MaxBytes
}

// add appends a delivery. The last argument is the number of deliveries expected to
// follow, which sizes a new frame.
func (b *frameBuilder) add(d *frame.Delivery, size int64, more int) {
	if b.f == nil {
		b.f = frame.DeliveriesOf(min(max(more+1, b.lastLen), frame.MaxItems))
	}
	b.f.Items = append(b.f.Items, *d)
	b.size += size
}

func (b *frameBuilder) full() bool {
	return b.f != nil && (len(b.f.Items) >= frame.MaxItems || b.size >= frame.MaxBytes)
}

// take returns the frame, or nil if it is empty, and resets the builder.
func (b *frameBuilder) take() *frame.Deliveries {
	f := b.f
	if f != nil {
		*b = frameBuilder{lastLen: len(f.Items)}
	}
	return f
}

// takeWithRefs is like take but also returns the frame's memory references. The builder
// reuses the spare slice for the next frame's references.
func (b *frameBuilder) takeWithRefs(spare []*memoryRef) (*frame.Deliveries, []*memoryRef) {
	refs := b.refs
	f := b.take()
	b.refs = spare[:0]
	return f, refs
}

// runSender is the sender goroutine. It sends the current frame each time it is woken.
func (sub *subscription) runSender() {
	defer close(sub.senderDone)
	for {
		select {
		case <-sub.wakeSender:
			sub.flush()
		case <-sub.ctx.Done():
			return
		}
	}
}

func (sub *subscription) flush() {
	sub.sendMu.Lock()
	err := sub.sendFrame()
	sub.sendMu.Unlock()
	sub.failOnError(err)
}

func (sub *subscription) sendOrFail(r *frame.SubscribeResponse) { sub.failOnError(sub.send(r)) }

func (sub *subscription) failOnError(err error) {
	if err == nil {
		return
	}
	monitor.TrySend(sub.sendErr, err)
	sub.cancel()
}

// errStreamEnded is returned by sends after the stream has ended.
var errStreamEnded = errors.New("stream has ended")

// send sends the current frame and then r, which keeps messages in order. It holds
// sendMu because gRPC allows one sender at a time.
func (sub *subscription) send(r *frame.SubscribeResponse) error {
	sub.sendMu.Lock()
	defer sub.sendMu.Unlock()
	if err := sub.sendFrame(); err != nil {
		return err
	}
	if sub.sendClosed.Load() {
		return errStreamEnded
	}
	return sub.stream.Send(r)
}

// sendFrame sends the current frame, if any. The caller holds sub.sendMu.
func (sub *subscription) sendFrame() error {
	sub.mu.Lock()
	var f *frame.Deliveries
	f, sub.sendingRefs = sub.frameBuilder.takeWithRefs(sub.sendingRefs)
	sub.mu.Unlock()
	switch {
	case f == nil:
		return nil
	case sub.sendClosed.Load():
		f.Release()
		return errStreamEnded
	}
	sub.deliveriesResponse = frame.SubscribeResponse{Deliveries: f}
	if err := sub.stream.Send(&sub.deliveriesResponse); err != nil {
		return err
	}
	for _, ref := range sub.sendingRefs {
		sub.releaseMemory(ref)
	}
	clear(sub.sendingRefs)
	return nil
}
