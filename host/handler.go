// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"sync"
)

// Handler processes one delivery. Returning nil acks the message. Returning an
// error retries it under the subscription's policy. For other outcomes, return
// [Retry], [RetryAfter], [Snooze], [Drop], [DeadLetter] or [Leave], which may be
// wrapped. A subscription runs one handler call at a time unless [Workers] is set.
//
// ctx is cancelled when [Timeout] expires, shortly before shutdown reaches its
// drain limit, and on [Host.Abort]. Once shutdown has cancelled ctx, any error
// leaves the delivery unsettled.
//
// T determines how the payload is decoded:
//   - []byte and [core.Message] are not decoded. They share the delivery's memory
//     and must not be modified.
//   - Protobuf messages are decoded as protobuf, or as JSON if the content-type
//     header says so.
//   - All other types are decoded as JSON.
//
// Use [WithCodec] for other content types.
type Handler[T any] func(ctx context.Context, m *Message[T]) error

// Handle registers a subscription's handler and rules. Call exactly one of Handle,
// [HandleReply] and [HandleBatch] for each subscription. f may be nil if the rules
// include [Forward]. Handle panics if s is nil or Run has been called.
func Handle[T any](s *Subscription, f Handler[T], rules ...Rule) {
	h := register(s, "Handle", caller(), rules)
	if h == nil {
		return
	}
	h.idle = f == nil
	checkPayloadType[T](h, s, checkDecodable[T])
	h.decoded = !isRaw[T]()
	h.runs = &runner[T]{outcomeMapper: h.outcomeMapper(s), handler: f}
}

// registration is a handler with its rules.
type registration struct {
	place   place
	as      string // Handle, HandleReply or HandleBatch
	own     []Rule // as they were given
	rules   ruleSet
	idle    bool // there is no function: the rule Forward has to be there
	decoded bool
	most    int // messages of a batch; 0 = it handles them one by one
	runs    handlerRunner

	mu       sync.Mutex
	prepared bool
	found    []Finding // by the preparation
}

// outcomeMapper returns what runners of the subscription's have in common.
func (h *registration) outcomeMapper(s *Subscription) outcomeMapper {
	o := &s.endpoint.host.options
	return outcomeMapper{rules: &h.rules, from: s, codecs: &o.codecs, tracer: o.tracer}
}

// prepare prepares the handler once for all runs, and returns what is wrong.
func (h *registration) prepare() []Finding {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.prepared {
		h.prepared = true
		h.found = h.runs.prepare()
	}
	return slices.Clone(h.found)
}

// register takes a handler's registration and its rules. It returns nil if
// the subscription has a handler already.
func register(s *Subscription, as string, at place, rules []Rule) *registration {
	if s == nil || s.endpoint == nil {
		panic("longshore: " + as + " without a subscription; create one with Endpoint.Subscription")
	}
	s.endpoint.host.registering(as)
	if s.handled != nil {
		s.endpoint.host.report(Finding{
			Endpoint: s.endpoint.name, Subscription: s.name, Option: as,
			Message: "has two handlers", Fix: "keep one of them", Places: places(s.handled.place, at),
		})
		return nil
	}
	set, found := resolve(rules, nil)
	h := &registration{place: at, as: as, own: rules, rules: set}
	h.report(s, append(found, h.misplaced()...)...)
	s.handled = h
	return h
}

// declare merges defaults into the handler's rules and validates the result.
func (h *registration) declare(s *Subscription, defaults ...[]Rule) []Finding {
	h.mu.Lock()
	defer h.mu.Unlock()
	var found []Finding
	add := func(f Finding) {
		f.Endpoint, f.Subscription = s.endpoint.name, s.name
		found = append(found, f)
	}
	h.rules, _ = resolve(h.own, func(r Rule) bool {
		c := h.misfit(r.name)
		if c != nil && (r.name == "Middleware" || r.name == "Inbox") { // somebody may rely on it
			add(Finding{
				Option: r.name, Message: "the default is not used: it " + c.message, Fix: c.fix + ", or add NoDefaults",
				Places: places(r.place, h.place), Warning: r.name != "Inbox",
			})
		}
		return c == nil
	}, defaults...)
	h.prepared = false
	if _, forwards := h.rules.given["Forward"]; h.idle && !forwards {
		add(Finding{Option: h.as, Message: "has no handler", Fix: "pass a function, or add the Forward rule", Places: places(h.place)})
	}
	return found
}

// misplaced reports rules that do not apply to this kind of handler.
func (h *registration) misplaced() []Finding {
	var found []Finding
	for _, r := range h.own {
		if c := h.misfit(r.name); c != nil {
			found = append(found, Finding{Option: r.name, Message: c.message, Fix: c.fix, Places: places(r.place, h.place)})
		}
	}
	return found
}

// misfit returns a problem if the rule does not apply to this kind of handler.
func (h *registration) misfit(rule string) *problem {
	switch {
	case (rule == "ReplyTo" || rule == "ReplyOn") && h.as != "HandleReply":
		return &problem{"cannot be used with " + h.as + ", which does not reply", "use HandleReply, or omit the rule"}
	case rule == "Inbox" && h.as == "HandleBatch":
		return &problem{"gives each message its own transaction and cannot be used with HandleBatch", "use Handle"}
	case rule == "Middleware" && h.as == "HandleBatch":
		return &problem{"wraps single deliveries and cannot be used with HandleBatch", "move its logic into the handler"}
	}
	return nil
}

// report records findings to report at startup.
func (h *registration) report(s *Subscription, found ...Finding) {
	for _, f := range found {
		f.Endpoint, f.Subscription = s.endpoint.name, s.name
		s.endpoint.host.report(f)
	}
}

// checkPayloadType reports a T that cannot be encoded or fails one of the extra checks.
func checkPayloadType[T any](h *registration, s *Subscription, more ...func(*codecs) *problem) {
	cs := &s.endpoint.host.options.codecs
	found := []*problem{checkEncodable[T](cs)}
	for _, also := range more {
		found = append(found, also(cs))
	}
	if c := allOf(found...); c != nil {
		h.report(s, Finding{Option: h.as, Message: c.message, Fix: c.fix, Places: places(h.place)})
	}
}
