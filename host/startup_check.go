// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// retryFuncPlaceholder is printed in plans as the destination of a RetryToFunc.
const retryFuncPlaceholder = "fn"

const defaultFloor = time.Second

func (s *ruleSet) redirectsRetries() bool { return !s.retryTo.IsZero() || s.retryFunc != nil }

// check resolves and validates every subscription's policy and routes. It omits
// problems that are already in the given list.
func (top *topology) check(known []Finding) []Finding {
	var found []Finding
	for _, s := range top.subs {
		if !s.endpoint.inspected || !s.resolvePolicy() {
			continue // an error is already reported for its endpoint or a destination's endpoint
		}
		found = append(found, s.checkPolicy(s.profiles, append(known[:len(known):len(known)], found...))...)
	}
	return slices.Concat(found, top.checkStore(), top.checkDeadLetters(), top.checkForwards(), top.checkRenamedRetries(), top.checkAttemptCounts(), top.checkReplies())
}

// describeRules converts the subscription's rules to the types of package core, leaving out the routes.
func (s *servedSubscription) describeRules() (fate.Policy, fate.Declared) {
	rules := s.rules()
	_, hasFloor := rules.given["Floor"]
	floor := rules.floor
	if !hasFloor {
		floor = defaultFloor
	}
	_, hasLimit := rules.given["MaxAttempts"]
	policy := fate.Policy{
		MaxAttempts: rules.maxAttempts,
		DeadLetter:  !rules.deadLetter.IsZero() || rules.storeDeadLetters,
		RetryTo:     rules.redirectsRetries(),
		Backoff:     rules.backoff.isSet(),
		Elapsed:     rules.maxElapsed > 0,
		Lossless:    s.isLossless(),
	}
	declared := fate.Declared{
		Cap:            hasLimit,
		RetryTo:        rules.redirectsRetries(),
		DeadLetter:     policy.DeadLetter,
		LongestBackoff: rules.backoff.longest,
		MaxElapsed:     rules.maxElapsed,
		Panic:          rules.onPanic.declared(),
		Undecodable:    rules.onUndecodable.declared(),
		Errors:         rules.errorClasses(),
		Floor:          floor,
		Journal:        s.journal().Exists(),
		Workers:        rules.workers,
		ByKey:          rules.keyed(),
		KeepOrder:      rules.keepOrder,
		HoldKey:        rules.holdOnDeadLetter,
		SharedJournal:  s.journal().IsShared(),
		Inbox:          rules.inbox != nil,
		DropsOverflow:  s.dropsOverflow(),
		Batch:          s.config.handler.batchSize,

		LocalRetries:     rules.local,
		PreferLocal:      rules.prefersLocal,
		StoreDeadLetters: rules.storeDeadLetters,
	}
	if _, chosen := rules.given["OnUndecodable"]; !chosen && rules.onUndecodable == AsDrop {
		declared.Undecodable = fate.Reaction{} // mark the drop as the default, because an explicit AsDrop is not reported as a risk
	}
	if !s.config.handler.nilHandler { // without a handler, nothing can snooze
		declared.Snooze = fate.SnoozeLimits{Times: rules.maxSnoozes, Total: rules.maxSnoozeTime}
	}
	return policy, declared
}

// requestsLocalRetries reports whether a rule or default makes all retries local. The answer can
// change once the plugin has reported the source's capabilities.
func (s *servedSubscription) requestsLocalRetries() bool {
	policy, declared := s.describeRules()
	return fate.ChooseRoute(policy, s.profiles, declared).Requested
}

// resolvePolicy derives s.policy, s.declared and the routes from the rules. It returns
// false if a destination was not inspected.
func (s *servedSubscription) resolvePolicy() bool {
	rules := s.rules()
	s.policy, s.declared = s.describeRules()
	known := true
	to := func(d core.Destination, p transportpb.Purpose) fate.Route {
		route, ok := s.routeTo(d, p)
		known = known && ok
		return route
	}
	for _, d := range rules.publishes {
		s.declared.Publishes = append(s.declared.Publishes, to(s.resolve(d), transportpb.Purpose_PURPOSE_APPLICATION))
	}
	if !rules.forward.IsZero() {
		s.declared.Forward = to(s.forwardTarget(), transportpb.Purpose_PURPOSE_APPLICATION)
		s.declared.Forward.To.Name = rules.forward.Name // show the template, not its example expansion
		target := s.endpoint.run.byName[s.forwardTarget().Endpoint]
		s.forwardsCarry = s.declared.Forward.Caps.ForwardsCarry && target != nil && target.spec.GetName() == s.endpoint.spec.GetName()
	}
	if s.config.handler.funcName == "HandleReply" {
		on := s.endpoint
		if rules.replyOn != nil && s.endpoint.run.byName[rules.replyOn.name] != nil { // an unknown endpoint is already reported
			on = s.endpoint.run.byName[rules.replyOn.name]
		}
		s.declared.Reply = fate.Route{ // each request names its own reply destination
			Caps: convert.ToPublishing(on.spec.GetPublishing()), State: fate.RouteOpen, Restarts: on.restarts(), Own: on == s.endpoint,
		}
		if !rules.replyTo.IsZero() {
			s.declared.Reply = to(s.resolve(rules.replyTo), transportpb.Purpose_PURPOSE_REPLY)
		}
	}
	if !rules.deadLetter.IsZero() {
		s.deadLetterRoute = to(s.resolve(rules.deadLetter), transportpb.Purpose_PURPOSE_DEAD_LETTER)
		s.causeHeaders = rules.causeHeaders || s.deadLetterRoute.Caps.Headers == core.HeadersNativeText || s.deadLetterRoute.Caps.Headers == core.HeadersNativeBytes
	}
	if rules.storeDeadLetters {
		s.deadLetterRoute = settlement.StoreRoute()
	}

	choice := fate.ChooseRoute(s.policy, s.profiles, s.declared)
	s.policy.Local = choice.NoNacks
	switch own := s.ownAddress(); {
	case choice.NoCopies:
		s.retryRoute = settlement.LocalRoute(s.declared.Journal)
	case !rules.retryTo.IsZero():
		s.retryRoute = to(s.resolve(rules.retryTo), transportpb.Purpose_PURPOSE_RETRY)
	case rules.retryFunc != nil:
		s.retryRoute = fate.Route{
			To:    core.Destination{Endpoint: s.endpoint.config.name, Name: retryFuncPlaceholder},
			Caps:  convert.ToPublishing(s.endpoint.spec.GetPublishing()),
			State: fate.RouteOpen, Restarts: s.endpoint.restarts(), Own: true,
		}
	case !own.IsZero():
		s.retryRoute = to(own, transportpb.Purpose_PURPOSE_RETRY)
	}
	s.retryRoute = s.endpoint.run.annotateRoute(s.retryRoute, transportpb.Purpose_PURPOSE_RETRY)
	return known
}

// routeTo returns the route to d, or false if d was not inspected. The route is open
// even if the plugin rejected d, so that the error is not reported twice.
func (s *servedSubscription) routeTo(d core.Destination, p transportpb.Purpose) (fate.Route, bool) {
	t := s.endpoint.run.targetReport(d, p)
	if t == nil {
		return fate.Route{}, false
	}
	a := s.endpoint.run.byName[d.Endpoint]
	return fate.Route{
		To: d, Caps: convert.ToPublishing(t.GetPublishing()), State: fate.RouteOpen,
		Restarts: a.restarts(), Own: a == s.endpoint,
	}, true
}

// checkPolicy validates the retry policy against the source's capability profiles. It
// omits problems that are already in the given list of findings.
func (s *servedSubscription) checkPolicy(profiles []core.Capabilities, known []Finding) []Finding {
	if len(profiles) == 0 && s.hasStartupError {
		return nil
	}
	if len(profiles) == 0 {
		f := s.newFinding()
		f.Message, f.Fix = "the transport reported no capabilities", "report it to the transport's author"
		f.Places = locationStrings(s.config.location)
		return []Finding{f}
	}
	if refused := s.journalFindings(); refused != nil {
		return refused // a journal changes the routes, so other findings about them would mislead
	}
	retry := s.retryRoute
	if !retry.Local && !s.rules().redirectsRetries() && !slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return c.Address != "" }) {
		retry = fate.Route{} // Inspect reported an address for copies, but the opened subscription has none
	}
	var found []Finding
	for _, f := range slices.Concat(s.policyFindings(profiles, retry), s.ackDeadlineFindings(profiles), s.lossFindings(profiles), s.toolFindings(profiles)) {
		if f.Places == nil {
			f.Places = locationStrings(s.locationOf(f.Option))
		}
		if !alreadyReported(known, f, s.rules().defaulted[f.Option]) {
			found = append(found, f)
		}
	}
	return found
}

func (s *servedSubscription) policyFindings(profiles []core.Capabilities, retry fate.Route) (found []Finding) {
	for _, c := range fate.Check(s.policy, profiles, retry, s.deadLetterRoute, s.declared) {
		f := s.newFinding()
		f.Option, f.Message, f.Fix, f.Warning = c.Option, c.Message, c.Fix, c.Warning
		f.Risk = c.Warning && (c.Option == "MaxAttempts" || c.Option == "LocalRetries") // fate.Risks reports these too
		found = append(found, f)
	}
	return found
}

// locationOf returns the location of a rule, or of the handler's registration if the
// rule is not set.
func (s *servedSubscription) locationOf(option string) location {
	if p, ok := s.rules().given[option]; ok {
		return p
	}
	return s.config.handler.location
}

// alreadyReported reports whether the list already has an error for f's rule. A problem with
// a default rule is reported once for all subscriptions.
func alreadyReported(known []Finding, f Finding, defaulted bool) bool {
	return slices.ContainsFunc(known, func(k Finding) bool {
		if k.Option != f.Option {
			return false
		}
		own := !k.Warning && k.Endpoint == f.Endpoint && k.Subscription == f.Subscription
		return own || defaulted && (!k.Warning || f.Warning) && slices.Equal(k.Places, f.Places)
	})
}
