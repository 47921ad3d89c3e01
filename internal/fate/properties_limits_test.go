// SPDX-License-Identifier: Apache-2.0

//go:build !race

package fate_test

import (
	"math"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// A retry with Case.Spent is planned like one at the attempt limit, even if no limit is
// set. Other outcomes ignore Spent.
func spentActsLikeAttemptLimit(s *decision) string {
	if !s.c.Spent {
		return ""
	}
	p, c := s.policy, s.c
	c.Spent = false
	if k := c.Outcome.Kind; fate.Admit(&p, &c) && (k == core.OutcomeRetry || k == core.OutcomeRetryAfter) {
		p.MaxAttempts = 1
		switch {
		case c.Source.Counts == core.CountNative:
			c.Attempt.Native = max(c.Attempt.Native, 1)
			p.MaxAttempts = c.Attempt.Native
		case c.Retry.State == fate.RouteNone:
			return "" // the attempt number is unknown, so no attempt limit can be reached
		}
	}
	var plan fate.Plan
	fate.BuildPlan(&p, &c, &plan)
	if plan != s.plan {
		return "at the attempt limit the plan is " + plan.String()
	}
	return ""
}

// Until MaxElapsed passes, a retry is planned like one below the attempt limit. Without
// an attempt limit, the minimum delay still applies.
func timeLimitActsLikeAttemptLimit(s *decision) string {
	if !s.policy.Elapsed || s.c.Spent {
		return ""
	}
	p, c := s.policy, s.c
	p.Elapsed = false
	if p.MaxAttempts == 0 {
		p.MaxAttempts = math.MaxUint32
		if c.Attempt.Copies >= math.MaxUint32-1 || c.Attempt.Native == math.MaxUint32 || c.Floor > 0 {
			return ""
		}
	}
	var plan fate.Plan
	fate.BuildPlan(&p, &c, &plan)
	if plan != s.plan {
		return "below an attempt limit the plan is " + plan.String()
	}
	return ""
}
