// SPDX-License-Identifier: Apache-2.0

// Package outbox is the publish side of an endpoint. It queues messages, sends them
// to the plugin within a window, and returns one receipt for each.
package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/expected"
	"github.com/longshore-go/longshore/host/internal/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// ErrDown reports that an endpoint has no running plugin. Nothing was sent.
var ErrDown = errors.New("endpoint is down")

const (
	defaultMessages = 1024
	defaultBytes    = 8 << 20
	// closeTimeout bounds the wait for the plugin to end a half-closed stream.
	closeTimeout = 5 * time.Second
)

// Options configure an Outbox.
type Options struct {
	Endpoint string
	// Messages and Bytes bound the publishes that await a receipt; the defaults are
	// 1,024 and 8 MiB. A quarter is reserved for copies and dead letters.
	Messages int
	Bytes    int64
	// Broken is called after a stream that failed or broke the protocol was detached.
	Broken func(generation uint64, cause error)
	// Answered, if set, sees each receipt and its latency. It must not block.
	Answered func(out *frame.Outgoing, r frame.Receipt, took time.Duration)
	// Delayer is nil without a journal.
	Delayer Delayer
}

// Outbox publishes to one endpoint across plugin restarts. It is safe for concurrent
// use.
//
// Its queues are bounded by their producers: every publish belongs to a waiting
// caller, to a delivery that holds credit, or to the retry scheduler's quota.
type Outbox struct {
	o           Options
	created     time.Time
	goroutines  sync.WaitGroup
	downFault   *core.Fault
	closedFault *core.Fault
	retries     expected.Set

	mu           monitor.Monitor
	conn         *conn // nil while the endpoint is down
	closed       bool
	copies       queue
	others       queue
	delayed      delayed
	outage       outage
	lastSeq      uint64
	usedMessages int
	usedBytes    int64
	counts       Counts
}

// answer is a receipt to deliver once the lock is released.
type answer struct {
	p *Publish
	r frame.Receipt
}

// New returns an outbox with no stream attached.
func New(o Options) *Outbox {
	o.Messages, o.Bytes = cmp.Or(o.Messages, defaultMessages), cmp.Or(o.Bytes, defaultBytes)
	return &Outbox{
		o: o, created: time.Now(),
		downFault:   &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: fmt.Sprintf("endpoint %q is down", o.Endpoint)},
		closedFault: &core.Fault{Code: core.FaultClosed, Message: fmt.Sprintf("endpoint %q has ended", o.Endpoint)},
	}
}

// Send queues p without blocking. p must not change before its receipt. Send returns
// false if it refused p and has already delivered that receipt.
func (b *Outbox) Send(p *Publish) bool {
	p.size = int64(frame.Weight(&p.Out.Message))
	if b.o.Answered != nil {
		p.queuedAt = time.Since(b.created)
	}
	fault := p.Check()
	diverted := fault == nil && b.diverts(p)
	b.mu.Lock()
	if p.stage == stageDone { // cancelled before it was queued
		b.mu.Unlock()
		return true
	}
	switch {
	case fault != nil:
	case p.Waits:
		fault = b.ended()
	case b.closed || p.Kind != KindCopy:
		fault = b.unavailable()
	}
	if fault != nil {
		p.stage = stageDone
		b.counts.Refused++
		b.mu.Unlock()
		b.deliver(answer{p, refusal(fault)})
		return false
	}
	b.counts.Missing++
	b.lastSeq++
	p.stage, p.seq = stageQueued, b.lastSeq
	switch {
	case diverted:
		b.delayed.queued.push(p)
		b.admitDelayed()
	case p.Kind == KindCopy:
		b.copies.push(p)
	case p.Waits && b.interrupted():
		b.outage.parked.push(p)
	default:
		b.others.push(p)
	}
	b.admit()
	b.mu.Unlock()
	return true
}

// Cancel withdraws p and reports whether it was still unsent. If so, p gets no receipt.
func (b *Outbox) Cancel(p *Publish) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch p.stage {
	case stageNew:
		p.stage = stageDone
	case stageQueued, stageReady:
		b.remove(p)
		b.admit()
	default:
		p.abandoned, p.Waits = true, false
		return false
	}
	return true
}

// AwaitWritten waits until the stream no longer reads p's memory. An in-process
// transport may still read it until the receipt.
func (b *Outbox) AwaitWritten(p *Publish) {
	b.mu.Lock()
	if p.stage != stageSending && p.stage != stageEarly {
		b.mu.Unlock()
		return
	}
	written := make(chan struct{})
	p.written = written
	b.mu.Unlock()
	<-written
}

// Unavailable returns why Send would refuse even a publish that waits, or nil.
func (b *Outbox) Unavailable() *core.Fault {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended()
}

// Down reports whether r is a refusal because the endpoint was down or closed.
func (b *Outbox) Down(r frame.Receipt) bool {
	return r.Fault == b.downFault || r.Fault == b.closedFault
}

// Closed reports whether r is a refusal because the host is shutting down.
func (b *Outbox) Closed(r frame.Receipt) bool { return r.Fault == b.closedFault }

// Retries returns the retry copies that were published, for subscriptions to check off.
func (b *Outbox) Retries() *expected.Set { return &b.retries }

// Counts returns the publish counters.
func (b *Outbox) Counts() Counts {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts
}

// Missing returns the number of publishes without a receipt, queued ones included.
func (b *Outbox) Missing() int { return int(b.Counts().Missing) }

// Awaited returns how many application publishes still have a caller waiting for
// their receipt.
func (b *Outbox) Awaited() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := 0
	count := func(p *Publish) {
		if p.Kind == KindApplication && !p.abandoned {
			n++
		}
	}
	for _, q := range []*queue{&b.others, &b.delayed.queued, &b.delayed.storing} {
		for p := q.first; p != nil; p = p.next {
			count(p)
		}
	}
	if b.conn != nil {
		for p := b.conn.ready.first; p != nil; p = p.next {
			count(p)
		}
		for _, p := range b.conn.sent {
			count(p)
		}
	}
	return n
}

// Attach takes over the publish stream of a plugin generation. cancel ends the stream.
func (b *Outbox) Attach(s link.PublishStream, generation uint64, cancel context.CancelFunc) {
	b.Detach(ErrDown)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		cancel()
		return
	}
	b.conn = &conn{
		b: b, stream: s, generation: generation, cancel: cancel,
		wake: make(chan struct{}, 1), ended: make(chan struct{}), sent: make(map[uint64]*Publish),
	}
	b.endOutage()
	b.goroutines.Go(b.conn.write)
	b.goroutines.Go(b.conn.read)
	b.admit()
}

// Detach drops the stream. Unsent copies and publishes with Waits set wait for the next one.
// Of the others, sent ones get an unknown receipt and unsent ones are refused.
func (b *Outbox) Detach(cause error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.conn != nil {
		b.conn.detach(errtext.Sanitize(cause))
	}
}

// Drain waits for all receipts, half-closes the stream and waits for its end. It
// returns the number of receipts still missing when ctx ended.
func (b *Outbox) Drain(ctx context.Context) int {
	var c *conn
	err := b.mu.Wait(ctx, func() bool {
		c = b.conn
		if c != nil && b.counts.Missing == 0 {
			c.state = connClosing
			monitor.Signal(c.wake)
		}
		return b.counts.Missing == 0
	})
	if err == nil && c != nil {
		ctx, cancel := context.WithTimeout(ctx, closeTimeout)
		defer cancel()
		select {
		case <-c.ended:
		case <-ctx.Done():
		}
	}
	return b.Missing()
}

// Close detaches, permanently refuses unsent copies and waits for the goroutines.
func (b *Outbox) Close() {
	b.mu.Lock()
	b.closed = true
	if b.conn != nil {
		b.conn.detach(ErrDown)
	}
	b.refuseAll(&b.copies)
	b.refuseAll(&b.outage.parked)
	if b.outage.lag != nil {
		b.outage.lag.Stop()
	}
	b.closeDelayed()
	b.mu.Unlock()
	b.goroutines.Wait()
}

// deliver passes receipts to their receivers. The lock must not be held.
func (b *Outbox) deliver(answers ...answer) {
	for i, a := range answers {
		if b.o.Answered != nil {
			b.o.Answered(&a.p.Out, a.r, time.Since(b.created)-a.p.queuedAt)
		}
		a.p.Receiver.Receive(a.p.Token, a.r)
		answers[i] = answer{}
	}
}

// The remaining methods need the lock.

// ended returns why the endpoint will never publish again, or nil.
func (b *Outbox) ended() *core.Fault {
	if b.closed || b.conn != nil && b.conn.state == connClosing {
		return b.closedFault
	}
	return b.outage.lost
}

func (b *Outbox) unavailable() *core.Fault {
	if f := b.ended(); f != nil || b.conn != nil {
		return f
	}
	return b.downFault
}

// admit passes queued publishes to the writer while the window has room.
func (b *Outbox) admit() {
	if b.conn != nil {
		b.admitFrom(&b.copies, b.o.Messages, b.o.Bytes)
		if b.outage.parked.first != nil {
			b.unpark()
		}
		b.admitFrom(&b.others, b.o.Messages-b.o.Messages/4, b.o.Bytes-b.o.Bytes/4)
	}
}

func (b *Outbox) admitFrom(q *queue, messages int, size int64) {
	for p := q.first; p != nil && b.usedMessages < messages && b.usedBytes < size; p = q.first {
		q.remove(p)
		b.usedMessages++
		b.usedBytes += p.size
		p.stage = stageReady
		b.conn.ready.push(p)
		if p.More {
			b.conn.linger.Signal(b.conn.wake)
		} else {
			monitor.Signal(b.conn.wake)
		}
	}
}

// unlink takes p out of its queue and out of the window.
func (b *Outbox) unlink(p *Publish) {
	if p.list != nil {
		p.list.remove(p)
	}
	switch p.stage {
	case stageQueued:
	case stageStoring:
		b.delayed.messages--
		b.delayed.bytes -= p.size
	default:
		b.usedMessages--
		b.usedBytes -= p.size
	}
}

func (b *Outbox) remove(p *Publish) {
	b.unlink(p)
	p.stage = stageDone
	b.counts.Missing--
	if b.counts.Missing == 0 {
		b.mu.Notify()
	}
}

// complete removes p and counts its receipt, which the caller must deliver.
func (b *Outbox) complete(p *Publish, r frame.Receipt) answer {
	b.remove(p)
	b.counts.add(r.Status)
	return answer{p, r}
}

// answer appends the receipt of a sent publish, unless that waits to be sent again.
func (b *Outbox) answer(answers []answer, p *Publish, r frame.Receipt) []answer {
	if b.park(p, r) {
		return answers
	}
	return append(answers, b.complete(p, r))
}

func (b *Outbox) fail(p *Publish, r frame.Receipt) {
	a := b.complete(p, r)
	b.mu.After(func() { b.deliver(a) })
}

func (b *Outbox) refuseAll(q *queue) {
	for q.first != nil {
		b.fail(q.first, refusal(b.unavailable()))
	}
}

func refusal(f *core.Fault) frame.Receipt {
	return frame.Receipt{Status: frame.ReceiptRefused, Fault: f}
}
