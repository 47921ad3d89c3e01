// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/outbox"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// publisher is a [Publisher] without its type.
type publisher struct {
	host        *Host
	to          core.Destination
	place       place
	limit       time.Duration // 0 = none
	contentType string
	middleware  []func(PublishNext) PublishNext // its own
	first       PublishNext                     // of all middleware; nil = there is none
	room        inFlight
	ordered     *receiptQueue // nil if receipts are reported as they arrive
	bound       atomic.Pointer[boundDestination]
	calls       sync.Pool // of *call; the publisher's own, since a channel belongs to a testing/synctest bubble
}

func newPublisher(h *Host, to core.Destination, at place, opts []PublisherOption) *publisher {
	p := &publisher{host: h, to: to, place: at}
	p.room.messages, p.room.bytes = defaultInFlight, defaultInFlightBytes
	p.apply(opts)
	h.publishers = append(h.publishers, p)
	return p
}

// publishCall is the pooled state of one publish.
type publishCall struct {
	send
	out frame.Outgoing
	f   publishOp

	bytes   []byte // of own
	headers core.Headers
}

// keptBytes is how much memory a free call keeps for copies at most.
const keptBytes = 64 << 10

// own copies the payload and headers into the call's buffer, which may be reused
// only once the transport has finished reading it.
func (c *publishCall) own() {
	m := &c.out.Message
	b := slices.Grow(c.bytes[:0], frame.Weight(m))
	add := func(v []byte) []byte {
		at := len(b)
		b = append(b, v...)
		return b[at:len(b):len(b)]
	}
	c.headers = c.headers[:0]
	for _, h := range m.Headers {
		c.headers = append(c.headers, core.Header{Name: h.Name, Value: add(h.Value)})
	}
	m.Payload, m.Headers, c.bytes = add(m.Payload), c.headers, b
}

// newCall returns a call that is free.
func (p *publisher) newCall() *publishCall {
	if c, ok := p.calls.Get().(*publishCall); ok {
		return c
	}
	c := new(publishCall)
	c.f.wake = make(chan struct{}, 1)
	return c
}

// free gives the call back. Nobody else may hold it or its publishOp.
func (p *publisher) free(c *publishCall) {
	c.send, c.out = send{}, frame.Outgoing{}
	if cap(c.bytes) > keptBytes {
		c.bytes = nil
	}
	clear(c.headers)
	c.f.reset()
	p.calls.Put(c)
}

// prepare applies the options and encodes v. Its error is a *PublishError.
func prepare[T any](p *publisher, c *publishCall, v *T, opts []SendOption) (*boundDestination, error) {
	c.limit, c.contentType = p.limit, ""
	for _, opt := range opts {
		if opt != nil {
			opt(&c.send)
		}
	}
	o := p.bound.Load()
	switch {
	case o == nil:
		return nil, refuse(c.destination(p.to), p.host.notServing())
	case c.err != nil:
		return nil, refuse(c.destination(p.to), c.err)
	case c.named:
		o = o.renamed(c.name)
	}
	if err := fill(&c.out, &c.send, o, &p.host.options.codecs, p.contentType, v); err != nil {
		return nil, refuse(o.to, err)
	}
	return o, nil
}

// fill makes the message out of v and the options. usual is the content type
// where the options name none.
func fill[T any](out *frame.Outgoing, s *send, o *boundDestination, cs *codecs, usual string, v *T) error {
	asked := s.contentType
	if asked == "" {
		asked = usual
	}
	var payload []byte
	var headers core.Headers
	written := asked
	switch raw := any(v).(type) { // a pointer: nothing is allocated for raw values
	case *[]byte:
		payload = *raw
	case *core.Message:
		payload, headers = raw.Payload, raw.Headers
		if _, has := lookup(headers, headerContentType); has && s.contentType == "" {
			written = ""
		}
	default:
		var err error
		if payload, headers, written, err = encode(cs, *v, asked); err != nil {
			return err
		}
		if asked == "" && o.caps.Headers == core.HeadersNone {
			written = ""
		}
	}
	if len(s.headers) > 0 || written != "" {
		headers = withHeaders(headers, s.headers, written)
	}
	*out = frame.Outgoing{
		Message:      core.Message{Name: o.to.Name, Payload: payload, Headers: headers},
		Purpose:      purposeApplication,
		DeliverAfter: s.after,
		DedupID:      s.dedupID,
		Options:      s.options,
	}
	return nil
}

// withHeaders returns a list of its own of what a publish sends.
func withHeaders(base, added core.Headers, contentType string) core.Headers {
	hs := make(core.Headers, 0, len(base)+len(added)+1)
	hs = append(append(hs, base...), added...)
	if contentType != "" {
		hs = setHeader(hs, headerContentType, contentType)
	}
	return hs
}

// submit reserves capacity and submits out as f. If it returns false without an
// error, f holds the reason.
func (p *publisher) submit(ctx context.Context, o *boundDestination, out *frame.Outgoing, f *publishOp, late <-chan time.Time) (sent bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, refuse(o.to, err)
	}
	caps, err := o.admit(ctx, out, f.limit)
	if err != nil {
		return false, refuse(o.to, err)
	}
	size := int64(frame.Weight(&out.Message))
	if !p.room.tryTake(size) && !p.room.take(ctx, size, late) {
		if err := ctx.Err(); err != nil {
			return false, refuse(o.to, err)
		}
		return false, refuse(o.to, &timeoutError{f.limit})
	}
	f.p, f.o, f.size = p, o, size
	if p.ordered != nil {
		p.ordered.join(f)
	}
	f.sending = outbox.Publish{Out: *out, Caps: caps, Receiver: f}
	return o.on.outbox.Send(&f.sending), nil
}

// publishSync publishes out as f and waits for its receipt. again reports that nobody
// holds f any more.
func (p *publisher) publishSync(ctx context.Context, o *boundDestination, out *frame.Outgoing, f *publishOp, limit time.Duration) (_ Receipt, err error, again bool) {
	var late <-chan time.Time
	if f.limit = limit; limit > 0 {
		t := time.NewTimer(limit)
		defer t.Stop()
		late = t.C
	}
	if _, err := p.submit(ctx, o, out, f, late); err != nil {
		return Receipt{}, err, true
	}
	return f.wait(ctx, late)
}

// publishAsync submits out without waiting for its receipt.
func (p *publisher) publishAsync(ctx context.Context, o *boundDestination, out *frame.Outgoing, limit time.Duration) (*Pending, error) {
	pending := new(Pending)
	f := &pending.f
	var late <-chan time.Time
	var began time.Time
	if f.limit = limit; limit > 0 {
		began = time.Now()
		t := time.NewTimer(limit)
		defer t.Stop()
		late = t.C
	}
	sent, err := p.submit(ctx, o, out, f, late)
	switch {
	case err != nil:
		return nil, err
	case !sent:
		f.mu.Lock()
		defer f.mu.Unlock()
		return nil, f.err
	case limit > 0:
		f.within(limit - time.Since(began))
	}
	return pending, nil
}

// outgoing is a message as middleware sees it.
func (o *boundDestination) outgoing(out *frame.Outgoing) *Outgoing {
	return &Outgoing{To: o.to, Message: out.Message, DedupID: out.DedupID, Delay: out.DeliverAfter, Options: out.Options, bound: o}
}

// frame is what middleware has made of a message.
func (o *Outgoing) frame() frame.Outgoing {
	out := frame.Outgoing{
		Message: o.Message, Purpose: purposeApplication,
		DeliverAfter: o.Delay, DedupID: o.DedupID, Options: o.Options,
	}
	out.Message.Name = o.To.Name
	return out
}

// publishSyncChained publishes synchronously through the middleware.
func (p *publisher) publishSyncChained(ctx context.Context, c *publishCall, o *boundDestination) (Receipt, error) {
	m, limit := o.outgoing(&c.out), c.limit
	c.bytes, c.headers = nil, nil // it is m's
	p.free(c)
	w := &chainEnd{to: o.to, many: true}
	w.send = func(ctx context.Context, m *Outgoing) (Receipt, bool, error) {
		out := m.frame()
		receipt, err, _ := p.publishSync(ctx, o, &out, &publishOp{wake: make(chan struct{}, 1)}, limit)
		var failed *PublishError
		return receipt, errors.As(err, &failed) && failed.MaybeSent, err
	}
	receipt, maybe, err := w.through(ctx, p.first, m)
	if err != nil {
		return Receipt{}, o.failed(err, maybe)
	}
	return receipt, nil
}

// publishAsyncChained publishes asynchronously through the middleware.
func (p *publisher) publishAsyncChained(ctx context.Context, c *publishCall, o *boundDestination) (*Pending, error) {
	m, limit := o.outgoing(&c.out), c.limit
	w := &chainEnd{to: o.to}
	var left atomic.Pointer[Pending] // middleware may use goroutines of its own
	w.send = func(ctx context.Context, m *Outgoing) (_ Receipt, maybe bool, err error) {
		out := m.frame()
		pending, err := p.publishAsync(ctx, o, &out, limit)
		if err != nil {
			return Receipt{}, false, err
		}
		left.Store(pending)
		return Receipt{}, false, nil
	}
	receipt, maybe, err := w.through(ctx, p.first, m)
	if err != nil {
		return nil, o.failed(err, maybe)
	}
	pending := left.Load()
	if pending == nil { // it did not leave
		pending = new(Pending)
		pending.f.complete(receipt, nil)
	}
	return pending, nil
}

// failed is the error of a publish that middleware had in its hands.
func (o *boundDestination) failed(err error, maybe bool) error {
	if e, ok := err.(*PublishError); ok { //nolint:errorlint // one that is wrapped keeps what middleware has said around it
		return e
	}
	return &PublishError{To: o.to, MaybeSent: maybe, Err: err}
}
