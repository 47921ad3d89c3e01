// SPDX-License-Identifier: Apache-2.0

// Package publish is the publish side of an endpoint. A Window queues messages, limits
// how many are in flight to the plugin, and returns one receipt for each.
//
// A message whose receipt is merely late is never resent, because a blocked broker confirms it
// later. A slow destination gets a window of its own, so that it cannot fill the shared one.
package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/journal/sources"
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

// Options configure a Window.
type Options struct {
	Endpoint string
	Log      *slog.Logger // a logger that already has the endpoint's name as an attribute
	// Messages and Bytes bound the publishes that await a receipt; the defaults are
	// 1,024 and 8 MiB. A quarter is reserved for copies and dead letters.
	Messages int
	Bytes    int64
	// Broken is called after a stream that failed or broke the protocol was detached.
	Broken func(generation uint64, cause error)
	// Answered, if set, sees each receipt and its latency. It must not block.
	Answered func(out *frame.Outgoing, r frame.Receipt, took time.Duration)
	// Recovered, if set, is called when an outage of the connection ends. It must not block.
	Recovered func()
	// OutputClosed is set if the plugin writes to the host's standard output, which cannot be reopened. It is
	// called at the first receipt which says that the output is closed. It must not block.
	OutputClosed func(cause error)
	// IsReplyTo, if set, reports whether a ReplyTo rule names a destination. Replies to any other
	// destination go to an address that the requester chose. It must not block.
	IsReplyTo func(name string) bool
	// Delayer is nil without a journal.
	Delayer Delayer
}

// Window publishes to one endpoint across plugin restarts. It is safe for concurrent
// use.
//
// Its queues are bounded by their producers: every publish belongs to a waiting
// caller, to a delivery that uses credit, or to the copy scheduler's quota.
type Window struct {
	o           Options
	created     time.Time
	goroutines  sync.WaitGroup
	downFault   *core.Fault
	closedFault *core.Fault
	retries     Expected
	turns       turns

	mu           monitor.Monitor
	conn         *conn // nil while the endpoint is down
	closed       bool
	retired      bool // the window is permanently detached; see Retire
	copies       queue
	others       queue
	delayed      delayed
	outage       outage
	lastSeq      uint64
	used         usage
	answeredAt   time.Duration // when a sweep last found a new receipt, relative to created; 0 if none has
	flights      map[uint64]*flight
	lastFlight   uint64 // the latest ID that Leave assigned; starts at random, to differ from other processes' IDs
	destinations map[string]*destination
	// queueing includes each destination that has publishes in its own queues. Only those are
	// visited for each publish, because thousands of others may be failing.
	queueing map[*destination]struct{}
	warnings warnings
	sweeper  *time.Timer // the timer for the next sweep, or nil
	counts   Counts
	byName   map[string]int // publish counts by destination; nil unless CountByName is on
}

// answer is a receipt to deliver once the lock is released.
type answer struct {
	p *Item
	r frame.Receipt
}

// New returns a window with no stream attached.
func New(o Options) *Window {
	o.Messages, o.Bytes = cmp.Or(o.Messages, defaultMessages), cmp.Or(o.Bytes, defaultBytes)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	return &Window{
		o: o, created: time.Now(), outage: outage{began: time.Now()}, turns: turns{lines: make(map[string]*line)},
		destinations: make(map[string]*destination), queueing: make(map[*destination]struct{}),
		flights: make(map[uint64]*flight), lastFlight: uint64(rand.Int64()),
		downFault:   &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: fmt.Sprintf("endpoint %q is down", o.Endpoint)},
		closedFault: &core.Fault{Code: core.FaultClosed, Message: fmt.Sprintf("endpoint %q has ended", o.Endpoint)},
	}
}

// Send queues p without blocking. p must not change before its receipt. Send returns
// false if it refused p and has already delivered that receipt.
func (w *Window) Send(p *Item) bool {
	p.size = int64(frame.Weight(&p.Out.Message))
	if w.o.Answered != nil {
		p.queuedAt = time.Since(w.created)
	}
	fault := p.Check()
	diverted := fault == nil && w.diverts(p)
	w.mu.Lock()
	if p.stage == stageDone { // cancelled before it was queued
		w.mu.Unlock()
		return true
	}
	switch {
	case fault != nil:
	case p.Waits, diverted:
		fault = w.ended()
	case w.closed || p.Kind != KindCopy:
		fault = w.unavailable()
	}
	if fault != nil {
		p.stage, p.receipt = stageDone, refusal(fault)
		w.counts.Refused++
		w.mu.Unlock()
		w.deliver(answer{p, refusal(fault)})
		return false
	}
	w.counts.Missing++
	if w.byName != nil && !diverted {
		sources.CountDirect(&w.byName, p.Out.Message.Name, 1)
	}
	w.lastSeq++
	p.stage, p.seq = stageQueued, w.lastSeq
	switch {
	case p.Tries.Flight != 0 && w.join(p):
	case diverted:
		w.delayed.queued.push(p)
		w.admitDelayed()
	case p.Kind == KindCopy:
		w.copies.push(p)
	case p.Waits && w.interrupted():
		w.waitingQueue(p).push(p)
	default:
		w.others.push(p)
	}
	w.admit()
	w.mu.Unlock()
	return true
}

// Cancel withdraws p and reports whether it was still unsent. If so, p gets no receipt.
func (w *Window) Cancel(p *Item) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cancel(p)
}

// AwaitWritten waits until the stream no longer reads p's memory. An in-process
// transport may still read it until the receipt.
func (w *Window) AwaitWritten(p *Item) {
	w.mu.Lock()
	if p.stage != stageSending && p.stage != stageEarly {
		w.mu.Unlock()
		return
	}
	written := make(chan struct{})
	p.written = written
	w.mu.Unlock()
	<-written
}

// Unavailable returns why Send would refuse even a publish that waits, or nil.
func (w *Window) Unavailable() *core.Fault {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ended()
}

// Down reports whether r is a refusal because the endpoint was down or closed.
func (w *Window) Down(r frame.Receipt) bool {
	return r.Fault == w.downFault || r.Fault == w.closedFault
}

// Closed reports whether r is a refusal because the host is shutting down.
func (w *Window) Closed(r frame.Receipt) bool { return r.Fault == w.closedFault }

// Reserved returns how many slots of the window only copies and dead letters may use.
func (w *Window) Reserved() int { return w.o.Messages - w.limit(KindApplication).messages }

// Retries returns the published retry copies. Subscriptions remove each one when it arrives.
func (w *Window) Retries() *Expected { return &w.retries }

// CountByName turns counting per destination on or off. It returns the counts since the previous call.
func (w *Window) CountByName(on bool) (counts map[string]int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	counts, w.byName = w.byName, nil
	if on {
		w.byName = make(map[string]int)
	}
	return counts
}

// Counts returns the publish counters.
func (w *Window) Counts() Counts {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts
}

// Missing returns the number of publishes without a receipt, queued ones included.
func (w *Window) Missing() int { return int(w.Counts().Missing) }

// Awaited returns how many application publishes still have a caller waiting for
// their receipt.
func (w *Window) Awaited() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	count := func(p *Item) {
		if p.Kind == KindApplication && !p.abandoned {
			n++
		}
	}
	queues := []*queue{&w.others, &w.delayed.queued, &w.delayed.storing}
	for d := range w.queueing {
		queues = append(queues, &d.queued)
	}
	for _, q := range queues {
		for p := q.first; p != nil; p = p.next {
			count(p)
		}
	}
	if w.conn != nil {
		for p := w.conn.ready.first; p != nil; p = p.next {
			count(p)
		}
		for _, p := range w.conn.sent {
			count(p)
		}
	}
	return n
}

// Attach takes over the publish stream of a plugin generation. cancel ends the stream.
func (w *Window) Attach(s link.PublishStream, generation uint64, cancel context.CancelFunc) {
	w.Detach(ErrDown)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || w.retired {
		cancel()
		return
	}
	w.conn = &conn{
		w: w, stream: s, generation: generation, cancel: cancel,
		wake: make(chan struct{}, 1), ended: make(chan struct{}), sent: make(map[uint64]*Item),
	}
	w.endOutage()
	w.goroutines.Go(w.conn.write)
	w.goroutines.Go(w.conn.read)
	w.admit()
}

// Detach drops the stream. Unsent copies and publishes with Waits set wait for the next stream.
// Any other publish gets an unknown receipt if it was sent, and is refused if it was not.
func (w *Window) Detach(cause error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		w.conn.detach(errtext.Sanitize(cause))
	}
}

// Retire detaches permanently, because the service has left the broker. Publishes then wait or fail as in
// any outage, so their messages keep their attempts, and another replica can take over the stored ones.
func (w *Window) Retire() {
	w.mu.Lock()
	w.retired = true
	w.mu.Unlock()
	w.Detach(ErrDown)
}

// Drain waits for all receipts, half-closes the stream and waits for its end. It
// returns the number of receipts still missing when ctx ended. If ctx has no deadline, Drain does not wait
// for flights on a stuck link, since their messages are kept elsewhere and the link may never recover.
func (w *Window) Drain(ctx context.Context) int {
	var c *conn
	_, limited := ctx.Deadline()
	err := w.mu.Wait(ctx, func() bool {
		if w.counts.Missing > 0 {
			return !limited && w.counts.Missing == w.stuckFlights()
		}
		c = w.conn
		if c != nil {
			c.state = connClosing
			monitor.Signal(c.wake)
		}
		return true
	})
	if err == nil && c != nil {
		ctx, cancel := context.WithTimeout(ctx, closeTimeout)
		defer cancel()
		select {
		case <-c.ended:
		case <-ctx.Done():
		}
	}
	return w.Missing()
}

// Close detaches, permanently refuses unsent copies and waits for the goroutines.
func (w *Window) Close() {
	w.mu.Lock()
	w.closed = true
	if w.conn != nil {
		w.conn.detach(ErrDown)
	}
	w.refuseAll(&w.copies)
	w.refuseWaiting()
	stop(w.outage.lag)
	stop(w.sweeper)
	for _, d := range w.destinations {
		w.turns.cancel(d.turn)
	}
	w.turns.close()
	w.closeDelayed()
	w.mu.Unlock()
	w.goroutines.Wait()
}

// deliver passes receipts to their receivers. The lock must not be held.
func (w *Window) deliver(answers ...answer) {
	for i, a := range answers {
		if w.o.Answered != nil {
			w.o.Answered(&a.p.Out, a.r, time.Since(w.created)-a.p.queuedAt)
		}
		a.p.Receiver.Receive(a.p.Token, a.p.forSender(a.r))
		answers[i] = answer{}
	}
}

// The remaining methods need the lock.

// admit passes queued publishes to the writer while their windows have room.
func (w *Window) admit() {
	if w.conn == nil {
		return
	}
	if w.outage.suspended.first != nil {
		w.resume()
	}
	for d := range w.queueing {
		w.admitDeferred(d)
	}
	w.admitFrom(&w.copies, w.limit(KindCopy))
	w.admitFrom(&w.others, w.limit(KindApplication))
	for d := range w.queueing { // check again, because admitFrom may have queued more publishes
		w.admitQueued(d)
		w.admitDeferred(d)
	}
}

// limit returns how full a window may be when it takes a publish of the given kind.
func (w *Window) limit(k Kind) usage {
	if k == KindCopy {
		return usage{w.o.Messages, w.o.Bytes}
	}
	return usage{w.o.Messages - w.o.Messages/4, w.o.Bytes - w.o.Bytes/4}
}

// admitFrom admits publishes from q to the shared window. A publish to a failing or slow destination
// goes to that destination's own queues instead.
func (w *Window) admitFrom(q *queue, limit usage) {
	for p := q.first; p != nil; p = q.first {
		switch d := w.destinationOf(p); {
		case d != nil && d.defers(p):
			q.remove(p)
			w.deferredQueue(d).insert(p)
		case d != nil && d.slow:
			q.remove(p)
			d.queued.insert(p)
			w.admitQueued(d) // admit at once, or a slow link would reorder publishes across destinations
		case w.used.below(limit):
			q.remove(p)
			w.write(p, &w.used)
		default:
			return
		}
	}
}

// admitQueued admits publishes to the window of a slow destination.
func (w *Window) admitQueued(d *destination) {
	for p := d.queued.first; p != nil; p = d.queued.first {
		switch {
		case d.defers(p):
			d.queued.remove(p)
			w.deferredQueue(d).insert(p)
		case d.used.below(w.limit(p.Kind)):
			d.queued.remove(p)
			w.write(p, &d.used)
		default:
			return
		}
	}
}

// write passes p to the writer, and counts it in a window.
func (w *Window) write(p *Item, window *usage) {
	window.add(p)
	p.stage, p.connected, p.advanced = stageReady, !w.outage.disconnected, w.answeredAt
	w.conn.ready.push(p)
	w.startSweeper()
	if p.More {
		w.conn.linger.Signal(w.conn.wake)
	} else {
		monitor.Signal(w.conn.wake)
	}
}

// ended returns why the endpoint will never publish again, or nil.
func (w *Window) ended() *core.Fault {
	if w.closed || w.conn != nil && w.conn.state == connClosing {
		return w.closedFault
	}
	return w.outage.lost
}

func (w *Window) unavailable() *core.Fault {
	if f := w.ended(); f != nil || w.conn != nil {
		return f
	}
	return w.downFault
}

func (w *Window) cancel(p *Item) (unsent bool) {
	switch p.stage {
	case stageNew:
		p.stage = stageDone
	case stageQueued, stageReady:
		w.remove(p)
		w.admit()
	case stageJoined:
		w.remove(p)
		return false
	default:
		p.abandoned, p.Waits = true, false
		return false
	}
	return true
}

// unlink takes p out of its queue and out of the window.
func (w *Window) unlink(p *Item) {
	if p.list != nil {
		p.list.remove(p)
	}
	switch p.stage {
	case stageQueued:
	case stageJoined:
		w.flights[p.Tries.Flight].joined = nil
	case stageStoring:
		w.delayed.messages--
		w.delayed.bytes -= p.size
	default:
		if d := w.destinationOf(p); d != nil && d.probe == p {
			d.probe = nil
		}
		p.window.remove(p)
	}
}

// requeue takes an answered publish out of the window, to wait in q.
func (w *Window) requeue(p *Item, q *queue) {
	w.unlink(p)
	p.stage = stageQueued
	q.insert(p)
}

func (w *Window) remove(p *Item) {
	w.unlink(p)
	p.stage = stageDone
	w.counts.Missing--
	if w.counts.Missing == 0 {
		w.mu.Notify()
	}
}

// complete removes p and counts its receipt, which the caller must deliver.
func (w *Window) complete(p *Item, r frame.Receipt) answer {
	w.remove(p)
	w.counts.add(r.Status)
	if w.replyFate(&p.Out, r) == replyDropped {
		w.dropReply(p, r)
	}
	p.receipt = p.forSender(r)
	if p.Tries.Flight != 0 {
		w.endFlight(p, p.receipt)
	}
	return answer{p, r}
}

// pass removes p and delivers a receipt that is counted and metered elsewhere.
func (w *Window) pass(p *Item, r frame.Receipt) {
	w.remove(p)
	p.receipt = r
	w.mu.After(func() { p.Receiver.Receive(p.Token, r) })
}

// answer appends the receipt of a sent publish to answers, unless the publish is kept for another try.
func (w *Window) answer(answers []answer, p *Item, r frame.Receipt) []answer {
	if w.awaitLinkReport(p, r) {
		return answers
	}
	w.noteClosedOutput(r)
	w.noteReceipt(p, r)
	w.countLoss(p, r)
	if w.suspend(p, r) || w.deferRefused(p, r) {
		return answers
	}
	return append(answers, w.complete(p, r))
}

func (w *Window) fail(p *Item, r frame.Receipt) {
	a := w.complete(p, r)
	w.mu.After(func() { w.deliver(a) })
}

func (w *Window) refuseAll(q *queue) {
	for q.first != nil {
		w.fail(q.first, refusal(w.unavailable()))
	}
}

func refusal(f *core.Fault) frame.Receipt {
	return frame.Receipt{Status: frame.ReceiptRefused, Fault: f}
}

func stop(t *time.Timer) {
	if t != nil {
		t.Stop()
	}
}
