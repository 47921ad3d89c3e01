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
// ctx is cancelled when [Timeout] expires, when the message moves to another replica
// (see [ErrReassigned]), shortly before shutdown reaches its drain limit, and on
// [Host.Abort]. Once shutdown has cancelled ctx, any error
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
// [HandleTypes], [HandleReply] and [HandleBatch] for each subscription. f may be nil if
// the rules include [Forward]. Handle panics if s is nil or Run has been called.
func Handle[T any](s *Subscription, f Handler[T], rules ...Rule) {
	reg := register(s, "Handle", caller(), rules)
	if reg == nil {
		return
	}
	reg.nilHandler = f == nil
	checkPayloadType[T](reg, s, checkDecodable[T])
	reg.decoded = !isRaw[T]()
	reg.runner = &runner[T]{outcomeMapper: reg.outcomeMapper(s), handler: f}
}

// secondHandlerHint is the fix suggested when a topic has two subscriptions or handlers. A second group
// needs its own endpoint, because the journal identifies a subscription by its endpoint and name.
const secondHandlerHint = "to read it in two groups, call Host.Endpoint again with another name, and subscribe once on each endpoint; " +
	"to give each type of message its own handler, use HandleTypes"

// registration is a handler with its rules.
type registration struct {
	location   location
	funcName   string // the registering function: Handle, HandleTypes, HandleReply or HandleBatch
	ownRules   []Rule // the handler's rules, without defaults
	rules      ruleSet
	nilHandler bool // the handler is nil, which is valid only with the Forward rule
	decoded    bool
	batchSize  int // 0 unless registered with HandleBatch
	runner     handlerRunner

	mu       sync.Mutex
	prepared bool
	findings []Finding // the cached result of the method prepare
}

func (reg *registration) outcomeMapper(s *Subscription) outcomeMapper {
	o := &s.endpoint.host.options
	return outcomeMapper{rules: &reg.rules, subscription: s, codecs: &o.codecs, tracer: o.tracer}
}

// prepare prepares the runner and returns its findings. Explain and Run share the
// result.
func (reg *registration) prepare() []Finding {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	if !reg.prepared {
		reg.prepared = true
		reg.findings = reg.runner.prepare()
	}
	return slices.Clone(reg.findings)
}

// register records a handler's rules on s. It returns nil if s already has a handler.
func register(s *Subscription, funcName string, at location, rules []Rule) *registration {
	if s == nil || s.endpoint == nil {
		panic("longshore: " + funcName + " without a subscription; create one with Endpoint.Subscription")
	}
	s.endpoint.host.beginRegistration(funcName)
	if s.handler != nil {
		s.endpoint.host.addFinding(Finding{
			Endpoint: s.endpoint.name, Subscription: s.name, Option: funcName,
			Message: "has two handlers", Fix: secondHandlerHint, Places: locationStrings(s.handler.location, at),
		})
		return nil
	}
	set, found := resolveRules(rules, nil)
	reg := &registration{location: at, funcName: funcName, ownRules: rules, rules: set}
	reg.report(s, append(found, reg.inapplicableRules()...)...)
	s.handler = reg
	return reg
}

// mergeDefaults merges defaults into the handler's rules and validates the result.
func (reg *registration) mergeDefaults(s *Subscription, defaults ...[]Rule) []Finding {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	var found []Finding
	add := func(f Finding) {
		f.Endpoint, f.Subscription = s.endpoint.name, s.name
		found = append(found, f)
	}
	reg.rules, _ = resolveRules(reg.ownRules, func(r Rule) bool {
		c := reg.checkApplies(r.name)
		if c != nil && r.name == "Middleware" { // warn about skipped middleware, because the handler may depend on it
			add(Finding{
				Option: r.name, Message: "the default is not used: it " + c.message, Fix: c.fix + ", or add NoDefaults",
				Places: locationStrings(r.location, reg.location), Warning: true,
			})
		}
		return c == nil
	}, defaults...)
	reg.prepared = false
	usesRegistry := reg.decoded && s.endpoint.host.options.codecs.fetchSchemas()
	reg.rules.strictDecoding = reg.funcName == "HandleTypes" || reg.rules.cloudEvents || usesRegistry
	reg.rules.addBuiltInDefaults(s.endpoint)
	if _, forwards := reg.rules.given["Forward"]; reg.nilHandler && !forwards {
		add(Finding{Option: reg.funcName, Message: "has no handler", Fix: "pass a function, or add the Forward rule", Places: locationStrings(reg.location)})
	}
	return found
}

func (reg *registration) inapplicableRules() []Finding {
	var found []Finding
	for _, r := range reg.ownRules {
		if c := reg.checkApplies(r.name); c != nil {
			found = append(found, Finding{Option: r.name, Message: c.message, Fix: c.fix, Places: locationStrings(r.location, reg.location)})
		}
	}
	return found
}

// checkApplies returns a problem if the rule does not apply to this kind of handler.
func (reg *registration) checkApplies(rule string) *problem {
	switch {
	case (rule == "ReplyTo" || rule == "ReplyOn") && reg.funcName != "HandleReply":
		return &problem{"cannot be used with " + reg.funcName + ", which does not reply", "use HandleReply, or omit the rule"}
	case slices.Contains(routerRules, rule) && reg.funcName != "HandleTypes":
		return &problem{"cannot be used with " + reg.funcName + ", which has one handler for all types", "use HandleTypes, or omit the rule"}
	case rule == "Middleware" && reg.funcName == "HandleBatch":
		return &problem{"wraps single deliveries and cannot be used with HandleBatch", "move its logic into the handler"}
	}
	return nil
}

func (reg *registration) report(s *Subscription, found ...Finding) {
	for _, f := range found {
		f.Endpoint, f.Subscription = s.endpoint.name, s.name
		s.endpoint.host.addFinding(f)
	}
}

// checkPayloadType reports a T that cannot be encoded or fails one of the extra checks.
func checkPayloadType[T any](reg *registration, s *Subscription, checks ...func(*codecs) *problem) {
	cs := &s.endpoint.host.options.codecs
	found := []*problem{checkEncodable[T](cs)}
	for _, check := range checks {
		found = append(found, check(cs))
	}
	if c := joinProblems(found...); c != nil {
		reg.report(s, Finding{Option: reg.funcName, Message: c.message, Fix: c.fix, Places: locationStrings(reg.location)})
	}
}
