// SPDX-License-Identifier: Apache-2.0

package core

import (
	"slices"
	"strings"
)

// copiesText returns Overview.Copies. A handler that asks for a delay can cause copies on
// almost any subscription, so only the policy's own copies count.
func (x *explainer) copiesText() string {
	to := x.retry
	copies := slices.ContainsFunc(x.sayings(), func(said saying) bool {
		_, plan, _ := x.decide(said, x.classes()[0])
		return !strings.HasPrefix(said.name, "retry-after") && copying(plan.successPath())
	})
	// The remaining destinations hand each message to one reader.
	shared := to.Drops || to.Caps.Retains == RetainTransport
	if !copies || to.Local || !shared {
		return ""
	}
	// One line, because a summary without a journal has no more room.
	const text = "They multiply if several services fail one message; use retry: local or LocalRetries."
	longest := x.longestRetry()
	switch stored := x.d.BatchJournal && longest.successPath().has(ActPublishLater); {
	case !to.Drops, !x.d.Journal, stored && to.Returns && x.p.Backoff:
		return text
	case stored && to.Returns:
		return text + " A full queue at the broker can also drop those sent without a delay."
	case stored:
		return text + " Stored ones go out at a limited rate, but are LOST if a consumer's queue overflows."
	default:
		return text + " They are also LOST if a consumer's queue overflows."
	}
}
