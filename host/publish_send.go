// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// publisher is the untyped part of a [Publisher].
type publisher struct {
	host        *Host
	to          core.Destination
	location    location
	timeout     time.Duration // 0 for no timeout
	contentType string
	middleware  []func(PublishNext) PublishNext // from PublishMiddleware
	chain       PublishNext                     // all middleware and tracing; nil without either
	capacity    inFlightLimiter
	ordered     *receiptQueue // nil if receipts are reported as they arrive
	bound       atomic.Pointer[boundDestination]
	// calls is a pool of *publishCall. It is not global, because each call holds a
	// channel, which must not be shared between testing/synctest bubbles.
	calls sync.Pool
}

func newPublisher(h *Host, to core.Destination, at location, opts []PublisherOption) *publisher {
	p := &publisher{host: h, to: to, location: at}
	p.capacity.maxMessages, p.capacity.maxBytes = defaultInFlight, defaultInFlightBytes
	p.apply(opts)
	h.publishers = append(h.publishers, p)
	return p
}

// publishCall is the pooled state of one publish.
type publishCall struct {
	send
	out frame.Outgoing
	op  publishOp

	bytes   []byte // buffer for copyBytes
	headers core.Headers
}

const maxPooledBytes = 64 << 10

// copyBytes copies the payload and headers into the call's buffer, which may be reused
// only once the transport has finished reading it.
func (c *publishCall) copyBytes() {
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

func (p *publisher) newCall() *publishCall {
	if c, ok := p.calls.Get().(*publishCall); ok {
		return c
	}
	c := new(publishCall)
	c.op.wake = make(chan struct{}, 1)
	return c
}

// free returns c to the pool. Nothing else may refer to c or its publishOp.
func (p *publisher) free(c *publishCall) {
	c.send, c.out = send{}, frame.Outgoing{}
	if cap(c.bytes) > maxPooledBytes {
		c.bytes = nil
	}
	clear(c.headers)
	if c.op.publisher != nil { // only Publish submits c.op, and clearing it is costly
		c.op.reset()
	}
	p.calls.Put(c)
}

// preparePublish applies the options and encodes v. Its error is a *PublishError.
func preparePublish[T any](ctx context.Context, p *publisher, c *publishCall, v *T, opts []SendOption) (*boundDestination, error) {
	c.timeout, c.contentType = p.timeout, ""
	for _, opt := range opts {
		if opt != nil {
			opt(&c.send)
		}
	}
	dest := p.bound.Load()
	switch {
	case dest == nil:
		return nil, notSentError(c.destination(p.to), p.host.notServingError())
	case c.err != nil:
		return nil, notSentError(c.destination(p.to), c.err)
	case c.named:
		dest = dest.renamed(c.name)
	}
	c.clock = &p.host.options.journal
	if err := buildOutgoing(ctx, &c.out, &c.send, dest, &p.host.options.codecs, p.contentType, v); err != nil {
		return nil, notSentError(dest.to, err)
	}
	return dest, nil
}

// buildOutgoing encodes v and applies the send options to out. defaultType is the
// content type if the options set none.
func buildOutgoing[T any](ctx context.Context, out *frame.Outgoing, s *send, dest *boundDestination, cs *codecs, defaultType string, v *T) error {
	requested := s.contentType
	if requested == "" {
		requested = defaultType
	}
	var payload []byte
	var headers core.Headers
	var encodedAs string // the content type used for encoding, even if no header is sent
	headerValue := requested
	switch raw := any(v).(type) { // switching on the pointer avoids an allocation
	case *[]byte:
		payload = *raw
	case *core.Message:
		payload, headers = raw.Payload, raw.Headers
		if _, has := lookupHeader(headers, headerContentType); has && s.contentType == "" {
			headerValue = ""
		}
	default:
		var err error
		if payload, headers, headerValue, err = encode(ctx, cs, dest.to.Name, *v, requested); err != nil {
			return err
		}
		encodedAs = cmp.Or(headerValue, typeJSON)
		if requested == "" && dest.caps.Headers == core.HeadersNone {
			headerValue = ""
		}
	}
	if len(s.headers) > 0 || headerValue != "" {
		headers = withHeaders(headers, s.headers, headerValue)
	}
	if s.key != "" {
		headers = append(slices.Clip(headers.Without(headerPartitionKey)), core.Header{Name: headerPartitionKey, Value: []byte(s.key)})
	}
	// Remove the schema header, which may have been copied from a delivery with another payload.
	m := core.Message{Name: dest.to.Name, Payload: payload, Headers: headers.Without(core.SchemaHeader)}
	if _, framed := cs.find(encodedAs).(schemacodec.Codec); framed {
		m.Headers = m.Headers.Without(schemacodec.IDHeader)
	}
	if s.event != nil {
		var err error
		if m, err = dest.newEvent(s.event, m, encodedAs); err != nil {
			return err
		}
	}
	if s.scheduleName != "" && dest.caps.Headers != core.HeadersNone {
		ensureID(&m, "")
	}
	*out = frame.Outgoing{Message: m, Purpose: purposeApplication, DedupID: s.dedupID, Options: s.options}
	return s.applySchedule(out)
}

func withHeaders(base, added core.Headers, contentType string) core.Headers {
	hs := make(core.Headers, 0, len(base)+len(added)+1)
	hs = append(append(hs, base...), added...)
	if contentType != "" {
		hs = setHeader(hs, headerContentType, contentType)
	}
	return hs
}

// cannotWaitKey marks the context of a handler whose source drops messages while it waits for a reconnect.
// Its publishes fail instead, so that the journal takes over.
type cannotWaitKey struct{}

// isDownTooLong reports whether such a handler must stop waiting for the destination.
func (dest *boundDestination) isDownTooLong() bool {
	wait := dest.endpoint.window.WaitFor(dest.to.Name, false)
	return wait.Down && time.Since(wait.Since) >= fate.OverflowPatience
}

// submit reserves capacity and passes the message to the publish window. If it returns false and
// a nil error, the window refused the message and op.err is the reason.
func (p *publisher) submit(ctx context.Context, dest *boundDestination, out *frame.Outgoing, op *publishOp, expired <-chan time.Time) (sent bool, err error) {
	if err := ctx.Err(); err != nil {
		return false, notSentError(dest.to, err)
	}
	if ctx.Value(cannotWaitKey{}) != nil && dest.isDownTooLong() {
		return false, notSentError(dest.to, ErrEndpointDown)
	}
	caps, err := dest.validateAndGetCaps(ctx, out, op.timeout)
	if err != nil {
		return false, notSentError(dest.to, err)
	}
	size := int64(frame.Weight(&out.Message))
	if !p.capacity.tryAcquire(size) && !p.capacity.acquire(ctx, size, expired) {
		if err := ctx.Err(); err != nil {
			return false, notSentError(dest.to, err)
		}
		return false, notSentError(dest.to, &timeoutError{op.timeout})
	}
	op.publisher, op.dest, op.size = p, dest, size
	if p.ordered != nil {
		p.ordered.push(op)
	}
	// op.entry is still zero. A composite literal would be built on the stack and then copied whole.
	op.entry.Out = *out
	op.entry.Caps, op.entry.Receiver = caps, op
	return dest.endpoint.window.Send(&op.entry), nil
}

// publishSync publishes out and waits for its receipt. reusable reports whether op can
// return to the pool.
func (p *publisher) publishSync(ctx context.Context, dest *boundDestination, out *frame.Outgoing, op *publishOp, limit time.Duration) (_ Receipt, err error, reusable bool) {
	var expired <-chan time.Time
	op.timeout = limit
	if limit > 0 {
		t := time.NewTimer(limit)
		defer t.Stop()
		expired = t.C
	}
	if _, err := p.submit(ctx, dest, out, op, expired); err != nil {
		return Receipt{}, err, true
	}
	return op.wait(ctx, expired)
}

func (p *publisher) publishAsync(ctx context.Context, dest *boundDestination, out *frame.Outgoing, limit time.Duration) (*Pending, error) {
	pending := new(Pending)
	op := &pending.op
	var expired <-chan time.Time
	var began time.Time
	op.timeout = limit
	if limit > 0 {
		began = time.Now()
		t := time.NewTimer(limit)
		defer t.Stop()
		expired = t.C
	}
	sent, err := p.submit(ctx, dest, out, op, expired)
	switch {
	case err != nil:
		return nil, err
	case !sent:
		op.mu.Lock()
		defer op.mu.Unlock()
		return nil, op.err
	case limit > 0:
		op.startTimer(limit - time.Since(began))
	}
	return pending, nil
}

// outgoing converts a message to the form that middleware sees.
func (dest *boundDestination) outgoing(out *frame.Outgoing) *Outgoing {
	return &Outgoing{
		To: dest.to, Message: out.Message, DedupID: out.DedupID, Delay: out.DeliverAfter, Options: out.Options,
		bound: dest, schedule: out.Schedule, firstDelay: out.DeliverAfter,
	}
}

// frame converts the middleware's message back to its wire form.
func (o *Outgoing) frame() frame.Outgoing {
	out := frame.Outgoing{
		Message: o.Message, Purpose: purposeApplication,
		DeliverAfter: o.Delay, DedupID: o.DedupID, Options: o.Options,
	}
	out.Message.Name = o.To.Name
	if s := o.schedule; s != nil {
		out.Schedule = &frame.Schedule{Name: s.Name, At: s.At.Add(o.Delay - o.firstDelay)}
	}
	return out
}

func (p *publisher) publishSyncChained(ctx context.Context, c *publishCall, dest *boundDestination) (Receipt, error) {
	m, limit := dest.outgoing(&c.out), c.timeout
	c.bytes, c.headers = nil, nil // m now owns these buffers
	p.free(c)
	end := &chainEnd{to: dest.to, repeatable: true}
	end.send = func(ctx context.Context, m *Outgoing) (Receipt, bool, error) {
		out := m.frame()
		receipt, err, _ := p.publishSync(ctx, dest, &out, &publishOp{wake: make(chan struct{}, 1)}, limit)
		var failed *PublishError
		return receipt, errors.As(err, &failed) && failed.MaybeSent, err
	}
	receipt, maybeSent, err := end.run(ctx, p.chain, m)
	if err != nil {
		return Receipt{}, dest.publishError(err, maybeSent)
	}
	return receipt, nil
}

func (p *publisher) publishAsyncChained(ctx context.Context, c *publishCall, dest *boundDestination) (*Pending, error) {
	m, limit := dest.outgoing(&c.out), c.timeout
	end := &chainEnd{to: dest.to}
	var submitted atomic.Pointer[Pending] // middleware may call next on another goroutine
	end.send = func(ctx context.Context, m *Outgoing) (_ Receipt, maybeSent bool, err error) {
		out := m.frame()
		pending, err := p.publishAsync(ctx, dest, &out, limit)
		if err != nil {
			return Receipt{}, false, err
		}
		submitted.Store(pending)
		return Receipt{}, false, nil
	}
	receipt, maybeSent, err := end.run(ctx, p.chain, m)
	if err != nil {
		return nil, dest.publishError(err, maybeSent)
	}
	pending := submitted.Load()
	if pending == nil { // middleware suppressed the message
		pending = new(Pending)
		pending.op.complete(receipt, nil)
	}
	return pending, nil
}

// publishError converts an error from the middleware chain to a *PublishError.
func (dest *boundDestination) publishError(err error, maybeSent bool) error {
	if e, ok := err.(*PublishError); ok { //nolint:errorlint // errors.As would drop the text that middleware wrapped around it
		return e
	}
	return &PublishError{To: dest.to, MaybeSent: maybeSent, Err: err}
}
