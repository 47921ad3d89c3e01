// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/plugin/probe"
	"github.com/longshore-go/longshore/internal/wire/convert"
)

// addJournalHint tells the user how to add a journal, in a Go program or in a service
// file.
const addJournalHint = "add a journal (journal.Open and WithJournal, or journal: {path: FILE})"

// The lines that fix a refusal. The longshore command translates each for service files.
const (
	journalLine    = `host.WithJournal(j), // in host.New, with j from journal.Open: keeps retries and dead letters`
	sharedLine     = `host.WithJournal(j), // in host.New, with j from pgjournal.Open: each replica sees the others' retries`
	deadLetterLine = `host.DeadLetterTo(endpoint.To("dead-letters")), // on the handler: publishes them; set MaxAttempts to retry first`
	localLine      = `host.LocalRetries(), // on the handler: keeps the message unacked until its retry`
	lossyLine      = `host.Lossy(), // on the handler: accepts the loss`
	keepOrderLine  = `host.KeepOrder(), // on the handler: later messages of the key wait for the retry`
	reorderLine    = `host.AllowReordering(), // on the handler: later messages may overtake it`
)

// chooseLine returns a fix that offers the given lines.
func chooseLine(lines ...string) string {
	return "add one of these lines:\n    " + strings.Join(lines, "\n    ")
}

// replicasNote follows a fix that could lead replicas to a journal each, where they cannot keep a key's order.
const replicasNote = "\n  replicas must share a PostgreSQL journal:\n    " + sharedLine

// journalFindings refuses a source that drops its overflow, unless there is a journal or the subscription
// is lossy. Failed messages could wait neither at such a source nor in a topic of its broker.
func (s *servedSubscription) journalFindings() []Finding {
	if !s.policy.Lossless || s.declared.Journal || !s.endpoint.spec.GetPublishing().GetDrops() {
		return nil
	}
	f := s.newFinding()
	f.Option, f.Places = "WithJournal", locationStrings(s.config.location)
	f.Message = "is missing, and this broker drops messages that wait, so a failure or an outage would lose them"
	f.Fix = chooseLine(journalLine, lossyLine) + replicasNote
	return []Finding{f}
}

// lossFindings refuses a subscription whose rules would lose failed messages. A lossy one gets
// warnings instead. It runs again with the capabilities that the source reports once it is open.
func (s *servedSubscription) lossFindings(profiles []core.Capabilities) (found []Finding) {
	if !s.policy.Lossless {
		return append(s.memoryWaitFindings(profiles), s.discardFindings(profiles)...)
	}
	if refusal := s.deadLetterRefusal(); refusal != nil && !hasDeadLetterQueue(profiles) {
		f := s.newFinding()
		f.Option, f.Message, f.Fix = "DeadLetterTo", refusal.Message, refusal.Fix
		found = append(found, f)
	}
	// The plan could keep the message unacked, as it does if a handler asks for a delay. Doing that for
	// every failure can fill the prefetch window, so the user must choose it.
	option, longest := s.longestDelay()
	if slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return s.acksBeforeCopy(c, longest) }) {
		f := s.newFinding()
		f.Option = option
		f.Message = fmt.Sprintf("a failed message would be acked and then wait up to %v in memory, so a crash would lose it", longest)
		f.Fix = chooseLine(journalLine, localLine, lossyLine)
		if s.rules().redirectsRetries() { // that contradicts LocalRetries
			f.Fix = chooseLine(journalLine, lossyLine)
		}
		f.Fix += replicasNote
		found = append(found, f)
	}
	return found
}

// deadLetterRefusal returns why the subscription cannot start if its broker has no dead-letter queue. It
// returns nil if the subscription needs none.
func (s *servedSubscription) deadLetterRefusal() *probe.Refusal {
	if !s.policy.Lossless || s.policy.DeadLetter || s.rules().shellFilter {
		return nil
	}
	fix := chooseLine(journalLine, lossyLine)
	// Offer a topic on the same endpoint only if it keeps messages that nobody reads yet.
	if convert.ToPublishing(s.endpoint.spec.GetPublishing()).Retains == core.RetainTransport {
		fix = chooseLine(journalLine, deadLetterLine, lossyLine)
	}
	return &probe.Refusal{Message: "there is no place for dead letters, so failed messages would be discarded", Fix: fix + replicasNote}
}

func hasDeadLetterQueue(profiles []core.Capabilities) bool {
	return !slices.ContainsFunc(profiles, func(c core.Capabilities) bool { return c.Reject != core.RejectDeadLetters })
}

// acksBeforeCopy reports whether a lossy retry after delay acks a message and keeps its only copy in memory.
func (s *servedSubscription) acksBeforeCopy(source core.Capabilities, delay time.Duration) bool {
	c := fate.Case{
		Source: source, Retry: s.retryRoute, Dead: s.deadLetterRoute, Attempt: fate.Attempt{Native: 1}, Journal: s.declared.Journal,
		Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, Cause: core.CauseError, After: delay},
	}
	policy := s.policy
	policy.Lossless = false
	var plan fate.Plan
	fate.BuildPlan(&policy, &c, &plan)
	return source.Ack != core.AckNone && plan.Notes&fate.NoteWindow != 0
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

// reorderingFindings refuses an ordering key unless the user has said what a retry does to its order.
// KeepOrder is no default, because it stops the intake while a shared journal is down.
func (s *servedSubscription) reorderingFindings() []Finding {
	rules, kind := s.rules(), s.config.handler.funcName
	chosen := rules.keepOrder || rules.allowReordering || rules.lossy
	if !rules.keyed() || chosen || rules.redirectsRetries() || kind == "HandleReply" {
		return nil
	}
	f := s.newFinding()
	f.Option, f.Message = rules.keyRule(), "newer messages would overtake one that is retried, so a key could end on an old value"
	f.Fix, f.Places = chooseLine(keepOrderLine, reorderLine), locationStrings(s.locationOf(f.Option))
	switch {
	case kind == "HandleBatch": // KeepOrder refuses batches
		f.Fix = "handle single messages with KeepOrder, or add this line:\n    " + reorderLine
	case !s.journal().IsShared():
		f.Fix += replicasNote
	}
	return []Finding{f}
}

// memoryWaitFindings warns if delayed retries are acked on a durable transport and then
// wait only in memory.
func (s *servedSubscription) memoryWaitFindings(profiles []core.Capabilities) []Finding {
	option, longest := s.longestDelay()
	loses := func(c core.Capabilities) bool {
		return c.Unsettled != core.UnsettledLost && s.acksBeforeCopy(c, longest)
	}
	if !slices.ContainsFunc(profiles, loses) {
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

// discardFindings lists, in one warning, the failures that discard a message because
// neither the subscription nor the transport has a dead-letter destination.
func (s *servedSubscription) discardFindings(profiles []core.Capabilities) []Finding {
	if s.policy.DeadLetter || hasDeadLetterQueue(profiles) {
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
