// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
)

// The headers of requests and replies.
const (
	headerReplyTo       = "reply-to"
	headerCorrelationID = "correlation-id"
)

// HandleReply registers a handler whose result is published as a reply before the
// request is acked. If f returns an error, no reply is sent and the error has the
// same meaning as for a [Handler].
//
// The reply goes to the destination in the request's reply-to header, on the
// subscription's endpoint or the one set by [ReplyOn]. Without that header it goes
// to [ReplyTo]. With neither, the reply is discarded and the request is acked.
//
// The reply is encoded with the default codec for Out unless [DefaultContentType]
// is set. It carries the request's correlation-id, traceparent and tracestate
// headers. Return a [core.Message] to add headers.
//
// If the reply cannot be encoded, routed or confirmed, the request
// is retried (L-REPLY) and f runs again.
//
// In other respects HandleReply behaves like [Handle].
func HandleReply[In, Out any](s *Subscription, f func(ctx context.Context, m *Message[In]) (Out, error), rules ...Rule) {
	h := register(s, "HandleReply", caller(), rules)
	if h == nil {
		return
	}
	if f == nil {
		h.report(s, Finding{Option: "HandleReply", Message: "has no handler", Fix: "pass a function", Places: places(h.place)})
	}
	checkPayloadType[In](h, s, checkDecodable[In])
	checkPayloadType[Out](h, s)
	h.decoded = !isRaw[In]()
	r := &runner[In]{outcomeMapper: h.outcomeMapper(s), also: []func(format) bool{assumable[Out]}}
	r.replies = &replying{write: write[Out], typ: reflect.TypeFor[Out]().String()}
	r.handler = func(ctx context.Context, m *Message[In]) error {
		m.e.reply, m.e.replies = nil, false // of a previous call, by middleware that tries again
		out, err := f(ctx, m)
		if err == nil {
			m.e.reply, m.e.replies = out, true
		}
		return err
	}
	h.runs = r
}

// ReplyTo sets where [HandleReply] sends replies to requests without a reply-to
// header. If d has no endpoint, the subscription's is used.
func ReplyTo(d core.Destination) Rule {
	return Rule{"ReplyTo", caller(), func(s *ruleSet) *problem {
		s.replyTo = d
		return nameless(d)
	}}
}

// ReplyOn sets the endpoint on which [HandleReply] resolves reply-to headers. The
// default is the subscription's endpoint. Use it on a subscription that receives
// retry copies of requests from another endpoint, because the requester is still
// waiting there.
func ReplyOn(e *Endpoint) Rule {
	return Rule{"ReplyOn", caller(), func(s *ruleSet) *problem {
		if s.replyOn = e; e == nil {
			return &problem{"names no endpoint", "pass the endpoint that the requests arrive on"}
		}
		return nil
	}}
}

// replying publishes the replies of one subscription.
type replying struct {
	write  func(cs *codecs, v any, contentType string) (core.Message, error)
	typ    string // of the replies
	routes *routes
}

// write writes a reply, whose type is T.
func write[T any](cs *codecs, v any, contentType string) (core.Message, error) {
	reply, _ := v.(T) // a nil of an interface type is its zero value
	if isRaw[T]() {
		contentType = ""
	}
	payload, headers, written, err := encode(cs, reply, contentType)
	if err != nil {
		return core.Message{}, err
	}
	m := core.Message{Payload: payload, Headers: headers}
	if written != "" {
		m.Headers = withHeaders(headers, nil, written)
	}
	return m, nil
}

// destination is where the reply to a message goes; zero = nowhere.
func (r *replying) destination(c *outcomeMapper, e *envelope) (to core.Destination, named bool) {
	if name, ok := lookup(e.headers(), headerReplyTo); ok && name != "" {
		on := c.from.endpoint
		if c.rules.replyOn != nil {
			on = c.rules.replyOn
		}
		return core.Destination{Endpoint: on.name, Name: name}, true
	}
	to = c.rules.replyTo
	if to.Name != "" && to.Endpoint == "" {
		to.Endpoint = c.from.endpoint.name
	}
	return to, false
}

// publish returns the publish of a reply; ok is false if it goes nowhere. Its
// error is a *settlement.PublishError.
func (r *replying) publish(c *outcomeMapper, e *envelope) (p settlement.Publish, ok bool, err error) {
	to, named := r.destination(c, e)
	if to.IsZero() {
		c.log().Debug("reply discarded: the message has no reply-to header and ReplyTo is not set",
			"endpoint", c.from.endpoint.name, "subscription", c.from.name, "attempt", e.delivery.Number)
		return p, false, nil
	}
	fail := func(code core.FaultCode, err error) (settlement.Publish, bool, error) {
		return p, false, &settlement.PublishError{
			To: to, Purpose: purposeReply, Type: r.typ, Fault: &core.Fault{Code: code, Message: err.Error()},
		}
	}
	m, err := r.written(c, e.reply)
	if err != nil {
		return fail(core.FaultInvalid, err)
	}
	route := c.serving.declared.Reply
	if named {
		if route, err = r.routes.to(to); err != nil {
			return fail(core.FaultNotFound, err)
		}
	}
	if id, ok := last(e.headers(), headerCorrelationID); ok {
		if _, own := last(m.Headers, headerCorrelationID); !own {
			m.Headers = append(m.Headers[:len(m.Headers):len(m.Headers)], core.Header{Name: headerCorrelationID, Value: id})
		}
	}
	addTrace(&m, route.Caps, e.traceHeaders()...)
	m.Name = to.Name
	return settlement.Publish{
		To: to, Message: m, Purpose: purposeReply, Type: r.typ, WithCarry: to.Endpoint == c.from.endpoint.name,
	}, true, nil
}

// written writes a reply; what its codec throws is an error.
func (r *replying) written(c *outcomeMapper, v any) (m core.Message, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("encode reply: %w", newPanicError(v))
		}
	}()
	return r.write(c.codecs, v, c.rules.contentType)
}

// log returns the host's logger.
func (c *outcomeMapper) log() *slog.Logger { return c.from.endpoint.host.options.logger }
