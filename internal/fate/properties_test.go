// SPDX-License-Identifier: Apache-2.0

//go:build !race

package fate_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// A property is checked on every plan, or on every path of every plan. It returns the
// violation, or "".
type property struct {
	name   string
	onPlan func(s *decision) string
	onPath func(s *decision, path fate.Path) string
}

// properties lists the invariants that are checked together, in one pass over the cases.
var properties = []property{
	{name: "one verdict", onPath: oneVerdict},
	{name: "verdicts within capabilities", onPlan: verdictsWithinCapabilities},
	{name: "no ack before confirmation", onPath: noAckBeforeConfirmation},
	{name: "no retry copy if the source counts deliveries", onPlan: noCopyWhereTheSourceCounts},
	{name: "losses are logged", onPath: lossesAreLogged},
	{name: "delays fit the limits", onPath: delaysFitTheLimits},
	{name: "well formed", onPlan: wellFormed},
	{name: "fate before the first step", onPath: fateBeforeTheFirstStep},
	{name: "empty policy publishes nothing", onPlan: emptyPolicyPublishesNothing},
	{name: "pure", onPlan: pure},
	{name: "Spent acts like the attempt limit", onPlan: spentActsLikeAttemptLimit},
	{name: "a time limit acts like an attempt limit", onPlan: timeLimitActsLikeAttemptLimit},
	{name: "logs are not repeated", onPath: logsAreNotRepeated},
	{name: "no orphaned journal rows", onPath: noOrphanedRows},
	{name: "a crash loses nothing", onPath: crashLosesNothing},
	{name: "local retries publish nothing", onPlan: localRetriesPublishNothing},
	{name: "local retries replace only copies", onPlan: localRetriesReplaceOnlyCopies},
	{name: "no duplicates without a failure", onPlan: noDuplicatesWithoutFailure},
}

// stride is the sampling interval over the cases. It is coprime to the size of every
// dimension, so all pairs of values occur. The pass uses one goroutine, so it is not
// run under the slow race detector.
const stride = 401

// step returns the sampling interval.
func step() int {
	if os.Getenv("LONGSHORE_EVERY_CASE") != "" {
		return 1 // takes minutes
	}
	return stride
}

func TestEveryPlanHasTheProperties(t *testing.T) {
	found := map[string]string{} // the first violation of each property
	note := func(name, why string, s *decision, path fate.Path) {
		if why == "" || found[name] != "" {
			return
		}
		if path != nil {
			why += "\non the path " + path.String()
		}
		found[name] = why + "\n" + s.String()
	}
	plans, paths := 0, 0
	// Many cases have the same pathInputs, so check the paths only once for each distinct value.
	seen := map[pathInputs]bool{}
	for s := range everyDecision(step()) {
		plans++
		for _, p := range properties {
			if p.onPlan != nil {
				note(p.name, p.onPlan(s), s, nil)
			}
		}
		k := pathInputsOf(s)
		if seen[k] {
			continue
		}
		seen[k] = true
		everyPath(&s.plan, func(path fate.Path) {
			paths++
			for _, p := range properties {
				if p.onPath != nil {
					note(p.name, p.onPath(s, path), s, path)
				}
			}
		})
	}
	t.Logf("%d capability sets, %d plans, %d of them different, %d paths", len(validSets()), plans, len(seen), paths)
	for _, p := range properties {
		if why := found[p.name]; why != "" {
			t.Errorf("%s: %s", p.name, why)
		}
	}
}

// No plan exceeds MaxSteps, whatever the outcome and its cause. BuildPlan would panic if one did.
func TestPlansFitInMaxSteps(t *testing.T) {
	longest, take := uint8(0), everyNth(step())
	var plan fate.Plan
	for _, s := range validSets() {
		for _, p := range everyPolicy() {
			for kind := range core.OutcomeFailFast + 1 {
				for cause := range core.CauseReplyFailed + 1 {
					for _, after := range []time.Duration{0, 5 * time.Second, 20 * time.Second, time.Hour} {
						o := core.Outcome{Kind: kind, Cause: cause, After: after}
						for c := range everyCase(s, p, o, take) {
							fate.BuildPlan(&p, &c, &plan)
							longest = max(longest, plan.N)
						}
					}
				}
			}
		}
	}
	t.Logf("the longest plan has %d of %d steps", longest, fate.MaxSteps)
}

// pathInputs holds the inputs that path properties depend on.
type pathInputs struct {
	plan    fate.Plan
	source  core.Capabilities
	outcome core.Outcome
	void    fate.Void
	retry   fate.Route
	journal bool
	capped  bool
	held    time.Duration
}

func pathInputsOf(s *decision) pathInputs {
	return pathInputs{s.plan, s.c.Source, s.c.Outcome, s.c.Void, s.c.Retry, s.c.Journal, s.capped, s.c.Held}
}

func isVerdict(a fate.Act) bool {
	switch a {
	case fate.ActAck, fate.ActReject, fate.ActRelease, fate.ActRequeue, fate.ActKeep:
		return true
	default:
		return false
	}
}

// cutShort reports whether shutdown or a redelivery ended the path early.
func cutShort(path fate.Path) bool {
	for _, d := range path {
		if d.Result == fate.ResultCut || d.Result == fate.ResultStaleReturns {
			return true
		}
	}
	return false
}

func logsAny(path fate.Path, codes ...fate.LogCode) bool {
	for _, d := range path {
		for _, c := range codes {
			if d.Step.Code == c {
				return true
			}
		}
	}
	return false
}

// Every path has exactly one verdict, or none for a void delivery. A failed cumulative
// ack does not count if another verdict follows.
func oneVerdict(s *decision, path fate.Path) string {
	n, repeated := 0, false
	for i := len(path) - 1; i >= 0; i-- {
		d := path[i]
		if !isVerdict(d.Step.Do) || repeated && s.c.Source.Ack == core.AckCumulative && d.Result == fate.ResultFailed {
			continue
		}
		n++
		repeated = true
	}
	want := 1
	if s.c.Void == fate.VoidGone || s.does(fate.ActRedeliver) { // an in-memory retry is settled by a later attempt
		want = 0
	}
	if n > want || n < want && !cutShort(path) {
		return fmt.Sprintf("%d verdicts, want %d", n, want)
	}
	return ""
}

// The source supports every verdict in the plan.
func verdictsWithinCapabilities(s *decision) string {
	src := &s.c.Source
	for _, st := range s.plan.Steps[:s.plan.N] {
		ok := true
		switch st.Do {
		case fate.ActAck:
			ok = src.Ack != core.AckNone
		case fate.ActReject:
			ok = src.Reject != core.RejectNone
		case fate.ActRequeue:
			ok = src.Requeue != core.RequeueNone && (st.Delay == 0 || src.Requeue == core.RequeueDelayed)
		case fate.ActStore, fate.ActPark, fate.ActForget, fate.ActForgetLater:
			ok = s.c.Journal
		default:
		}
		if !ok {
			return "the source has no " + st.Text(fate.Names{})
		}
	}
	return ""
}

// The original is acked only after its copy is published or stored. The exceptions are plans with
// NoteWindow, and those that log a loss or refusal.
func noAckBeforeConfirmation(s *decision, path fate.Path) string {
	owed, safe := false, false
	for i, d := range path {
		ok := d.Result == fate.ResultDone
		switch d.Step.Do {
		case fate.ActPublish:
			owed, safe = true, safe || ok || d.Result == fate.ResultUnknown && !d.Step.Again
		case fate.ActStore, fate.ActPark:
			owed, safe = true, safe || ok
		case fate.ActAck, fate.ActReject:
			later := false
			for _, e := range path[i:] {
				later = later || e.Step.Do == fate.ActPublishLater
			}
			if (owed || later) && !safe && s.plan.Notes&fate.NoteWindow == 0 && !logsAny(path[:i], fate.LogLost, fate.LogRefused) {
				return "acked before the copy was safe"
			}
		default:
		}
	}
	return ""
}

// If the source counts deliveries, no retry below the attempt limit is published as a copy.
func noCopyWhereTheSourceCounts(s *decision) string {
	if s.c.Source.Counts != core.CountNative || s.policy.Local {
		return ""
	}
	for _, st := range s.plan.Steps[:s.plan.N] {
		if st.To == fate.TargetRetry {
			return "a copy is made"
		}
	}
	return ""
}

// If a retry below the attempt limit cannot be carried out, the plan logs that.
func lossesAreLogged(s *decision, path fate.Path) string {
	o := s.c.Outcome
	retry := o.Kind == core.OutcomeRetry || o.Kind == core.OutcomeRetryAfter
	if !retry || s.capped || cutShort(path) {
		return ""
	}
	end := fate.EndingOf(path, len(path), core.PartyNobody, &s.c)
	left := end == core.EndingLost // an unknown receipt does not count as a loss
	for _, d := range path {
		// A release also needs a log line if only a later reconnect would redeliver the message.
		left = left || d.Step.Do == fate.ActRelease && s.c.Source.Unsettled != core.UnsettledOnTimeout && end&core.EndingDone == 0 &&
			!logsAny(path, fate.LogCopy)
	}
	logged := logsAny(path, fate.LogUnsettled, fate.LogDelay, fate.LogLost, fate.LogRefused, fate.LogNack, fate.LogDouble, fate.LogCopy, fate.LogDecode)
	if left && !logged {
		return fmt.Sprintf("the message ends as %s, but nothing is logged", end)
	}
	return ""
}

// Waits end before the ack timeout, and delays stay below the MaxDelay of the source or destination.
func delaysFitTheLimits(s *decision, path fate.Path) string {
	src := &s.c.Source
	held := s.c.Held
	for _, d := range path {
		st := d.Step
		switch {
		case st.Delay < 0:
			return "a delay is negative"
		case st.Do == fate.ActHold:
			held += st.Delay
			if st.Delay == 0 {
				return "a hold has no delay"
			}
			if src.MaxHold > 0 && !src.Extend && held >= src.MaxHold && s.c.Void != fate.VoidGone {
				return fmt.Sprintf("held for %s", held)
			}
		case st.Do == fate.ActRequeue && src.MaxDelay > 0 && st.Delay >= src.MaxDelay:
			return "requeued beyond MaxDelay"
		case st.Do == fate.ActPublish && st.Delay > 0 && st.Delay >= s.c.Retry.Caps.MaxDelay:
			return "published beyond the destination's MaxDelay"
		case st.Do == fate.ActPublishLater && st.Delay == 0:
			return "a delayed publish has no delay"
		}
	}
	return ""
}

// Jumps go forward, every step is reachable, and every branch marks its end.
func wellFormed(s *decision) string {
	p := &s.plan
	reached := [fate.MaxSteps]bool{0: true}
	for i := range p.N {
		st := &p.Steps[i]
		if st.Do == fate.ActNone {
			return "a step does nothing"
		}
		if !reached[i] {
			return fmt.Sprintf("step %d cannot be reached", i)
		}
		if st.Else != 0 {
			if st.Else <= i || st.Else >= p.N {
				return fmt.Sprintf("step %d jumps to %d of %d", i, st.Else, p.N)
			}
			reached[st.Else] = true
		}
		switch {
		case st.End:
		case i+1 == p.N:
			return "the last step does not have End set"
		default:
			reached[i+1] = true
		}
	}
	for _, st := range p.Steps[p.N:] {
		if st != (fate.Step{}) {
			return "a step after the end of the plan is not zero"
		}
	}
	return ""
}

// With an empty policy, only the outcome OutcomeRetryAfter can lead to a publish.
func emptyPolicyPublishesNothing(s *decision) string {
	if !s.policy.Empty() || s.c.Outcome.Kind == core.OutcomeRetryAfter {
		return ""
	}
	for _, st := range s.plan.Steps[:s.plan.N] {
		if st.To != fate.TargetNone {
			return st.Text(fate.Names{})
		}
	}
	return ""
}

// BuildPlan depends only on the policy and the case, and modifies neither.
func pure(s *decision) string {
	var again fate.Plan
	p, c := s.policy, s.c
	for i := range again.Steps {
		again.Steps[i] = fate.Step{Do: fate.ActStop, Else: 200, Count: 99}
	}
	again.N, again.Notes = 77, 0xff
	fate.BuildPlan(&p, &c, &again)
	switch {
	case again != s.plan:
		return "a second call gives the plan " + again.String()
	case p != s.policy || c != s.c:
		return "the arguments changed"
	}
	return ""
}
