// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

const (
	// nullType is the message type given to a tombstone that has no type.
	nullType = "null"
	// otherType stands for all unknown types in metrics, as OpenTelemetry's conventions suggest.
	otherType = "_OTHER"
)

// Router holds the handlers of a subscription with several types of message. Create one with
// [HandleTypes], and add handlers with [On].
type Router struct {
	subscription *Subscription
	runner       *router // nil if the subscription already had a handler
}

// HandleTypes registers a subscription whose messages go to different handlers by their type:
//
//	orders := host.HandleTypes(sub, host.TypeHeader("event-type"), host.Workers(8), host.ByKey())
//	host.On(orders, "placed", reserve)
//	host.On(orders, "cancelled", release)
//
// One of [TypeHeader], [TypeField], [TypeFunc] and [CloudEvents] must say where the type is. All
// types share the rules, including workers, key order, middleware, retries and the inbox.
//
// A message whose type is missing or has no handler is undecodable, and by default dead-lettered;
// see [OnUndecodable] and [IgnoreUnknownTypes]. In other respects HandleTypes behaves like [Handle].
func HandleTypes(s *Subscription, rules ...Rule) *Router {
	r := &Router{subscription: s}
	if reg := register(s, "HandleTypes", caller(), rules); reg != nil {
		r.runner = &router{outcomeMapper: reg.outcomeMapper(s), routes: make(map[string]*typeRoute)}
		reg.runner, reg.decoded = r.runner, true
	}
	return r
}

// On registers the handler of one type, whose name must match exactly, except as [TypeHeader] says.
// f may be nil if the rules include [Forward]. On panics if [HandleTypes] did not create r, or Run
// has been called.
func On[T any](r *Router, name string, f Handler[T]) {
	if r == nil || r.subscription == nil {
		panic("longshore: On without a router; create one with HandleTypes")
	}
	r.subscription.endpoint.host.beginRegistration("On")
	if r.runner == nil {
		return
	}
	s, at := r.subscription, caller()
	report := func(c *problem, places ...location) {
		s.handler.report(s, Finding{Option: "On", Message: c.message, Fix: c.fix, Places: locationStrings(places...)})
	}
	if name == "" || !utf8.ValidString(name) {
		report(&problem{fmt.Sprintf("invalid type name %q", name), "use a non-empty UTF-8 string"}, at)
	}
	if first := r.runner.routes[name]; first != nil {
		report(&problem{fmt.Sprintf("type %q has two handlers", name), "keep one of them"}, first.location, at)
	}
	if c := joinProblems(checkEncodable[T](r.runner.codecs), checkDecodable[T](r.runner.codecs)); c != nil {
		report(c, at)
	}
	r.runner.routes[name] = &typeRoute{
		runner:  &runner[T]{outcomeMapper: r.runner.outcomeMapper, handler: f},
		content: content{typeName: name}, location: at, nilHandler: f == nil, supportsFormat: supportsFormat[T],
	}
}

// router is the handlerRunner of HandleTypes. It passes each delivery to the runner of its type.
type router struct {
	outcomeMapper
	routes map[string]*typeRoute
}

type typeRoute struct {
	runner         routeRunner
	content        content // shared by all messages of this type, except CloudEvents
	location       location
	nilHandler     bool
	supportsFormat func(format) bool
}

// routeRunner is a runner of any payload type.
type routeRunner interface {
	bind(s *servedSubscription)
	setChain(next Next)
	chainEnd(ctx context.Context, in Incoming) error
	handleContent(ctx context.Context, d *settlement.Delivery, c *content) settlement.HandlerResult
}

func (r *router) batch() *dispatch.Batch { return nil }

func (r *router) bind(s *servedSubscription) {
	r.outcomeMapper.bind(s)
	s.hasManyHandlers = len(r.routes) > 1
	for _, route := range r.routes {
		route.runner.bind(s)
	}
}

// prepare builds one chain for all types, so that they share the state of the middleware.
func (r *router) prepare() []Finding {
	next, found := r.newChain(r.chainEnd)
	report := func(option, message, fix string, at location) {
		found = append(found, Finding{Option: option, Message: message, Fix: fix, Places: locationStrings(at)})
	}
	if r.rules.typeOf == nil && !r.rules.cloudEvents {
		report("HandleTypes", "no rule says where the type is", "add TypeHeader, TypeField, TypeFunc or CloudEvents", r.subscription.handler.location)
	}
	if len(r.routes) == 0 {
		report("HandleTypes", "has no handler", "call On for each type", r.subscription.handler.location)
	}
	var formatChecks []func(format) bool
	for _, name := range slices.Sorted(maps.Keys(r.routes)) {
		route := r.routes[name]
		route.runner.setChain(next)
		formatChecks = append(formatChecks, route.supportsFormat)
		if route.nilHandler && r.rules.forward.IsZero() {
			report("On", fmt.Sprintf("type %q has no handler", name), "pass a function, or add the Forward rule", route.location)
		}
	}
	return append(found, r.checkContentType(formatChecks...)...)
}

func (r *router) chainEnd(ctx context.Context, in Incoming) error {
	e := envelopeOf(in)
	if e == nil || e.subscription != r.subscription || e.content == nil {
		return errWrongMessage
	}
	return r.routes[e.content.typeName].runner.chainEnd(ctx, in)
}

// handle implements dispatch.Handler.
func (r *router) handle(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
	if failedEarly(d) {
		return r.earlyFailure(ctx, d)
	}
	c, err := r.readEvent(d)
	if err == nil {
		d.Type, err = r.findType(ctx, &d.Message, c)
	}
	if err != nil {
		return r.typeFailed(ctx, d, err)
	}
	var route *typeRoute
	d.Type, route = r.findRoute(d.Type)
	switch {
	case route == nil && r.rules.ignoreUnknown:
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
	case route == nil:
		return r.undecodable(d, fmt.Errorf("no handler for type %.200q; add one, or ignore unknown types", d.Type))
	case c == nil:
		c = &route.content
	default:
		c.typeName = d.Type
	}
	return route.runner.handleContent(ctx, d, c)
}

func (r *router) findType(ctx context.Context, m *core.Message, c *content) (name string, err error) {
	if r.rules.typeOf != nil {
		name, err = r.rules.typeOf(ctx, m, c, r.rules.contentType)
	} else if c != nil {
		name = c.typeName
	}
	if name == "" && c.isNull(m) && !errors.Is(err, schemacodec.ErrUnavailable) {
		return nullType, r.checkNull()
	}
	return name, err
}

// findRoute returns the route for a message type. For a list of types, it uses the first that has a
// route. If none has, it returns a nil route and the first type, which is the most specific.
func (r *router) findRoute(text string) (name string, route *typeRoute) {
	if route := r.routes[text]; route != nil || !r.rules.listsTypes {
		return text, route
	}
	for _, listed := range listedTypes(cloudevent.Unquote(text)) {
		for _, spelling := range spellings(listed) {
			if route := r.routes[spelling]; route != nil {
				return spelling, route
			}
		}
		name = cmp.Or(name, listed)
	}
	return cmp.Or(name, text), nil
}

// typeFailed returns the outcome for a message whose type could not be determined. The error of a
// TypeFunc may select an explicit outcome.
func (r *router) typeFailed(ctx context.Context, d *settlement.Delivery, err error) settlement.HandlerResult {
	if explicit, panicked := outcomeIn(err); explicit == nil && panicked == nil {
		return r.decodeFailed(ctx, d, err)
	}
	return r.classify(ctx, d, err)
}

// metricType returns the type label for metrics. Unknown types share one label, so that messages
// cannot create unlimited time series. r may be nil.
func (r *router) metricType(name string) string {
	switch {
	case r == nil:
		return ""
	case r.routes[name] == nil:
		return otherType
	default:
		return name
	}
}
