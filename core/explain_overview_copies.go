// SPDX-License-Identifier: Apache-2.0

package core

import (
	"slices"
	"strings"
)

// copiesText returns Overview.Copies. A handler that asks for a delay can cause copies on
// almost any subscription, so only the policy's own copies count.
func (e *explainer) copiesText() string {
	to := e.retry
	copies := slices.ContainsFunc(e.outcomes(), func(result namedOutcome) bool {
		_, plan, _ := e.decide(result, e.attemptClasses()[0])
		return !strings.HasPrefix(result.name, "retry-after") && makesCopy(plan.successPath())
	})
	// Other kinds of destination give each message to only one reader.
	shared := to.Drops || to.Caps.Retains == RetainTransport
	if !copies || to.Local || !shared {
		return ""
	}
	// Keep this to one line, or a summary without a journal would not fit the screen.
	const text = "They multiply if several services fail one message; use retry: local or LocalRetries."
	longest := e.longestRetry()
	switch stored := e.declared.BatchJournal && longest.successPath().has(ActPublishLater); {
	case !to.Drops, !e.declared.Journal, stored && to.Returns && e.policy.Backoff:
		return text
	case stored && to.Returns:
		return text + " A full queue at the broker can also drop those sent without a delay."
	case stored:
		return text + " Stored ones go out at a limited rate, but are LOST if a consumer's queue overflows."
	default:
		return text + " They are also LOST if a consumer's queue overflows."
	}
}
