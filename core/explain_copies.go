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
	text := "They multiply if several services read " + placeName(to, "their destination") + " and fail the same message."
	longest := x.longestRetry()
	switch stored := x.d.BatchJournal && longest.successPath().has(ActPublishLater); {
	case !to.Drops:
	case stored && to.Returns && x.p.Backoff:
	case stored && to.Returns:
		text += " A full queue can drop those sent without a delay."
	case stored:
		text += " Stored ones go out at a limited rate, but a slow consumer's full queue still drops them."
	default:
		text += " A slow consumer's full queue drops them."
	}
	return text + " To avoid this, set retry: local (LocalRetries in Go)."
}
