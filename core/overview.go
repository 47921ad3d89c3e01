// SPDX-License-Identifier: Apache-2.0

package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Overview describes a capability set's plans in English. The wording may change
// between releases; programs should read Profile.Rows and Profile.Guarantees.
type Overview struct {
	Capabilities string        `json:"capabilities"` // those that decide how retries work
	Retries      string        `json:"retries"`      // the mechanism, the reason for it, and who counts attempts
	Results      []OverviewRow `json:"results"`
	Crash        string        `json:"crash"` // the guarantees for a crash of the host
	// Journal says what the journal does, or what shutdown does without one. It is
	// empty if the subscription would store nothing.
	Journal string `json:"journal,omitempty"`
	// Copies names the risks of republishing retries to a destination that other services can
	// read, and the fix. It is empty if there are none.
	Copies string `json:"copies,omitempty"`
}

// OverviewRow lists what happens after a handler result.
type OverviewRow struct {
	Result string   `json:"result"`
	Steps  []string `json:"steps,omitempty"`
}

func (x *explainer) overview(guarantees []Guarantee) Overview {
	return Overview{
		Capabilities: fmt.Sprintf("acks: %s, nacks: %s, counts redeliveries: %s, own address: %s",
			yesNo(x.s.Ack != AckNone), yesNo(x.s.Requeue != RequeueNone), yesNo(x.s.Counts == CountNative),
			cmp.Or(shorten(x.s.Address), "none")),
		Retries: x.retryMechanism(),
		Results: x.results(),
		Crash:   x.crashText(guarantees),
		Journal: x.journalText(),
		Copies:  x.copiesText(),
	}
}

// profileName names the i-th capability set by what distinguishes it.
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

// retryMechanism says how a first failure is retried, and why.
func (x *explainer) retryMechanism() string {
	_, plan, _ := x.decide(x.plainRetry(), x.classes()[0])
	path := plan.successPath()
	counter := "attempts are not counted"
	switch {
	case x.s.Recounts:
		counter = "the transport counts attempts, but a restart or reconnect can reset the count"
	case x.s.Counts == CountNative:
		counter = "the transport counts attempts"
	case copying(path):
		counter = "the host counts attempts"
	}
	switch {
	case plan.Notes&NoteCap != 0:
		return "none, because the attempt limit is 1"
	case x.local(path):
		return x.localMechanism()
	case copying(path):
		return "republished copies, because the transport " + x.copyReason() + "; " + counter
	case path.has(ActRequeue):
		return "native nacks, because the transport can requeue; " + counter
	case x.p.DeadLetter && !x.p.capped():
		return "none, because a dead-letter destination is set without an attempt limit"
	case x.retry.State == RouteRefused:
		return "none, because the retry destination was refused"
	case x.s.Unsettled == UnsettledOnTimeout && path.has(ActRelease):
		return "redelivery after the ack timeout, because the transport has no nack; " + counter
	case x.p.Empty():
		return "none, because the transport has no nack and no retry policy is set"
	default:
		return "none, because the transport has no nack and copies cannot be used"
	}
}

// copyReason names the missing capability that makes copies necessary.
func (x *explainer) copyReason() string {
	switch {
	case x.s.Requeue == RequeueNone:
		return "has no nack"
	case x.p.capped():
		return "does not count redeliveries"
	default:
		return "cannot delay a nack that long"
	}
}

// crashText puts the guarantees for a host crash into sentences.
func (x *explainer) crashText(guarantees []Guarantee) string {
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
	longest := x.longestRetry()
	switch waiting, ok := host[StageRetryWaiting]; {
	case !ok:
	case waiting.MayLose && longest.Notes&NoteWindow != 0 && x.retry.Caps.MaxDelay > 0:
		text += " Retries waiting " + shortDuration(x.retry.Caps.MaxDelay) + " or more are LOST without a journal."
	case waiting.MayLose && longest.Notes&NoteWindow != 0:
		text += " Waiting retries are LOST without a journal."
	case waiting.MayLose && longest.successPath().has(ActRedeliver):
		text += " Waiting retries are LOST without a journal."
	case longest.successPath().has(ActRedeliver):
		text += " Waiting retries come back at once, and their local attempts are forgotten."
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
		text += " " + sentence(joinList(lost, "and")) + " already sent can be LOST."
	}
	return text
}

// longestRetry returns the plan for a first failure with the longest delay.
func (x *explainer) longestRetry() Plan {
	delays := x.delays()
	_, plan, _ := x.decide(delays[len(delays)-1], x.classes()[0])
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
