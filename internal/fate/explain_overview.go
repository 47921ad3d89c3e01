// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

func (e *explainer) overview(route Choice, guarantees []core.Guarantee) core.Overview {
	return core.Overview{
		Capabilities: fmt.Sprintf("acks: %s, nacks: %s, counts redeliveries: %s, own address: %s",
			yesNo(e.source.Ack != core.AckNone), yesNo(e.source.Requeue != core.RequeueNone), yesNo(e.source.Counts == core.CountNative),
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
func profileName(profiles []core.Capabilities, i int) string {
	switch {
	case len(profiles) == 1:
		return ""
	case len(profiles) > 2 || (profiles[0].Ack == core.AckNone) == (profiles[1].Ack == core.AckNone):
		return fmt.Sprintf("capability set %d", i+1)
	case profiles[i].Ack == core.AckNone:
		return "no acks"
	default:
		return "with acks"
	}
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
	case e.source.Counts == core.CountNative:
		counter = "; the transport counts attempts"
	case route.Kind == core.RetryCopy:
		counter = "; the host counts attempts"
	}
	switch route.Kind {
	case core.RetryLocal:
		return "local" + because + e.describeLocalRetries()
	case core.RetryCopy:
		return "republished copies" + because + counter
	case core.RetryNack:
		return "native nacks" + because + counter
	case core.RetryTimeout:
		return "redelivery after the ack timeout" + because + counter
	default:
		return "none" + because
	}
}

func (e *explainer) describeHostCrash(guarantees []core.Guarantee) string {
	host := map[core.Stage]core.Guarantee{}
	for _, g := range guarantees {
		if g.Crash == core.PartyHost {
			host[g.Stage] = g
		}
	}
	text := "Unacked messages are redelivered, so duplicates are possible."
	if host[core.StageInFlight].MayLose {
		text = "In-flight messages are LOST."
	}
	longest := e.longestRetryPlan()
	switch waiting, ok := host[core.StageRetryWaiting]; {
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
	if !host[core.StageInFlight].MayDuplicate && host[core.StageRetrySent].MayDuplicate {
		text += " Retries can be duplicated."
	}
	var lost []string
	for stage, name := range map[core.Stage]string{core.StageRetrySent: "retries", core.StageDeadLetter: "dead letters", core.StageOutput: "outputs"} {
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
