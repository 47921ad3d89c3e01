// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
)

// addJournal is the advice for both Go programs and service files.
const addJournal = "add a journal (journal.Open and WithJournal, or journal: {path: FILE})"

// waitFindings warns when a configured delay moves messages from a durable transport
// into memory.
func (s *subscribed) waitFindings(profiles []core.Capabilities) []Finding {
	option, longest := s.longestDelay()
	if !slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return s.waitsInMemory(c, longest) }) {
		return nil
	}
	cause := "a crash"
	switch limit, retains := s.on.run.opts.drainLimit, s.retry.Caps.Retains; {
	case retains == core.RetainProcess:
		cause += " or a shutdown"
	case retains == core.RetainNothing && limit > 0 && limit <= longest:
		cause += fmt.Sprintf(", or a shutdown that exceeds the drain limit of %v,", limit)
	}
	f := s.at()
	f.Option, f.Warning, f.Fix = option, true, addJournal
	f.Message = fmt.Sprintf("retried messages are acked and then wait up to %v in memory instead of in the transport: %s loses them", longest, cause)
	return []Finding{f}
}

// longestDelay returns the longest configured retry delay and the rule that sets it.
func (s *subscribed) longestDelay() (option string, longest time.Duration) {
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

// waitsInMemory reports whether a retry after delay is a copy that waits in
// memory while its original is gone from a source that would have kept it.
func (s *subscribed) waitsInMemory(source core.Capabilities, delay time.Duration) bool {
	if source.Ack == core.AckNone || source.Unsettled == core.UnsettledLost {
		return false
	}
	c := core.Case{
		Source: source, Retry: s.retry, Dead: s.dead, Attempt: core.Attempt{Native: 1}, Journal: s.declared.Journal,
		Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, Cause: core.CauseError, After: delay},
	}
	var plan core.Plan
	core.Decide(&s.policy, &c, &plan)
	return plan.Notes&core.NoteWindow != 0
}

// discardFindings lists, in one warning, the failures that discard a message because
// neither the subscription nor the transport has a dead-letter destination.
func (s *subscribed) discardFindings(profiles []core.Capabilities) []Finding {
	if s.policy.DeadLetter || !slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return c.Reject != core.RejectDeadLetters }) {
		return nil
	}
	f, rules := s.at(), s.rules()
	var failures []string
	add := func(failure string, r Reaction, at place) {
		if r != AsDeadLetter && r != NeverRetry {
			return
		}
		if failures = append(failures, failure); !slices.Contains(f.Places, string(at)) {
			f.Places = append(f.Places, places(at)...)
		}
	}
	for i := range rules.errors {
		c := &rules.errors[i]
		add("error "+c.words, c.reaction, c.place)
	}
	add("a panic", rules.panics, s.placeOf("OnPanic"))
	add("an undecodable message", rules.undecodable, s.placeOf("OnUndecodable"))
	// Without a limit, a dead-letter destination would end all retries.
	f.Fix = "add DeadLetterTo and MaxAttempts, or give these failures the outcome AsDrop"
	if s.policy.MaxAttempts > 0 || s.policy.Elapsed {
		failures, f.Fix = append(failures, "a failed last attempt"), "add DeadLetterTo"
	}
	if len(failures) == 0 {
		return nil
	}
	f.Option, f.Warning = "DeadLetterTo", true
	f.Message = "there is no dead-letter destination, so these failures discard a message: " + strings.Join(failures, ", ")
	return []Finding{f}
}

// checkCounts warns when dead letters arrive with an attempt count that already
// exhausts their reader's limit. A limit of 1 is taken as deliberate.
func (r *run) checkCounts() (found []Finding) {
	dead := deadLetters()
	dead.exactly = true
	come := make(map[*subscribed]uint32) // the most attempts that dead letters come with
	from := make(map[*subscribed][]string)
	for _, s := range r.subs {
		if dead.to(s).IsZero() || s.dead.Caps.Headers == core.HeadersNone {
			continue
		}
		n := s.lastAttempt()
		readers, _ := r.readers(s, dead)
		for _, reader := range readers {
			if n > 0 && reader != s {
				come[reader] = max(come[reader], n)
				from[reader] = append(from[reader], s.sub.name)
			}
		}
	}
	for _, s := range r.subs {
		n, limit := come[s], s.rules().maxAttempts
		native := slices.ContainsFunc(s.profiles, func(c core.Capabilities) bool { return c.Counts == core.CountNative })
		// Capabilities do not say that a file group continues from the count header.
		if n == 0 || limit <= 1 || limit > n || native && (s.on.plugin() != "file" || s.rules().local) {
			continue
		}
		f := s.at()
		f.Option, f.Warning, f.Places = "MaxAttempts", true, places(s.placeOf("MaxAttempts"))
		f.Message = fmt.Sprintf("dead letters from %s keep their attempt count of %d, so a limit of %d allows no retry",
			strings.Join(from[s], ", "), n, limit)
		f.Fix = fmt.Sprintf("use the sum, MaxAttempts(%d), or MaxElapsed", uint64(n)+uint64(limit))
		found = append(found, f)
	}
	return found
}

// lastAttempt returns the attempt count that dead letters carry, or 0 if unknown.
func (s *subscribed) lastAttempt() uint32 {
	if s.policy.MaxAttempts == 0 && !s.policy.Elapsed {
		return 1
	}
	return s.policy.MaxAttempts
}
