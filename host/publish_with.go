// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// The bounds of what one delivery holds back: an endpoint's publish window,
// since all of it is handed over at once. Bytes are exceeded by one message at
// most.
const (
	maxBuffered      = 1024
	maxBufferedBytes = 8 << 20
)

// Publishes declares the destinations that the handler uses with
// [Publisher.PublishWith]. [Host.Explain] lists them and shows which messages a
// crash could duplicate.
func Publishes(targets ...Target) Rule {
	return Rule{"Publishes", caller(), func(s *ruleSet) *problem {
		s.publishes = nil
		if len(targets) == 0 {
			return &problem{"names no destination", "pass publishers, or omit the rule"}
		}
		for i, t := range targets {
			d, ok := destinationOf(t)
			if !ok {
				return &problem{fmt.Sprintf("argument %d is not a publisher", i+1), "pass publishers created with To"}
			}
			if c := nameless(d); c != nil {
				return c
			}
			if !slices.Contains(s.publishes, d) {
				s.publishes = append(s.publishes, d)
			}
		}
		return nil
	}}
}

// destinationOf asks a target; ok is false for one that cannot say it, as a nil.
func destinationOf(t Target) (d core.Destination, ok bool) {
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	return t.Destination(), true
}

// PublishWith encodes v and buffers it until the handler, or batch handler, returns
// nil for m. Any other outcome discards it. The subscription must list this
// publisher in [Publishes]. One delivery can buffer at most 1024 messages and 8
// MiB.
//
// When the handler succeeds, the host validates the buffered messages again, along
// with those for [Forward] and [HandleReply], which come last. If any cannot be
// sent, none is. Otherwise they are submitted in order before the next delivery
// starts, and m is acked once all are confirmed. This is not a transaction: if one
// is not confirmed, m is retried and the others remain published. While an endpoint
// restarts or reconnects, its messages wait, and that costs m no attempt.
//
// PublishWith returns a [*PublishError] and buffers nothing if v cannot be encoded,
// the destination would reject it or is not declared, m is not being handled, or
// the endpoint is permanently lost. The handler decides how to respond. [WithTimeout]
// is also an error; [WithPublishLimit] applies instead.
//
// If v is a []byte or core.Message, do not modify its bytes until m is settled.
// Bytes taken from m stay valid for that long.
func (p *Publisher[T]) PublishWith(m Incoming, v T, opts ...SendOption) error {
	c := p.made().newCall()
	defer p.p.free(c)
	o, err := prepare(p.p, c, &v, opts)
	if err != nil {
		return err
	}
	if c.limit != p.p.limit {
		return refuse(o.to, errors.New("WithTimeout is not supported by PublishWith; remove it, and see WithPublishLimit"))
	}
	h, ctx, err := bufferOf(m, p.p.to)
	if err != nil {
		return refuse(o.to, err)
	}
	if p.p.first == nil {
		if err := h.hold(ctx, o, &c.out); err != nil {
			return refuse(o.to, err)
		}
		return nil
	}
	w := &chainEnd{to: o.to, many: true}
	w.send = func(ctx context.Context, m *Outgoing) (_ Receipt, maybe bool, err error) {
		out := m.frame()
		if err := h.hold(ctx, o, &out); err != nil {
			return Receipt{}, false, refuse(o.to, err)
		}
		return Receipt{}, false, nil
	}
	if _, _, err := w.through(ctx, p.p.first, o.outgoing(&c.out)); err != nil {
		return o.failed(err, false)
	}
	return nil
}

// publishBuffer holds the messages that PublishWith buffered for one delivery.
type publishBuffer struct {
	mu        sync.Mutex
	publishes []settlement.Publish
	bytes     int64
	over      bool // the handler has returned
}

// errNotHandled says that there is nothing to hold a message back with.
var errNotHandled = errors.New("the message passed to PublishWith is not being handled; pass the handler's own message, before the handler returns")

// bufferOf returns m's publish buffer and the handler's context.
func bufferOf(m Incoming, to core.Destination) (*publishBuffer, context.Context, error) {
	e := envelopeOf(m)
	if e == nil || e.delivery == nil || e.cloned {
		return nil, nil, errNotHandled
	}
	if !e.from.handled.rules.allows(e.from.endpoint.name, to) {
		return nil, nil, fmt.Errorf("the subscription does not declare this destination; add the Publishes rule with this publisher to %s", e.from.name)
	}
	ctx := e.ctx
	if ctx == nil { // middleware, before the handler
		ctx = context.Background()
	}
	for {
		if h := e.held.Load(); h != nil {
			return h, ctx, nil
		}
		e.held.CompareAndSwap(nil, new(publishBuffer))
	}
}

// allows reports whether the rule Publishes names d, for a subscription of an
// endpoint.
func (s *ruleSet) allows(endpoint string, d core.Destination) bool {
	for _, t := range s.publishes {
		if t.Endpoint == "" {
			t.Endpoint = endpoint
		}
		if t == d {
			return true
		}
	}
	return false
}

// hold checks a message and holds it back.
func (h *publishBuffer) hold(ctx context.Context, o *boundDestination, out *frame.Outgoing) error {
	caps, err := o.admit(ctx, out, 0)
	if err != nil {
		return err
	}
	if f := out.Check(); f != nil {
		return f
	}
	if o.on.outbox.Unavailable() != nil {
		return ErrEndpointDown
	}
	size := int64(frame.Weight(&out.Message))
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.over:
		return errNotHandled
	case len(h.publishes) >= maxBuffered || h.bytes >= maxBufferedBytes:
		return refused(core.FaultExhausted, "one delivery can buffer at most %d messages and %d bytes; send the rest with Publish", maxBuffered, int64(maxBufferedBytes))
	}
	h.bytes += size
	h.publishes = append(h.publishes, settlement.Publish{
		To: o.to, Caps: caps, Message: out.Message, Purpose: out.Purpose, Options: out.Options, DedupID: out.DedupID, DeliverAfter: out.DeliverAfter,
	})
	return nil
}

// holds is how much m holds back.
func (e *envelope) holds() int {
	h := e.held.Load()
	if h == nil {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.publishes)
}

// forget drops all that m holds back but the first n: a handler that middleware
// calls again holds it back again.
func (e *envelope) forget(n int) {
	h := e.held.Load()
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := n; i < len(h.publishes); i++ {
		h.bytes -= int64(frame.Weight(&h.publishes[i].Message))
	}
	clear(h.publishes[n:])
	h.publishes = h.publishes[:n]
}

// release returns what m holds back, which is the end of it.
func (e *envelope) release() []settlement.Publish {
	h := e.held.Load()
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.over = true
	return h.publishes
}
