// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/base/loglimit"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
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
// to [ReplyTo]. With neither, the reply is discarded with a warning, and the request is acked.
//
// The reply is encoded with the default codec for Out unless [DefaultContentType]
// is set. It carries the request's correlation-id, traceparent and tracestate
// headers. Return a [core.Message] to add headers.
//
// If the broker says that the reply-to address does not exist, the requester has left.
// The reply is then dropped and the request is acked. If the reply is forbidden or
// invalid, the request is dead-lettered at once; under [Inbox], a reply that the broker
// refuses is parked instead. After any other failure, and after every failure of a reply
// to a [ReplyTo] destination, the request is retried and f runs again. All of these are
// logged as L-REPLY.
//
// In other respects HandleReply behaves like [Handle].
func HandleReply[In, Out any](s *Subscription, f func(ctx context.Context, m *Message[In]) (Out, error), rules ...Rule) {
	reg := register(s, "HandleReply", caller(), rules)
	if reg == nil {
		return
	}
	if f == nil {
		reg.report(s, Finding{Option: "HandleReply", Message: "has no handler", Fix: "pass a function", Places: locationStrings(reg.location)})
	}
	checkPayloadType[In](reg, s, checkDecodable[In])
	checkPayloadType[Out](reg, s)
	reg.decoded = !isRaw[In]()
	r := &runner[In]{outcomeMapper: reg.outcomeMapper(s), formatChecks: []func(format) bool{supportsFormat[Out]}}
	r.replies = &replier{encoder: encodeReply[Out], typeName: reflect.TypeFor[Out]().String(), unaddressed: loglimit.Limiter{Interval: time.Minute}}
	r.handler = func(ctx context.Context, m *Message[In]) error {
		m.e.reply, m.e.hasReply = nil, false // middleware may call the handler again
		out, err := f(ctx, m)
		if err == nil {
			m.e.reply, m.e.hasReply = out, true
		}
		return err
	}
	reg.runner = r
}

// ReplyTo sets where [HandleReply] sends replies to requests without a reply-to
// header. If d has no endpoint, the subscription's is used.
func ReplyTo(d core.Destination) Rule {
	return Rule{"ReplyTo", caller(), func(s *ruleSet) *problem {
		s.replyTo = d
		return checkHasName(d)
	}}
}

// ReplyOn sets the endpoint on which [HandleReply] resolves reply-to headers. The
// default is the subscription's endpoint. Use it on a subscription that receives
// retry copies of requests from another endpoint, because the requester is still
// waiting there.
func ReplyOn(e *Endpoint) Rule {
	return Rule{"ReplyOn", caller(), func(s *ruleSet) *problem {
		s.replyOn = e
		if e == nil {
			return &problem{"names no endpoint", "pass the endpoint that the requests arrive on"}
		}
		return nil
	}}
}

// replier builds the replies of one subscription.
type replier struct {
	encoder  func(cs *codecs, topic string, v any, contentType string) (core.Message, error)
	typeName string // the reply's Go type, for errors
	routes   *routeResolver
	// unaddressed limits the warnings about requests that have no reply address.
	unaddressed loglimit.Limiter
}

func encodeReply[T any](cs *codecs, topic string, v any, contentType string) (core.Message, error) {
	reply, _ := v.(T) // a nil interface gives the zero T
	if isRaw[T]() {
		contentType = ""
	}
	payload, headers, headerValue, err := encode(context.Background(), cs, topic, reply, contentType) // needs no deadline, because a schema registry has its own timeout
	if err != nil {
		return core.Message{}, err
	}
	headers = headers.Without(core.SchemaHeader) // the handler may have copied this header from the request
	m := core.Message{Payload: payload, Headers: headers}
	if headerValue != "" {
		m.Headers = withHeaders(headers, nil, headerValue)
	}
	return m, nil
}

// destination returns where to send the reply, or zero to discard it. The second result reports
// whether the destination comes from the reply-to header.
func (r *replier) destination(om *outcomeMapper, e *envelope) (to core.Destination, named bool) {
	if name, ok := lookupHeader(e.headers(), headerReplyTo); ok && name != "" {
		on := om.subscription.endpoint
		if om.rules.replyOn != nil {
			on = om.rules.replyOn
		}
		return core.Destination{Endpoint: on.name, Name: name}, true
	}
	to = om.rules.replyTo
	if to.Name != "" && to.Endpoint == "" {
		to.Endpoint = om.subscription.endpoint.name
	}
	return to, false
}

// publish builds the publish for a reply. ok is false if the reply has no destination.
// The error is a *settlement.PublishError, unless a schema registry is unavailable.
func (r *replier) publish(om *outcomeMapper, e *envelope) (p settlement.Publish, ok bool, err error) {
	to, named := r.destination(om, e)
	if to.IsZero() {
		r.logUnaddressed(om)
		return p, false, nil
	}
	failure := func(err error) *settlement.PublishError {
		return &settlement.PublishError{
			To: to, Purpose: purposeReply, Type: r.typeName, Fault: &core.Fault{Code: core.FaultInvalid, Message: err.Error()},
		}
	}
	m, err := r.encode(om, to.Name, e.reply)
	if errors.Is(err, schemacodec.ErrUnavailable) {
		return p, false, err
	}
	if err != nil {
		return p, false, failure(err)
	}
	caps := &om.served.declared.Reply.Caps
	if named {
		route, err := r.routes.resolve(to)
		if err != nil {
			invalid := failure(err)
			invalid.Rejected = true
			return p, false, invalid
		}
		caps = new(route.Caps)
	}
	if id, ok := lastHeader(e.headers(), headerCorrelationID); ok {
		if _, own := lastHeader(m.Headers, headerCorrelationID); !own {
			m.Headers = append(m.Headers[:len(m.Headers):len(m.Headers)], core.Header{Name: headerCorrelationID, Value: id})
		}
	}
	addTrace(&m, *caps, e.traceHeaders()...)
	m.Name = to.Name
	return settlement.Publish{
		To: to, Caps: caps, Message: m, Purpose: purposeReply, Type: r.typeName, WithCarry: to.Endpoint == om.subscription.endpoint.name,
	}, true, nil
}

func (r *replier) logUnaddressed(om *outcomeMapper) {
	if n := r.unaddressed.Allow(); n > 0 {
		lograte.Log(om.log(), slog.LevelWarn, fate.LogReply, "reply discarded: only a request with a reply-to header is answered",
			"endpoint", om.subscription.endpoint.name, "subscription", om.subscription.name, "since", uint64(n),
			"fix", "make the requester set that header")
	}
}

// isReplyTo implements publish.Options.IsReplyTo. Deciding by name also works for stored replies, which
// do not record where their address came from.
func (a *attachedEndpoint) isReplyTo(name string) bool {
	return slices.ContainsFunc(a.usage.request.GetDestinations(), func(t *transportpb.Target) bool {
		return t.GetPurpose() == transportpb.Purpose_PURPOSE_REPLY && t.GetName() == name
	})
}

// encode encodes a reply, and turns a codec panic into an error.
func (r *replier) encode(om *outcomeMapper, topic string, v any) (m core.Message, err error) {
	if p := guard.Call(func() { m, err = r.encoder(om.codecs, topic, v, om.rules.contentType) }); p != nil {
		return core.Message{}, fmt.Errorf("encode reply: %w", (*PanicError)(p))
	}
	return m, err
}

func (om *outcomeMapper) log() *slog.Logger { return om.subscription.endpoint.host.options.logger }
