// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// addJournalHint tells the user how to add a journal, in a Go program or in a service
// file.
const addJournalHint = "add a journal (journal.Open and WithJournal, or journal: {path: FILE})"

// memoryWaitFindings warns if delayed retries are acked on a durable transport and then
// wait only in memory.
func (s *servedSubscription) memoryWaitFindings(profiles []core.Capabilities) []Finding {
	option, longest := s.longestDelay()
	if !slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return s.waitsInMemory(c, longest) }) {
		return nil
	}
	cause := "a crash"
	switch limit, retains := s.endpoint.run.opts.drainLimit, s.retryRoute.Caps.Retains; {
	case retains == core.RetainProcess:
		cause += " or a shutdown"
	case retains == core.RetainNothing && limit > 0 && limit <= longest:
		cause += fmt.Sprintf(", or a shutdown that exceeds the drain limit of %v,", limit)
	}
	f := s.newFinding()
	f.Option, f.Warning, f.Risk, f.Fix = option, true, true, addJournalHint
	f.Message = fmt.Sprintf("retried messages are acked and then wait up to %v in memory instead of in the transport: %s loses them", longest, cause)
	return []Finding{f}
}

// longestDelay returns the longest configured retry delay and the rule that sets it.
func (s *servedSubscription) longestDelay() (option string, longest time.Duration) {
	consider := func(rule string, d time.Duration) {
		if d > longest {
			option, longest = rule, d
		}
	}
	consider("Backoff", s.declared.LongestBackoff)
	consider("OnPanic", s.declared.Panic.Outcome.After)
	consider("OnUndecodable", s.declared.Undecodable.Outcome.After)
	for _, e := range s.declared.Errors {
		consider("OnError", e.Outcome.After)
	}
	return option, longest
}

// waitsInMemory reports whether a retry after delay acks a message on a durable source
// and keeps its only copy in memory.
func (s *servedSubscription) waitsInMemory(source core.Capabilities, delay time.Duration) bool {
	if source.Ack == core.AckNone || source.Unsettled == core.UnsettledLost {
		return false
	}
	c := core.Case{
		Source: source, Retry: s.retryRoute, Dead: s.deadLetterRoute, Attempt: core.Attempt{Native: 1}, Journal: s.declared.Journal,
		Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, Cause: core.CauseError, After: delay},
	}
	var plan core.Plan
	core.Decide(&s.policy, &c, &plan)
	return plan.Notes&core.NoteWindow != 0
}

// discardFindings lists, in one warning, the failures that discard a message because
// neither the subscription nor the transport has a dead-letter destination.
func (s *servedSubscription) discardFindings(profiles []core.Capabilities) []Finding {
	if s.policy.DeadLetter || !slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return c.Reject != core.RejectDeadLetters }) {
		return nil
	}
	f, rules := s.newFinding(), s.rules()
	var failures []string
	add := func(failure string, r Reaction, at location) {
		if r != AsDeadLetter && r != NeverRetry {
			return
		}
		failures = append(failures, failure)
		if !slices.Contains(f.Places, string(at)) {
			f.Places = append(f.Places, locationStrings(at)...)
		}
	}
	for i := range rules.errorRules {
		c := &rules.errorRules[i]
		add("error "+c.description, c.reaction, c.location)
	}
	add("a panic", rules.onPanic, s.locationOf("OnPanic"))
	add("an undecodable message", rules.onUndecodable, s.locationOf("OnUndecodable"))
	// Suggest MaxAttempts too, because DeadLetterTo alone dead-letters every message on
	// its first failure.
	f.Fix = "add DeadLetterTo and MaxAttempts, or give these failures the outcome AsDrop"
	if s.limits().Limited() {
		failures, f.Fix = append(failures, "a failed last attempt"), "add DeadLetterTo"
	}
	if len(failures) == 0 {
		return nil
	}
	f.Option, f.Warning, f.Risk = "DeadLetterTo", true, true
	f.Message = "there is no dead-letter destination, so these failures discard a message: " + strings.Join(failures, ", ")
	return []Finding{f}
}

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
