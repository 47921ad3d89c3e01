// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

// validSets returns all valid capability sets, with and without limits.
func validSets() []core.Capabilities {
	var out []core.Capabilities
	for c := range everySet() {
		if c.Valid() == nil {
			out = append(out, c)
		}
	}
	return out
}

// everySet yields capability sets with every combination of modes, valid or not.
func everySet() iter.Seq[core.Capabilities] {
	return func(yield func(core.Capabilities) bool) {
		for i := range 3 * 3 * 3 * 2 * 4 * 2 * 2 * 2 {
			take := func(n int) int {
				v := i % n
				i /= n
				return v
			}
			c := core.Capabilities{
				Ack:       core.AckMode(take(3)),
				Requeue:   core.RequeueMode(take(3)),
				Reject:    core.RejectMode(take(3)),
				Counts:    core.CountMode(take(2)),
				Unsettled: core.Unsettled(take(4)),
				Extend:    take(2) == 1,
				Durable:   true,
			}
			if take(2) == 1 {
				c.MaxDelay = 10 * time.Second
			}
			if take(2) == 1 {
				c.MaxHold = 30 * time.Second
			}
			if !yield(c) {
				return
			}
		}
	}
}

// decision is one generated case and its plan.
type decision struct {
	policy fate.Policy
	c      fate.Case
	plan   fate.Plan
	capped bool // the message has reached or exceeded its attempt limit
}

func (s *decision) String() string {
	return fmt.Sprintf("policy %+v\ncase %+v\nplan %s\nsteps %+v", s.policy, s.c, &s.plan, s.plan.Steps[:s.plan.N])
}

var (
	// retryRoutes lists, in order: a durable destination, no route, a refused route, an in-process queue, a
	// destination with delays, a broker that returns copies to this host, and the two local routes.
	retryRoutes = []fate.Route{
		{State: fate.RouteOpen, Caps: outcometable.DefaultPublishing(), Restarts: true},
		{},
		{State: fate.RouteRefused},
		{State: fate.RouteOpen, Caps: core.Publishing{Confirms: core.ConfirmHandedOver, Retains: core.RetainProcess}, Own: true, Restarts: true},
		{State: fate.RouteOpen, Caps: core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxDelay: time.Minute, Dedups: true}},
		{State: fate.RouteOpen, Caps: outcometable.DefaultPublishing(), Restarts: true, Own: true, Drops: true, Returns: true},
		localStored,
		localInPlace,
	}
	localStored  = fate.Route{State: fate.RouteOpen, Local: true, Store: true}
	localInPlace = fate.Route{State: fate.RouteOpen, Local: true}
	deadStore    = fate.Route{To: core.Destination{Name: "journal"}, State: fate.RouteOpen, Caps: outcometable.DefaultPublishing(), Store: true}
	deadRoute    = fate.Route{State: fate.RouteOpen, Caps: outcometable.DefaultPublishing(), Restarts: true}
	outcomes     = []core.Outcome{
		{Kind: core.OutcomeLeave},
		{Kind: core.OutcomeAck},
		{Kind: core.OutcomeDrop},
		{Kind: core.OutcomeFailFast, Cause: core.CausePanic},
		{Kind: core.OutcomeDrop, Cause: core.CauseUndecodable},
		{Kind: core.OutcomeDeadLetter, Cause: core.CauseError},
		{Kind: core.OutcomeRetry, Cause: core.CauseError},
		{Kind: core.OutcomeRetry, Cause: core.CauseUndecodable},
		{Kind: core.OutcomeRetryAfter},
		{Kind: core.OutcomeRetryAfter, After: 5 * time.Second, Cause: core.CauseError},
		{Kind: core.OutcomeRetryAfter, After: 20 * time.Second, Cause: core.CauseUndecodable},
		{Kind: core.OutcomeRetryAfter, After: time.Hour},
		{Kind: core.OutcomeRetryAfter, After: time.Hour, Cause: core.CausePanic},
		{Kind: core.OutcomeRetryAfter, After: time.Hour, Cause: core.CauseUndecodable},
	}
)

// everyDecision yields combinations of capability set, policy, outcome, attempt, routes, void state and
// journal. The argument step is the sampling interval. The sample still covers every valid capability set.
func everyDecision(step int) iter.Seq[*decision] {
	sets := validSets()
	return func(yield func(*decision) bool) {
		take := everyNth(step)
		var s decision
		for _, caps := range sets {
			for _, p := range everyPolicy() {
				for _, o := range outcomes {
					for c := range everyCase(caps, p, o, take) {
						for _, local := range slices.Compact([]bool{false, c.Retry.Local}) {
							s.policy, s.c = p, c
							s.policy.Local = local
							fate.BuildPlan(&s.policy, &s.c, &s.plan)
							s.capped = s.plan.Notes&fate.NoteCap != 0
							if !yield(&s) {
								return
							}
						}
					}
				}
			}
		}
	}
}

func everyPolicy() []fate.Policy {
	var out []fate.Policy
	for _, attempts := range []uint32{0, 1, 3} {
		for _, dead := range []bool{false, true} {
			for _, backoff := range []bool{false, true} {
				out = append(out, fate.Policy{MaxAttempts: attempts, DeadLetter: dead, Backoff: backoff})
				if attempts != 1 {
					out = append(out, fate.Policy{MaxAttempts: attempts, DeadLetter: dead, Backoff: backoff, Elapsed: true})
				}
			}
		}
	}
	return out
}

// everyCase yields the cases for one source, policy and outcome. It skips a case if take() returns false.
func everyCase(caps core.Capabilities, p fate.Policy, o core.Outcome, take func() bool) iter.Seq[fate.Case] {
	return func(yield func(fate.Case) bool) {
		copies := o.Kind == core.OutcomeRetry || o.Kind == core.OutcomeRetryAfter || o.Kind == core.OutcomeDeadLetter
		for i, r := range retryRoutes {
			if i > 0 && !copies {
				continue
			}
			for attempt := uint32(1); attempt <= 4; attempt++ {
				for bits := range 32 {
					full, spent := bits&2 != 0, bits&16 != 0
					if full && (!copies || o.After == 0) || spent && (!copies || attempt > 1) || !take() {
						continue
					}
					c := fate.Case{Source: caps, Retry: r, Dead: deadRoute, Outcome: o}
					c.Journal, c.Full, c.Spent = bits&1 != 0 || r.Store, full, spent
					if bits&4 != 0 {
						c.Void = fate.VoidGone
					}
					if bits&8 != 0 {
						// The delivery is close to its ack timeout, and has a minimum retry delay.
						c.Held, c.Floor = 29*time.Second+500*time.Millisecond, time.Second
					}
					if caps.Counts == core.CountNative {
						c.Attempt.Native = attempt
					} else {
						c.Attempt.Copies = uint64(attempt - 1)
					}
					if !yield(c) {
						return
					}
				}
			}
		}
	}
}

// everyPath calls yield for each path through the plan, trying every result of each
// step. A path has at most one unknown receipt.
func everyPath(plan *fate.Plan, yield func(path fate.Path)) {
	var path [fate.MaxSteps + 4]fate.Done
	walk(plan.Start(), fate.ResultDone, path[:0], false, yield)
}

func walk(c fate.Cursor, r fate.Result, path fate.Path, unknown bool, yield func(fate.Path)) {
	s, ok := c.Next(r)
	if !ok {
		yield(path)
		return
	}
	for _, r := range resultsOf(s.Do) {
		if r == fate.ResultUnknown && unknown {
			continue
		}
		walk(c, r, append(path, fate.Done{Step: s, Result: r}), unknown || r == fate.ResultUnknown, yield)
	}
}

var (
	onlyDone    = []fate.Result{fate.ResultDone}
	ofVerdicts  = []fate.Result{fate.ResultDone, fate.ResultFailed, fate.ResultStaleReturns, fate.ResultStaleGone}
	ofHolds     = []fate.Result{fate.ResultDone, fate.ResultStaleReturns, fate.ResultCut}
	ofStores    = []fate.Result{fate.ResultDone, fate.ResultFailed, fate.ResultStaleReturns, fate.ResultCut}
	ofPublishes = []fate.Result{fate.ResultDone, fate.ResultTransient, fate.ResultUnknown, fate.ResultStaleReturns, fate.ResultCut}
	ofLater     = []fate.Result{fate.ResultDone, fate.ResultRefused, fate.ResultUnknown, fate.ResultCut}
	ofParks     = []fate.Result{fate.ResultDone, fate.ResultFailed}
)

func resultsOf(a fate.Act) []fate.Result {
	switch a {
	case fate.ActAck, fate.ActReject, fate.ActRequeue:
		return ofVerdicts
	case fate.ActHold:
		return ofHolds
	case fate.ActStore:
		return ofStores
	case fate.ActPublish:
		return ofPublishes
	case fate.ActPublishLater:
		return ofLater
	case fate.ActPark, fate.ActForget:
		return ofParks
	default:
		return onlyDone
	}
}

// everyNth returns a function that is true at every nth call. It avoids a division, because it is
// called hundreds of millions of times.
func everyNth(n int) func() bool {
	calls := 0
	return func() bool {
		calls++
		if calls < n {
			return false
		}
		calls = 0
		return true
	}
}

// The property tests use the function validSets as input, so a change to Capabilities.Valid must not silently shrink it.
func TestNumberOfValidSets(t *testing.T) {
	withDelay, without := 0, 0
	for _, c := range validSets() {
		if c.MaxDelay > 0 {
			withDelay++
		} else {
			without++
		}
	}
	// Of the sets without a MaxDelay, 1 has no acks, 22 have cumulative acks and 198 have single acks.
	if without != 221 || withDelay != 66 {
		t.Errorf("%d valid sets and %d with a limited delay, want 221 and 66", without, withDelay)
	}
}
