// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	"github.com/longshore-go/longshore/core"
)

// Publisher publishes values of type T to one destination, or to others on
// its endpoint with [WithName]. It is safe for concurrent use while the host is
// running. Create one with [To]; methods panic on a nil or zero Publisher.
type Publisher[T any] struct{ p *publisher }

// untyped returns the untyped publisher, and panics if To did not create p.
func (p *Publisher[T]) untyped() *publisher {
	if p == nil || p.p == nil {
		panic("longshore: uninitialized Publisher; create it with To")
	}
	return p.p
}

// Target supplies a destination to the [Publishes] rule. [*Publisher] implements
// it.
type Target interface {
	Destination() core.Destination
}

// To returns a publisher for d. Call it before Run, so that startup can validate
// the destination. It panics if h is nil or Run has been called.
func To[T any](h *Host, d core.Destination, opts ...PublisherOption) *Publisher[T] {
	if h == nil {
		panic("longshore: To without a host; create one with New")
	}
	h.beginRegistration("To")
	at := caller()
	if c := checkEncodable[T](&h.options.codecs); c != nil {
		h.addFinding(Finding{Endpoint: d.Endpoint, Option: "To", Message: c.message, Fix: c.fix, Places: locationStrings(at)})
	}
	return &Publisher[T]{newPublisher(h, d, at, opts)}
}

// Destination returns the publisher's destination.
func (p *Publisher[T]) Destination() core.Destination { return p.untyped().to }

// Publish encodes v, publishes it and waits for confirmation. What a confirmation
// guarantees depends on the transport. Publish blocks while the [InFlight] limit or
// the endpoint's publish window is full. If the endpoint is down, it fails
// immediately with [ErrEndpointDown]. A handler that returns that error, or one from a failing
// destination, is snoozed instead of retried. All of its work then runs again, which
// [Publisher.PublishWith] avoids. Errors have type [*PublishError].
//
// A transport that has lost its broker may wait for the reconnect. With a journal, a handler whose source
// drops messages when it is full, as MQTT and ZeroMQ can, does not wait: once the connection has been down
// for a second, Publish with the handler's context fails at once with ErrEndpointDown. A call that was already
// waiting fails with a transient [core.Fault], and its message may still be sent.
// After the reconnect, the host tries to run the messages of those handlers before new ones. Only [KeepOrder]
// guarantees their order.
//
// If v is a []byte or core.Message, do not modify its bytes until Publish returns.
func (p *Publisher[T]) Publish(ctx context.Context, v T, opts ...SendOption) (Receipt, error) {
	c := p.untyped().newCall()
	dest, err := preparePublish(ctx, p.p, c, &v, opts)
	if err != nil {
		p.p.free(c)
		return Receipt{}, err
	}
	if dest.inProcess && isRaw[T]() {
		c.copyBytes()
	}
	if p.p.chain != nil {
		return p.p.publishSyncChained(ctx, c, dest)
	}
	receipt, err, reusable := p.p.publishSync(ctx, dest, &c.out, &c.op, c.timeout)
	if reusable {
		if err != nil { // a crashed in-process transport may still read these buffers
			c.bytes, c.headers = nil, nil
		}
		p.p.free(c)
	}
	return receipt, err
}

// PublishAsync is like [Publisher.Publish] but does not wait for confirmation,
// which arrives through the returned [Pending]. Messages are sent in call order.
// ctx applies only to the wait for capacity.
//
// On error the Pending is nil, and nothing was sent unless the error has MaybeSent
// set, as when middleware fails after calling next. If middleware suppresses the
// message, the Pending is already complete with the middleware's result.
//
// A []byte or core.Message is not copied. Do not modify its bytes before the
// receipt arrives, or after an error with MaybeSent set. To publish a received
// message from a handler, clone it or wait for the receipt before returning.
func (p *Publisher[T]) PublishAsync(ctx context.Context, v T, opts ...SendOption) (*Pending, error) {
	c := p.untyped().newCall()
	defer p.p.free(c)
	dest, err := preparePublish(ctx, p.p, c, &v, opts)
	if err != nil {
		return nil, err
	}
	if p.p.chain == nil {
		return p.p.publishAsync(ctx, dest, &c.out, c.timeout)
	}
	return p.p.publishAsyncChained(ctx, c, dest)
}
