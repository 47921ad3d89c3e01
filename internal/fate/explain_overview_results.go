// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// resultGroup is a set of handler results that lead to the same steps.
type resultGroup struct {
	names []string
	rows  []core.OverviewRow // one row for each range of attempts; Result labels the range
}

// results returns the overview's rows, the most important first.
func (e *explainer) results() []core.OverviewRow {
	var common, errorClasses, delays []resultGroup
	for _, result := range e.outcomes() {
		g := resultGroup{[]string{resultName(result.name)}, e.rowsByAttempt(result)}
		switch {
		case result.name == "leave", result.name == "retry-after 0": // skip these, which appear only in the full table
		case strings.HasPrefix(result.name, "error "):
			errorClasses = append(errorClasses, g)
		case strings.HasPrefix(result.name, "retry-after"):
			g.rows = g.rows[:1] // omit the row for the last attempt, which would repeat that of a plain retry
			if n := len(delays); n > 0 && g.sameSteps(delays[n-1]) {
				delays[n-1].names[0] = joinDelays(delays[n-1].names[0], result.name)
			} else {
				delays = append(delays, g)
			}
		default:
			if i := slices.IndexFunc(common, g.sameSteps); i >= 0 {
				common[i].names = append(common[i].names, g.names...)
			} else {
				common = append(common, g)
			}
		}
	}
	for _, g := range delays {
		g.names[0] = strings.Replace(g.names[0], "retry-after", "retry after delay", 1)
	}
	var out []core.OverviewRow
	for _, g := range slices.Concat(common, errorClasses, delays) {
		for _, r := range g.rows {
			name := joinList(g.names, "or")
			if r.Result != "" {
				name += " (" + r.Result + ")"
			}
			out = append(out, core.OverviewRow{Result: name, Steps: r.Steps})
		}
	}
	if e.declared.Snooze.Times > 0 {
		out = append(out, core.OverviewRow{Result: "snooze", Steps: []string{"wait", "run again without counting an attempt"}})
	}
	if limit := e.policy.MaxAttempts; e.skipsHandlerOverLimit() && limit < math.MaxUint32 {
		steps := e.describeSteps(namedOutcome{}, attemptClass{attempt: Attempt{Native: limit + 1}})
		out = append(out, core.OverviewRow{Result: fmt.Sprintf("not run (redelivered after attempt %d)", limit), Steps: steps})
	}
	return out
}

func (g resultGroup) sameSteps(o resultGroup) bool {
	return slices.EqualFunc(g.rows, o.rows, func(a, b core.OverviewRow) bool {
		return a.Result == b.Result && slices.Equal(a.Steps, b.Steps)
	})
}

// resultName turns a [core.Row.Outcome] into a label for the overview. An outcome that
// matches one error value, "error Is(...)", is labeled with that error's message.
func resultName(outcome string) string {
	if outcome == "ack" {
		return "success"
	}
	if message, ok := strings.CutPrefix(outcome, "error Is("); ok {
		outcome = strings.TrimSuffix(message, ")")
	}
	return term.ShortName(outcome)
}

// rowsByAttempt returns two rows for an outcome: the steps for early attempts and those
// for the last. It returns one row if the steps are the same.
func (e *explainer) rowsByAttempt(result namedOutcome) []core.OverviewRow {
	classes := slices.DeleteFunc(e.attemptClasses(), func(c attemptClass) bool { return c.name == "over cap" })
	first, last := e.describeSteps(result, classes[0]), e.describeSteps(result, classes[len(classes)-1])
	if slices.Equal(first, last) {
		return []core.OverviewRow{{Steps: first}}
	}
	early, late := "first time", "later"
	limit, elapsed := e.policy.MaxAttempts, term.ShortDuration(e.declared.MaxElapsed)
	switch {
	case limit > 0:
		early, late = "attempt 1", fmt.Sprintf("attempt %d", limit)
		if limit > 2 {
			early = fmt.Sprintf("attempts 1-%d", limit-1)
		}
		if e.policy.Elapsed {
			late += " or after " + elapsed
		}
	case e.policy.Elapsed:
		early, late = "within "+elapsed, "after "+elapsed
		first = e.describeSteps(result, classes[1]) // describe a later attempt, which shows the minimum retry delay
	}
	return []core.OverviewRow{{Result: early, Steps: first}, {Result: late, Steps: last}}
}

// describeSteps describes a plan's steps in English. It omits log steps, releases and
// journal row deletions.
func (e *explainer) describeSteps(result namedOutcome, class attemptClass) []string {
	c, plan, names := e.decide(result, class)
	path := plan.successPath()
	var words []string
	switch {
	case path.has(ActStop) && c.Outcome.Kind != core.OutcomeFailFast:
		return []string{"shut down the service"}
	case result.name == "ack":
		words = e.describeOutputs()
	case c.Outcome.Kind != core.OutcomeAck && !needsAnotherDelivery(path, &c) && !path.has(ActReject):
		words = []string{"discard"}
	}
	for _, d := range path {
		words = append(words, e.describeAction(d.Step, &c, names.Delay(d.Step.Delay))...)
	}
	switch ending := EndingOf(path, len(path), core.PartyNobody, &c); {
	case e.retriesLocally(path):
		words = append(words, e.describeLocalSteps(path, names)...)
	case ending == core.EndingLost:
		words = append(words, "the message is LOST")
	case ending == core.EndingKept && path.has(ActRelease):
		words = append(words, "leave unacked until "+e.redeliveryEvent())
	}
	return words
}

func (e *explainer) describeAction(s Step, c *Case, delay string) []string {
	publish := "republish to "
	if s.To == TargetDead {
		publish = "publish to "
	}
	publish += destinationLabel(c.route(s.To), "a computed destination")
	delayed := ""
	if s.Delay > 0 {
		delayed = " with delay " + delay
	}
	switch s.Do {
	case ActAck:
		return []string{core.VerdictAck.String()}
	case ActReject:
		if e.source.Reject == core.RejectDeadLetters {
			return []string{"reject to the broker's dead-letter queue"}
		}
		return []string{"reject"}
	case ActRequeue:
		return []string{"nack" + delayed}
	case ActHold:
		return []string{"wait " + delay}
	case ActStore:
		if s.To == TargetDead && c.Dead.Store {
			return []string{"store as a dead letter"}
		}
		return []string{"store in the journal"}
	case ActPublish:
		return []string{publish + delayed}
	case ActPublishLater:
		return []string{"wait " + delay, publish}
	case ActStop:
		return []string{"shut down the service"}
	default:
		return nil
	}
}

// describeOutputs describes the publishes that precede the ack of a success.
func (e *explainer) describeOutputs() []string {
	var words []string
	if e.declared.Inbox {
		words = append(words, "commit the inbox transaction")
	}
	for _, pub := range e.outputs() {
		verb := "publish to "
		switch pub.to {
		case &e.declared.Forward:
			verb = "forward to "
		case &e.declared.Reply:
			verb = "reply to "
		}
		words = append(words, verb+destinationLabel(pub.to, "the sender"))
	}
	return words
}

func (e *explainer) redeliveryEvent() string {
	switch e.source.Unsettled {
	case core.UnsettledOnRebalance:
		return "the group rebalances"
	case core.UnsettledOnResume:
		return "the session resumes"
	case core.UnsettledOnTimeout:
		return "the " + term.ShortDuration(e.source.MaxHold) + " ack timeout"
	default:
		return "the connection closes"
	}
}

// destinationLabel names a destination, with its endpoint if that is not the source's.
func destinationLabel(r *Route, unnamed string) string {
	switch {
	case r.To.Name == "":
		return unnamed
	case r.Own || r.To.Endpoint == "":
		return term.ShortName(r.To.Name)
	default:
		return term.ShortName(r.To.Name) + " on " + term.ShortName(r.To.Endpoint)
	}
}
