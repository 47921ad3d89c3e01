// SPDX-License-Identifier: Apache-2.0

//go:build !race

package fate_test

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

// does reports whether the plan has a step that performs the given action.
func (s *decision) does(a fate.Act) bool {
	return slices.ContainsFunc(s.plan.Steps[:], func(st fate.Step) bool { return st.Do == a })
}

// retriesLocally reports whether the plan makes a local retry.
func (s *decision) retriesLocally() bool {
	return s.does(fate.ActRedeliver) || s.c.Retry.Local && hasRetryStep(&s.plan)
}

func hasRetryStep(p *fate.Plan) bool {
	return slices.ContainsFunc(p.Steps[:], func(st fate.Step) bool { return st.To == fate.TargetRetry })
}

// A local route never publishes. With Policy.Local, every retry below the attempt limit is local.
func localRetriesPublishNothing(s *decision) string {
	for _, st := range s.plan.Steps[:s.plan.N] {
		switch {
		case st.Do == fate.ActRedeliver && (!s.c.Retry.Local || s.c.Retry.Store):
			return "the retry waits in memory, although its route is not the in-memory one"
		case st.To == fate.TargetRetry && s.c.Retry.Local && (st.Do != fate.ActStore || !s.c.Retry.Store):
			return "a local route has " + st.Text(fate.Names{})
		}
	}
	p, kind := &s.policy, s.c.Outcome.Kind
	retry := kind == core.OutcomeRetry || kind == core.OutcomeRetryAfter
	limited := p.MaxAttempts > 0 || p.Elapsed
	if p.Local && retry && !s.capped && (limited || !p.DeadLetter) && !s.retriesLocally() {
		return "the retry is not local"
	}
	return ""
}

// Without Policy.Local, a local retry route changes only the plans that would otherwise publish a copy.
func localRetriesReplaceOnlyCopies(s *decision) string {
	if !s.c.Retry.Local || s.policy.Local {
		return ""
	}
	c := s.c
	c.Retry, c.Full = fate.Route{State: fate.RouteOpen, Caps: outcometable.DefaultPublishing()}, false
	var copies fate.Plan
	fate.BuildPlan(&s.policy, &c, &copies)
	if hasRetryStep(&copies) != s.retriesLocally() || !s.retriesLocally() && copies != s.plan {
		return "with copies the plan is " + copies.String()
	}
	return ""
}
