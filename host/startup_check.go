// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// computedName stands for the destination of RetryToFunc where a plan is
// printed.
const computedName = "fn"

// defaultFloor is the default of the Floor rule.
const defaultFloor = time.Second

// redirects reports whether copies do not go to the own address.
func (s *ruleSet) redirects() bool { return !s.retryTo.IsZero() || s.retryFunc != nil }

// check resolves and validates every subscription's policy and routes. It does not
// repeat problems already in known.
func (r *run) check(known []Finding) []Finding {
	var found []Finding
	for _, s := range r.subs {
		if !s.on.inspected || !s.route() {
			continue // its endpoint, or that of a destination, did not come so far
		}
		found = append(found, s.checkPolicy(s.profiles, append(known[:len(known):len(known)], found...))...)
	}
	return slices.Concat(found, r.checkStore(), r.checkDeadLetters(), r.checkForwards(), r.checkRenamedRetries(), r.checkCounts(), r.checkReplies())
}

// route sets policy, declaration and routes; false if a destination's
// endpoint did not answer.
func (s *subscribed) route() bool {
	rules := s.rules()
	_, floored := rules.given["Floor"]
	floor := rules.floor
	if !floored {
		floor = defaultFloor
	}
	_, capped := rules.given["MaxAttempts"]
	s.policy = core.Policy{
		MaxAttempts: rules.maxAttempts,
		DeadLetter:  !rules.deadLetter.IsZero() || rules.store,
		RetryTo:     rules.redirects(),
		Backoff:     rules.backoff.given(),
		Elapsed:     rules.maxElapsed > 0,
		Local:       rules.local,
	}
	_, batched := s.on.run.opts.journal.(BatchJournal)
	s.declared = core.Declared{
		Cap:            capped,
		RetryTo:        rules.redirects(),
		DeadLetter:     s.policy.DeadLetter,
		LongestBackoff: rules.backoff.longest,
		MaxElapsed:     rules.maxElapsed,
		Panic:          rules.panics.declared(),
		Undecodable:    rules.undecodable.declared(),
		Errors:         rules.errorClasses(),
		Floor:          floor,
		Journal:        s.on.run.opts.journal != nil,
		BatchJournal:   batched,
		Workers:        rules.workers,
		ByKey:          rules.keyed(),
		KeepOrder:      rules.keepOrder,
		HoldKey:        rules.holdKey,
		SharedJournal:  s.on.run.shared != nil,
		Inbox:          rules.inbox != nil,
		Batch:          s.sub.handled.most,
	}
	if !s.sub.handled.idle { // else nobody says it
		s.declared.Snooze = core.Snooze{Times: rules.snoozes, Total: rules.snoozedIn}
	}
	known := true
	to := func(d core.Destination, p transportpb.Purpose) core.Route {
		route, ok := s.routeTo(d, p)
		known = known && ok
		return route
	}
	switch own := s.own(); {
	case !rules.retryTo.IsZero():
		s.retry = to(s.resolve(rules.retryTo), transportpb.Purpose_PURPOSE_RETRY)
	case rules.retryFunc != nil:
		s.retry = core.Route{
			To:    core.Destination{Endpoint: s.on.endpoint.name, Name: computedName},
			Caps:  convert.ToPublishing(s.on.spec.GetPublishing()),
			State: core.RouteOpen, Restarts: s.on.restarts(), Own: true,
		}
	case !own.IsZero() && !rules.local:
		s.retry = to(own, transportpb.Purpose_PURPOSE_RETRY)
	}
	for _, d := range rules.publishes {
		s.declared.Publishes = append(s.declared.Publishes, to(s.resolve(d), transportpb.Purpose_PURPOSE_APPLICATION))
	}
	if !rules.forward.IsZero() {
		s.declared.Forward = to(s.forwardTarget(), transportpb.Purpose_PURPOSE_APPLICATION)
		s.declared.Forward.To.Name = rules.forward.Name // a template rather than its example
	}
	if s.sub.handled.as == "HandleReply" {
		on := s.on
		if rules.replyOn != nil && s.on.run.byName[rules.replyOn.name] != nil { // else it is found already
			on = s.on.run.byName[rules.replyOn.name]
		}
		s.declared.Reply = core.Route{ // where each message says
			Caps: convert.ToPublishing(on.spec.GetPublishing()), State: core.RouteOpen, Restarts: on.restarts(), Own: on == s.on,
		}
		if !rules.replyTo.IsZero() {
			s.declared.Reply = to(s.resolve(rules.replyTo), transportpb.Purpose_PURPOSE_REPLY)
		}
	}
	if !rules.deadLetter.IsZero() {
		s.dead = to(s.resolve(rules.deadLetter), transportpb.Purpose_PURPOSE_DEAD_LETTER)
		s.causes = rules.causes || s.dead.Caps.Headers == core.HeadersNativeText || s.dead.Caps.Headers == core.HeadersNativeBytes
	}
	if rules.store {
		s.dead = settlement.StoreRoute()
	}
	if s.retriesLocally() {
		s.retry = settlement.LocalRoute(s.on.run.localStore() != nil)
		// A source that requeues keeps doing so where it can. On any other, nothing is discarded
		// for lack of a policy.
		s.policy.Local = rules.local || !slices.ContainsFunc(s.profiles, func(c core.Capabilities) bool { return c.Requeue != core.RequeueNone })
	}
	s.retry = s.on.run.classify(s.retry, transportpb.Purpose_PURPOSE_RETRY)
	return known
}

// routeTo returns the route to d, or false if d was not inspected. A rejected
// destination gets an open route because its error is already reported.
func (s *subscribed) routeTo(d core.Destination, p transportpb.Purpose) (core.Route, bool) {
	t := s.on.run.target(d, p)
	if t == nil {
		return core.Route{}, false
	}
	a := s.on.run.byName[d.Endpoint]
	return core.Route{
		To: d, Caps: convert.ToPublishing(t.GetPublishing()), State: core.RouteOpen,
		Restarts: a.restarts(), Own: a == s.on,
	}, true
}

// checkPolicy asks the engine what is wrong with the declaration on a source
// with these profiles.
func (s *subscribed) checkPolicy(profiles []core.Capabilities, known []Finding) []Finding {
	if len(profiles) == 0 && s.refused {
		return nil
	}
	if len(profiles) == 0 {
		f := s.at()
		f.Message, f.Fix = "the transport reported no capabilities", "report it to the transport's author"
		f.Places = places(s.sub.place)
		return []Finding{f}
	}
	retry := s.retry
	if !retry.Local && !s.rules().redirects() && !slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return c.Address != "" }) {
		retry = core.Route{} // an own address that Inspect promised is not there any more
	}
	var found []Finding
	for _, f := range slices.Concat(s.policyFindings(profiles, retry), s.holdFindings(profiles),
		s.waitFindings(profiles), s.discardFindings(profiles)) {
		if f.Places == nil {
			f.Places = places(s.placeOf(f.Option))
		}
		if !alreadyReported(known, f, s.rules().defaulted[f.Option]) {
			found = append(found, f)
		}
	}
	return found
}

// policyFindings are what the engine finds wrong.
func (s *subscribed) policyFindings(profiles []core.Capabilities, retry core.Route) (found []Finding) {
	for _, c := range core.Check(s.policy, profiles, retry, s.dead, s.declared) {
		f := s.at()
		f.Option, f.Message, f.Fix, f.Warning = c.Option, c.Message, c.Fix, c.Warning
		found = append(found, f)
	}
	return found
}

// placeOf returns where a rule was given, else where the subscription was.
func (s *subscribed) placeOf(option string) place {
	if p, ok := s.rules().given[option]; ok {
		return p
	}
	return s.sub.handled.place
}

// alreadyReported reports whether known already has an error for f's rule. A problem with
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
