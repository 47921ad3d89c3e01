// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// reachableDeliveries is the highest delivery limit that is reported as a risk. Restarts alone are
// unlikely to use up a higher one.
const reachableDeliveries = 10_000

// Risks returns a warning for each way in which the plans that [Explain] describes lose
// messages or multiply retries. The warning about the source itself has no Option.
//
// Risks assumes that brokers keep what they have confirmed, that an outcome of drop or ack is
// deliberate, and that senders use a capability set with acks if the source has one.
func Risks(p Policy, profiles []core.Capabilities, retry, dead Route, d Declared) []core.Finding {
	c := checker{policy: p, retry: retry, dead: dead, declared: d}
	hasAcks := slices.ContainsFunc(profiles, func(s core.Capabilities) bool { return s.Ack != core.AckNone })
	for i := range profiles {
		r := riskFinder{&c, &explainer{policy: &p, source: &profiles[i], retry: &retry, dead: &dead, declared: &d}}
		guarantees := r.e.guarantees()
		mayLose := func(stage core.Stage) bool {
			return slices.ContainsFunc(guarantees, func(g core.Guarantee) bool { return g.Crash == core.PartyHost && g.Stage == stage && g.MayLose })
		}
		if mayLose(core.StageInFlight) && (!hasAcks || profiles[i].Ack != core.AckNone) {
			c.addWarning("", "a crash loses the messages in flight, because this source does not redeliver them",
				"use a source that redelivers unacked messages")
		}
		r.checkOutcomes(mayLose(core.StageRetryWaiting))
		r.checkRoutes()
		r.checkDeliveries()
		c.checkAckTimeout(&profiles[i])
	}
	return slices.DeleteFunc(c.findings, func(f core.Finding) bool { return !f.Warning })
}

// riskFinder collects the risks of one capability set.
type riskFinder struct {
	*checker
	e *explainer
}

// checkOutcomes follows the plan of every outcome and attempt. The argument losesWaiting says
// whether a crash of the host can lose a waiting retry.
func (r riskFinder) checkOutcomes(losesWaiting bool) {
	var discarded []string
	for _, result := range r.e.outcomes() {
		for _, class := range r.e.attemptClasses() {
			c, plan, _ := r.e.decide(result, class)
			path := plan.successPath()
			logs := func(code LogCode) bool {
				return slices.ContainsFunc(path, func(d Done) bool { return d.Step.Code == code })
			}
			switch retries := c.Outcome.Kind == core.OutcomeRetry || c.Outcome.Kind == core.OutcomeRetryAfter; {
			case logs(LogCapReject), logs(LogRefused):
				if name := discardName(result, &plan); c.Source.Reject != core.RejectDeadLetters && !slices.Contains(discarded, name) {
					discarded = append(discarded, name)
				}
			case retries && logs(LogUnsettled):
				r.addWarning("LocalRetries", "failed messages are not retried, because this source cannot requeue them", "set LocalRetries")
			case !r.declared.Journal && makesCopy(path) && c.Retry.Caps.Retains == core.RetainProcess,
				losesWaiting && (plan.Notes&NoteWindow != 0 || path.has(ActRedeliver)):
				r.addWarning("WithJournal", "retries wait only in memory, so a crash loses them", "add a journal with WithJournal")
			}
		}
	}
	if len(discarded) > 0 {
		// Without a retry limit, a dead-letter destination would take every message on its first failure.
		fix := "add StoreDeadLetters or DeadLetterTo"
		if !r.policy.hasLimit() {
			fix = "set MaxAttempts, and " + fix
		}
		r.addWarning("DeadLetterTo", "there is no dead-letter destination, so these discard a message: "+strings.Join(discarded, ", "), fix)
	}
	if r.declared.Undecodable == (Reaction{}) {
		r.addWarning("OnUndecodable", "undecodable messages are discarded by default", "set it to AsDeadLetter, or to AsDrop to accept that")
	}
}

// discardName names the failure for which a plan gives up on a message.
func discardName(result namedOutcome, plan *Plan) string {
	switch {
	case result.name == "dead-letter":
		return "a handler's request to dead-letter it"
	case result.lastAttempt || plan.Notes&NoteCap == 0:
		return result.name
	default:
		return "a failed last attempt"
	}
}

// checkRoutes checks where copies, dead letters and the handler's outputs go.
func (r riskFinder) checkRoutes() {
	check := func(option, noun string, to *Route, journaled bool, fix string) {
		kept := to.Caps.Retains == core.RetainTransport && to.Caps.Confirms >= core.ConfirmHandedOver || to.Caps.Retains == core.RetainProcess && journaled
		// A non-persistent session also loses the messages sent to it, but the warning about the source covers that.
		sameCause := to.Own && r.e.source.Ack != core.AckNone && r.e.source.Unsettled == core.UnsettledLost
		if to.State == RouteOpen && !kept && !sameCause {
			r.addWarning(option, fmt.Sprintf("%s go to %s, where nothing keeps them if the receiver is down or crashes",
				noun, destinationLabel(to, "the sender")), fix)
		}
	}
	const store = "use a destination that stores messages"
	retryLocally := "set LocalRetries"
	if r.policy.RetryTo {
		retryLocally = "replace RetryTo with LocalRetries"
	}
	longest := r.e.longestRetryPlan()
	switch {
	case r.e.describeCopyRisks() != "":
		message := "retries are republished as copies, which multiply if several services fail one message"
		if r.retry.Drops {
			message += ", and which a full broker queue can drop"
		}
		r.addWarning("RetryTo", message, retryLocally)
	case !r.retry.Local && makesCopy(longest.successPath()):
		check("RetryTo", "retry copies", &r.retry, true, retryLocally) // assume a journal, because checkOutcomes reports a missing one
	}
	check("DeadLetterTo", "dead letters", &r.dead, r.declared.Journal, "use StoreDeadLetters, or choose a destination that stores messages")
	check("Forward", "forwarded messages", &r.declared.Forward, false, store)
	check("ReplyTo", "replies", &r.declared.Reply, false, store)
	for i := range r.declared.Publishes {
		check("Publishes", "published messages", &r.declared.Publishes[i], false, store)
	}
}

// checkDeliveries checks that the host removes a message before the source's delivery limit
// does. [Check] covers failed attempts, but restarts use up deliveries too.
func (r riskFinder) checkDeliveries() {
	limit, attempts := r.e.source.MaxDeliveries, r.policy.MaxAttempts
	removedFirst := r.policy.Local && r.retry.Store || attempts > 0 && attempts < limit
	if limit > 0 && limit <= reachableDeliveries && r.e.source.Reject != core.RejectDeadLetters && !removedFirst {
		r.addWarning("MaxAttempts", fmt.Sprintf("the broker discards a message after %d deliveries, and each restart uses one", limit),
			fmt.Sprintf("set MaxAttempts below %d, or remove the broker's limit", limit))
	}
}
