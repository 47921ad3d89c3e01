// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// describeCopyRisks returns the text of [core.Overview.Copies], which warns of the risks of
// retry copies. It ignores copies made because a handler requests a delay. Those are
// possible on almost any subscription, so the warning would always appear.
func (e *explainer) describeCopyRisks() string {
	to := e.retry
	makesCopies := slices.ContainsFunc(e.outcomes(), func(result namedOutcome) bool {
		_, plan, _ := e.decide(result, e.attemptClasses()[0])
		return !strings.HasPrefix(result.name, "retry-after") && makesCopy(plan.successPath())
	})
	// Several services can receive the same copy only if the destination is a broker
	// that stores or broadcasts messages. The source's own queue gives each to one consumer.
	ownQueue := to.Own && to.To.Name == e.source.Address && e.source.Requeue != core.RequeueNone
	shared := to.Drops || to.Caps.Retains == core.RetainTransport && !ownQueue
	if !makesCopies || to.Local || !shared {
		return ""
	}
	// Keep this text to one line, so that the summary still fits on one screen when it
	// also reports a missing journal.
	const text = "They multiply if several services fail one message; use retry: local or LocalRetries."
	longest := e.longestRetryPlan()
	switch stored := longest.successPath().has(ActPublishLater); {
	case !to.Drops, !e.declared.Journal, stored && to.Returns && e.policy.Backoff:
		return text
	case stored && to.Returns:
		return text + " A full broker queue can also drop copies that have no delay."
	case stored:
		return text + " Stored copies are rate limited, but are LOST if a consumer's queue overflows."
	default:
		return text + " They are also LOST if a consumer's queue overflows."
	}
}
