// SPDX-License-Identifier: Apache-2.0

package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/text/term"
)

func (e *explainer) overview(route Choice, guarantees []Guarantee) Overview {
	return Overview{
		Capabilities: fmt.Sprintf("acks: %s, nacks: %s, counts redeliveries: %s, own address: %s",
			yesNo(e.source.Ack != AckNone), yesNo(e.source.Requeue != RequeueNone), yesNo(e.source.Counts == CountNative),
			cmp.Or(term.ShortName(e.source.Address), "none")),
		Retries: e.describeRetries(route),
		Results: e.results(),
		Crash:   e.describeHostCrash(guarantees),
		Journal: e.describeJournal(),
		Copies:  e.describeCopyRisks(),
		Outage:  e.describeOutage(),
	}
}

// profileName returns a name for profiles[i] that distinguishes it from the other
// profiles, or "" if it is the only one.
func profileName(profiles []Capabilities, i int) string {
	switch {
	case len(profiles) == 1:
		return ""
	case len(profiles) > 2 || (profiles[0].Ack == AckNone) == (profiles[1].Ack == AckNone):
		return fmt.Sprintf("capability set %d", i+1)
	case profiles[i].Ack == AckNone:
		return "no acks"
	default:
		return "with acks"
	}
}

// firstRetryRoute returns the route that the plan for a first failure takes.
func (e *explainer) firstRetryRoute() RetryKind {
	_, plan, _ := e.decide(e.plainRetry(), e.attemptClasses()[0])
	switch path := plan.successPath(); {
	case plan.Notes&NoteCap != 0, e.policy.neverRetries():
		return RetryNone
	case e.retriesLocally(path):
		return RetryLocal
	case makesCopy(path):
		return RetryCopy
	case path.has(ActRequeue):
		return RetryNack
	case e.source.Unsettled == UnsettledOnTimeout && path.has(ActRelease):
		return RetryTimeout
	}
	return RetryNone
}

// route returns the retry route of the explainer's capability set, which is one of profiles.
func (e *explainer) route(profiles []Capabilities) Choice {
	choice := ChooseRoute(*e.policy, append([]Capabilities{*e.source}, profiles...), *e.declared)
	if taken := e.firstRetryRoute(); taken != choice.Kind {
		// The host passes the route that ChooseRoute selects, but other callers of Explain may pass another.
		return Choice{Kind: taken, Reason: "the given policy and destinations lead to that"}
	}
	return choice
}

// describeRetries says how a first failure is retried, why, and who counts the attempts.
func (e *explainer) describeRetries(route Choice) string {
	because := ", because " + route.Reason
	counter := "; attempts are not counted"
	switch {
	case e.source.Recounts:
		counter = "; the transport counts attempts, but a restart or reconnect can reset the count"
	case e.source.Overcounts:
		counter = "; the transport counts attempts, and a restart counts one for each prefetched message"
	case e.source.Counts == CountNative:
		counter = "; the transport counts attempts"
	case route.Kind == RetryCopy:
		counter = "; the host counts attempts"
	}
	switch route.Kind {
	case RetryLocal:
		return "local" + because + e.describeLocalRetries()
	case RetryCopy:
		return "republished copies" + because + counter
	case RetryNack:
		return "native nacks" + because + counter
	case RetryTimeout:
		return "redelivery after the ack timeout" + because + counter
	default:
		return "none" + because
	}
}

func (e *explainer) describeHostCrash(guarantees []Guarantee) string {
	host := map[Stage]Guarantee{}
	for _, g := range guarantees {
		if g.Crash == PartyHost {
			host[g.Stage] = g
		}
	}
	text := "Unacked messages are redelivered, so duplicates are possible."
	if host[StageInFlight].MayLose {
		text = "In-flight messages are LOST."
	}
	longest := e.longestRetryPlan()
	switch waiting, ok := host[StageRetryWaiting]; {
	case !ok:
	case waiting.MayLose && longest.Notes&NoteWindow != 0 && e.retry.Caps.MaxDelay > 0:
		text += " Retries waiting " + term.ShortDuration(e.retry.Caps.MaxDelay) + " or more are LOST without a journal."
	case waiting.MayLose && longest.Notes&NoteWindow != 0:
		text += " Waiting retries are LOST without a journal."
	case waiting.MayLose && longest.successPath().has(ActRedeliver):
		text += " Waiting retries are LOST without a journal."
	case longest.successPath().has(ActRedeliver):
		text += " Waiting retries are redelivered at once and lose their local attempt count."
	case waiting.MayLose:
		text += " Waiting retries can be LOST."
	case longest.successPath().has(ActStore):
		text += " Waiting retries survive in the journal."
	default:
		text += " Waiting retries survive."
	}
	if !host[StageInFlight].MayDuplicate && host[StageRetrySent].MayDuplicate {
		text += " Retries can be duplicated."
	}
	var lost []string
	for stage, name := range map[Stage]string{StageRetrySent: "retries", StageDeadLetter: "dead letters", StageOutput: "outputs"} {
		if host[stage].MayLose {
			lost = append(lost, name)
		}
	}
	if len(lost) > 0 {
		slices.Sort(lost)
		text += " " + term.Capitalize(joinList(lost, "and")) + " already sent can be LOST."
	}
	return text
}

// longestRetryPlan returns the plan for a first failure with the longest delay.
func (e *explainer) longestRetryPlan() Plan {
	delays := e.delayOutcomes()
	_, plan, _ := e.decide(delays[len(delays)-1], e.attemptClasses()[0])
	return plan
}

// joinList joins one or more words as in "a, b or c".
func joinList(words []string, conjunction string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
