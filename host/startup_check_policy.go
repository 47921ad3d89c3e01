// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// checkAttemptCounts warns if a subscription reads dead letters whose attempt count has
// already reached its own MaxAttempts, so that it would never retry them. It assumes
// that MaxAttempts(1) is deliberate.
func (top *topology) checkAttemptCounts() (found []Finding) {
	dead := deadLetterEdges()
	dead.exactOnly = true
	maxCount := make(map[*servedSubscription]uint32) // the highest attempt count of the dead letters that each subscription receives
	from := make(map[*servedSubscription][]string)
	for _, s := range top.subs {
		if dead.to(s).IsZero() || s.deadLetterRoute.Caps.Headers == core.HeadersNone {
			continue
		}
		n := s.deadLetterAttempts()
		readers, _ := top.readers(s, dead)
		for _, reader := range readers {
			if n > 0 && reader != s {
				maxCount[reader] = max(maxCount[reader], n)
				from[reader] = append(from[reader], s.config.name)
			}
		}
	}
	for _, s := range top.subs {
		n, limit := maxCount[s], s.rules().maxAttempts
		// A transport that counts deliveries itself starts again at 1, unless it continues
		// from the count header.
		startsAtOne := slices.ContainsFunc(s.profiles, func(c core.Capabilities) bool {
			return c.Counts == core.CountNative && (!c.ContinuesCount || s.requestsLocalRetries())
		})
		if n == 0 || limit <= 1 || limit > n || startsAtOne {
			continue
		}
		f := s.newFinding()
		f.Option, f.Warning, f.Places = "MaxAttempts", true, locationStrings(s.locationOf("MaxAttempts"))
		f.Message = fmt.Sprintf("dead letters from %s keep their attempt count of %d, so a limit of %d allows no retry",
			strings.Join(from[s], ", "), n, limit)
		f.Fix = fmt.Sprintf("use the sum, MaxAttempts(%d), or MaxElapsed", uint64(n)+uint64(limit))
		found = append(found, f)
	}
	return found
}

// deadLetterAttempts returns the attempt count that dead letters carry, or 0 if unknown.
func (s *servedSubscription) deadLetterAttempts() uint32 {
	if !s.limits().Limited() {
		return 1
	}
	return s.policy.MaxAttempts
}

// limits returns the rules that end a message's retries.
func (s *servedSubscription) limits() *fate.Rules {
	return &fate.Rules{MaxAttempts: s.policy.MaxAttempts, MaxElapsed: s.rules().maxElapsed, DeadLetter: s.policy.DeadLetter}
}
