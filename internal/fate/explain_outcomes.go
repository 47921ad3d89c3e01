// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// plainRetry returns a retry outcome for which the handler requested no delay. If a
// Backoff is set, the outcome has the Backoff's maximum delay.
func (e *explainer) plainRetry() namedOutcome {
	retry := namedOutcome{outcome: core.Outcome{Kind: core.OutcomeRetry}}
	if e.policy.Backoff {
		retry.outcome = core.Outcome{Kind: core.OutcomeRetryAfter, After: e.declared.LongestBackoff}
		retry.delayLabel = "up to " + term.ShortDuration(e.declared.LongestBackoff)
	}
	return retry
}

func (e *explainer) outcomes() []namedOutcome {
	retry := e.plainRetry()
	named := func(name string, o namedOutcome, cause core.Cause) namedOutcome {
		o.name, o.outcome.Cause = name, cause
		return o
	}
	all := []namedOutcome{
		{name: "ack", outcome: core.Outcome{Kind: core.OutcomeAck}},
		{name: "drop", outcome: core.Outcome{Kind: core.OutcomeDrop}},
		named("retry", retry, core.CauseReturned),
	}
	all = append(all, e.delayOutcomes()...)
	all = append(all,
		namedOutcome{name: "dead-letter", outcome: core.Outcome{Kind: core.OutcomeDeadLetter}},
		namedOutcome{name: "leave", outcome: core.Outcome{Kind: core.OutcomeLeave}},
		named("error", retry, core.CauseError),
	)
	for _, errClass := range e.declared.Errors {
		all = append(all, named("error "+errClass.Match, e.reaction(errClass.Reaction, retry, retry), core.CauseError))
	}
	drop := namedOutcome{outcome: core.Outcome{Kind: core.OutcomeDrop}}
	return append(all,
		named("panic", e.reaction(e.declared.Panic, retry, retry), core.CausePanic),
		named("undecodable", e.reaction(e.declared.Undecodable, drop, retry), core.CauseUndecodable),
	)
}

// reaction returns the outcome that r assigns to a failure. If r is unset, it returns
// the fallback argument. If r asks for a retry without a delay, it returns the retry
// argument, which includes any Backoff.
func (e *explainer) reaction(r Reaction, fallback, retry namedOutcome) namedOutcome {
	switch r.Outcome.Kind {
	case core.OutcomeLeave:
		return fallback
	case core.OutcomeRetry:
		retry.lastAttempt = r.Spent
		return retry
	case core.OutcomeRetryAfter:
		return namedOutcome{outcome: r.Outcome, lastAttempt: r.Spent}
	default:
		return namedOutcome{outcome: r.Outcome}
	}
}

// delayOutcomes returns one retry-after outcome for each range of delays that can have
// its own plan. The ranges end at the source's delay limit, its ack timeout and the
// destination's delay limit.
func (e *explainer) delayOutcomes() []namedOutcome {
	var limits []time.Duration
	add := func(d time.Duration) {
		if d > 0 && !slices.Contains(limits, d) {
			limits = append(limits, d)
		}
	}
	add(e.source.MaxDelay)
	if !e.source.Extend {
		add(e.source.MaxHold)
	}
	if e.retry.State == RouteOpen {
		add(e.retry.Caps.MaxDelay)
	}
	slices.Sort(limits)
	const sample = time.Hour + 7 // an unusual value, so that it cannot equal a delay that the planner picks
	newOutcome := func(name string, d time.Duration) namedOutcome {
		return namedOutcome{name: name, outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: d}, delayLabel: "d"}
	}
	out := []namedOutcome{{name: "retry-after 0", outcome: core.Outcome{Kind: core.OutcomeRetryAfter}}}
	low := time.Duration(0)
	for _, limit := range limits {
		name := "retry-after d < " + term.ShortDuration(limit)
		if low > 0 {
			name = fmt.Sprintf("retry-after %s <= d < %s", term.ShortDuration(low), term.ShortDuration(limit))
		}
		out = append(out, newOutcome(name, low+(limit-low+1)/2))
		low = limit
	}
	if low == 0 {
		return append(out, newOutcome("retry-after d", sample))
	}
	return append(out, newOutcome("retry-after d >= "+term.ShortDuration(low), low+sample))
}

// joinDelays merges the labels of two adjacent delay ranges.
func joinDelays(a, b string) string {
	from, _, ok := strings.Cut(strings.TrimPrefix(a, "retry-after "), " <= d")
	_, to, bounded := strings.Cut(b, " < ")
	switch {
	case a == "retry-after 0" && bounded:
		return "retry-after d < " + to
	case a == "retry-after 0" || !bounded && !ok && !strings.Contains(a, ">="):
		return "retry-after d"
	case ok && bounded:
		return "retry-after " + from + " <= d < " + to
	case bounded:
		return "retry-after d < " + to
	default:
		return "retry-after d >= " + from
	}
}
