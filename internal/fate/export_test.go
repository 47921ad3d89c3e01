// SPDX-License-Identifier: Apache-2.0

package fate

import "github.com/longshore-go/longshore/core"

// RouteOfFirstPlan returns the route that the plan for a first failure really takes.
func RouteOfFirstPlan(p Policy, source core.Capabilities, retry, dead Route, d Declared) core.RetryKind {
	e := explainer{policy: &p, source: &source, retry: &retry, dead: &dead, declared: &d}
	_, plan, _ := e.decide(e.plainRetry(), e.attemptClasses()[0])
	switch path := plan.successPath(); {
	case plan.Notes&NoteCap != 0, p.neverRetries():
		return core.RetryNone
	case e.retriesLocally(path):
		return core.RetryLocal
	case makesCopy(path):
		return core.RetryCopy
	case path.has(ActRequeue):
		return core.RetryNack
	case source.Unsettled == core.UnsettledOnTimeout && path.has(ActRelease):
		return core.RetryTimeout
	}
	return core.RetryNone
}
