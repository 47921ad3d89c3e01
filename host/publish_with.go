// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// The limits of one delivery's publish buffer. They equal the default publish window,
// because the whole buffer is submitted at once. The byte limit can be exceeded by at
// most one message.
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
			if c := checkHasName(d); c != nil {
				return c
			}
			if !slices.Contains(s.publishes, d) {
				s.publishes = append(s.publishes, d)
			}
		}
		return nil
	}}
}

// destinationOf returns t's destination. ok is false if t panics, as a nil Target does.
func destinationOf(t Target) (d core.Destination, ok bool) {
	panicked := guard.Call(func() { d = t.Destination() })
	return d, panicked == nil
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
// restarts or reconnects, its messages wait, and that costs m no attempt. They also wait
// for a slow link, and for a destination that is missing, full or not answering. If [WithName]
// chose the destination, a refusal costs an attempt, unless a queue or quota is full. Without a
// journal, that and a timeout cost one too.
//
// Messages with [WithScheduleName] are stored first. Without the [Inbox] rule, they stay scheduled
// if another publish fails, and a retry of m schedules them again. If several messages of a batch
// use one name, the last of the batch as it was delivered wins.
//
// PublishWith returns a [*PublishError] and buffers nothing if v cannot be encoded,
// the destination would reject it or is not declared, m is not being handled, or
// the endpoint is permanently lost. The handler decides how to respond. [WithTimeout]
// is also an error; [WithPublishLimit] applies instead.
//
// If v is a []byte or core.Message, do not modify its bytes until m is settled.
// Bytes taken from m stay valid for that long.
func (p *Publisher[T]) PublishWith(m Incoming, v T, opts ...SendOption) error {
	c := p.untyped().newCall()
	defer p.p.free(c)
	e := envelopeOf(m)
	ctx := e.handlerContext()
	dest, err := preparePublish(ctx, p.p, c, &v, opts)
	if err != nil {
		return err
	}
	if c.timeout != p.p.timeout {
		return notSentError(dest.to, errors.New("WithTimeout is not supported by PublishWith; remove it, and see WithPublishLimit"))
	}
	buf, err := bufferOf(e, p.p.to)
	if err != nil {
		return notSentError(dest.to, err)
	}
	if p.p.chain == nil {
		if err := buf.add(ctx, dest, &c.out); err != nil {
			return notSentError(dest.to, err)
		}
		return nil
	}
	end := &chainEnd{to: dest.to, repeatable: true}
	end.send = func(ctx context.Context, m *Outgoing) (_ Receipt, maybeSent bool, err error) {
		out := m.frame()
		if err := buf.add(ctx, dest, &out); err != nil {
			return Receipt{}, false, notSentError(dest.to, err)
		}
		return Receipt{}, false, nil
	}
	if _, _, err := end.run(ctx, p.p.chain, dest.outgoing(&c.out)); err != nil {
		return dest.publishError(err, false)
	}
	return nil
}

// publishBuffer holds the messages that PublishWith buffered for one delivery.
type publishBuffer struct {
	mu        sync.Mutex
	publishes []settlement.Publish
	bytes     int64
	closed    bool // the handler has returned
}

var errBufferFull = newFault(core.FaultExhausted, "one delivery can buffer at most %d messages and %d bytes; send the rest with Publish", maxBuffered, int64(maxBufferedBytes))

var errNotHandled = errors.New("the message is not being handled; pass the handler's own message, before the handler returns")

// handlerContext returns the context of the message's handler. e may be nil.
func (e *envelope) handlerContext() context.Context {
	if e == nil || e.ctx == nil { // middleware can publish before the handler has run
		return context.Background()
	}
	return e.ctx
}

// isHandled reports whether e belongs to a running handler and is not a clone. e may be nil.
func (e *envelope) isHandled() bool { return e != nil && e.delivery != nil && !e.cloned }

// bufferOf returns the publish buffer of e, which may be nil.
func bufferOf(e *envelope, to core.Destination) (*publishBuffer, error) {
	if !e.isHandled() {
		return nil, errNotHandled
	}
	if !e.subscription.handler.rules.declaresPublish(e.subscription.endpoint.name, to) {
		return nil, fmt.Errorf("the subscription does not declare this destination; add the Publishes rule with this publisher to %s", e.subscription.name)
	}
	for {
		if buf := e.buffer.Load(); buf != nil {
			return buf, nil
		}
		e.buffer.CompareAndSwap(nil, new(publishBuffer))
	}
}

// declaresPublish reports whether the Publishes rule lists d. endpoint is the default
// for entries without one.
func (s *ruleSet) declaresPublish(endpoint string, d core.Destination) bool {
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

// add validates a message and buffers it.
func (b *publishBuffer) add(ctx context.Context, dest *boundDestination, out *frame.Outgoing) error {
	fitted := *out // validate a copy, because a CloudEvent must stay in binary mode until fillAck has numbered its ID
	caps, err := dest.validateAndGetCaps(ctx, &fitted, 0)
	if err != nil {
		return err
	}
	if f := out.Check(); f != nil {
		return f
	}
	if dest.endpoint.window.Unavailable() != nil {
		return ErrEndpointDown
	}
	size := int64(frame.Weight(&out.Message))
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.closed:
		return errNotHandled
	case len(b.publishes) >= maxBuffered || b.bytes >= maxBufferedBytes:
		return errBufferFull
	}
	b.bytes += size
	b.publishes = append(b.publishes, settlement.Publish{
		To: dest.to, Caps: caps, Message: out.Message, Purpose: out.Purpose, Options: out.Options, DedupID: out.DedupID, DeliverAfter: out.DeliverAfter,
		Schedule: out.Schedule, Fixed: !dest.capsAssumed,
	})
	return nil
}

func (e *envelope) bufferedCount() int {
	buf := e.buffer.Load()
	if buf == nil {
		return 0
	}
	buf.mu.Lock()
	defer buf.mu.Unlock()
	return len(buf.publishes)
}

// truncateBuffer discards all buffered messages after the first n. It prevents
// duplicates when middleware calls a failed handler again.
func (e *envelope) truncateBuffer(n int) {
	buf := e.buffer.Load()
	if buf == nil {
		return
	}
	buf.mu.Lock()
	defer buf.mu.Unlock()
	for i := n; i < len(buf.publishes); i++ {
		buf.bytes -= int64(frame.Weight(&buf.publishes[i].Message))
	}
	clear(buf.publishes[n:])
	buf.publishes = buf.publishes[:n]
}

// closeBuffer returns the buffered messages and makes further PublishWith calls fail.
func (e *envelope) closeBuffer() []settlement.Publish {
	buf := e.buffer.Load()
	if buf == nil {
		return nil
	}
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.closed = true
	return buf.publishes
}
