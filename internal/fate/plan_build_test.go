// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"math"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

// commonDecisions are the decisions that a busy service makes most often.
var commonDecisions = []struct {
	name string
	p    fate.Policy
	c    fate.Case
}{
	{"ack", fate.Policy{MaxAttempts: 3}, fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Outcome: core.Outcome{Kind: core.OutcomeAck}}},
	{"ack without acks", fate.Policy{}, fate.Case{Source: outcometable.Kinds()["U"], Outcome: core.Outcome{Kind: core.OutcomeAck}}},
	{"copy", fate.Policy{MaxAttempts: 3}, fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}}},
	{"requeue", fate.Policy{MaxAttempts: 3}, fate.Case{Source: outcometable.Kinds()["C"], Attempt: fate.Attempt{Native: 1}, Outcome: core.Outcome{Kind: core.OutcomeRetry}}},
	{"dead letter", fate.Policy{MaxAttempts: 1, DeadLetter: true}, fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Dead: open, Journal: true, Outcome: core.Outcome{Kind: core.OutcomeRetry}}},
	{"stored copy", fate.Policy{}, fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Journal: true, Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: time.Second}}},
}

// executePlan steps through a plan as the host does.
func executePlan(p *fate.Plan) int {
	n := 0
	c := p.Start()
	for {
		if _, ok := c.Next(fate.ResultDone); !ok {
			return n
		}
		n++
	}
}

func TestDecideDoesNotAllocate(t *testing.T) {
	for _, h := range commonDecisions {
		t.Run(h.name, func(t *testing.T) {
			p, c := h.p, h.c
			var plan fate.Plan
			steps := 0
			if n := testing.AllocsPerRun(100, func() {
				if fate.Admit(&p, &c) {
					fate.BuildPlan(&p, &c, &plan)
					steps += executePlan(&plan)
				}
			}); n != 0 {
				t.Errorf("%v allocations, want none", n)
			}
			if steps == 0 {
				t.Error("the plan has no steps")
			}
		})
	}
}

func BenchmarkDecide(b *testing.B) {
	for _, h := range commonDecisions {
		b.Run(h.name, func(b *testing.B) {
			b.ReportAllocs()
			var plan fate.Plan
			for b.Loop() {
				fate.BuildPlan(&h.p, &h.c, &plan)
			}
		})
	}
}

func BenchmarkDecideAndWalk(b *testing.B) {
	for _, h := range commonDecisions {
		b.Run(h.name, func(b *testing.B) {
			b.ReportAllocs()
			var plan fate.Plan
			for b.Loop() {
				fate.BuildPlan(&h.p, &h.c, &plan)
				executePlan(&plan)
			}
		})
	}
}

func TestAttemptNumber(t *testing.T) {
	for _, tt := range []struct {
		name   string
		a      fate.Attempt
		counts core.CountMode
		copies bool
		want   uint64
	}{
		{"first of a source that does not count", fate.Attempt{}, core.CountNone, true, 1},
		{"third", fate.Attempt{Copies: 2}, core.CountNone, true, 3},
		{"saturates", fate.Attempt{Copies: math.MaxUint64}, core.CountNone, true, math.MaxUint64},
		{"unknown without a count or copies", fate.Attempt{Copies: 2}, core.CountNone, false, 0},
		{"the source's count overrides the header", fate.Attempt{Native: 1, Copies: 9}, core.CountNative, true, 1},
		{"the source counts but reports no count", fate.Attempt{Copies: 9}, core.CountNative, false, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.a.Number(core.Capabilities{Counts: tt.counts}, tt.copies); got != tt.want {
				t.Errorf("number is %d, want %d", got, tt.want)
			}
		})
	}
}

// The minimum retry delay starts at zero. It then becomes 50ms, and doubles until it reaches a second.
func TestFloor(t *testing.T) {
	const ms = time.Millisecond
	for k, want := range []time.Duration{0, 0, 50 * ms, 100 * ms, 200 * ms, 400 * ms, 800 * ms, time.Second, time.Second} {
		if got := fate.Floor(uint32(k)); got != want {
			t.Errorf("Floor(%d) is %s, want %s", k, got, want)
		}
	}
	if got := fate.Floor(math.MaxUint32); got != time.Second {
		t.Errorf("Floor(MaxUint32) is %s, want 1s", got)
	}
}

// The minimum retry delay applies only without an attempt limit. The plan prefers a delayed
// requeue, and otherwise keeps the delivery unacked for as long as the ack timeout allows.
func TestMinimumDelayFitsTheSourcesLimits(t *testing.T) {
	set := func(requeue core.RequeueMode, maxDelay, maxHold time.Duration) core.Capabilities {
		return core.Capabilities{Ack: core.AckSingle, Requeue: requeue, MaxDelay: maxDelay, MaxHold: maxHold, Unsettled: core.UnsettledOnDisconnect}
	}
	for _, tt := range []struct {
		name string
		p    fate.Policy
		s    core.Capabilities
		held time.Duration
		want string
	}{
		{"delayed", fate.Policy{}, set(core.RequeueDelayed, 0, 0), 0, "REQUEUE(1s)"},
		{"held", fate.Policy{}, set(core.RequeueNow, 0, 0), 0, "HOLD(1s); REQUEUE"},
		{"held although delayed, beyond MaxDelay", fate.Policy{}, set(core.RequeueDelayed, time.Second, 0), 0, "HOLD(1s); REQUEUE"},
		{"beyond both", fate.Policy{}, set(core.RequeueDelayed, time.Second, time.Second), 0, "REQUEUE(max)"},
		{"as long as it may be held", fate.Policy{}, set(core.RequeueNow, 0, time.Second), 100 * time.Millisecond, "HOLD(max); REQUEUE"},
		{"held long enough already", fate.Policy{}, set(core.RequeueNow, 0, time.Second), 950 * time.Millisecond, "REQUEUE"},
		{"no delay with an attempt limit", fate.Policy{MaxAttempts: 3}, set(core.RequeueNow, 0, 0), 0, "REQUEUE"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := fate.Case{Source: tt.s, Held: tt.held, Floor: time.Second, Outcome: core.Outcome{Kind: core.OutcomeRetry}}
			var plan fate.Plan
			fate.BuildPlan(&tt.p, &c, &plan)
			if got := plan.String(); got != tt.want {
				t.Errorf("plan is %s, want %s", got, tt.want)
			}
		})
	}
}

// These cases are not covered by testdata/rows.tsv. Most involve a failed step or a void delivery.
func TestPlansOutsideTheSettlementTable(t *testing.T) {
	held := outcometable.Kinds()["A"]
	held.MaxHold = 30 * time.Second
	lease := outcometable.Kinds()["B"]
	lease.MaxDelay, lease.MaxHold = 10*time.Second, 10*time.Second
	lost := outcometable.Kinds()["C"]
	lost.Unsettled = core.UnsettledLost
	process := fate.Route{State: fate.RouteOpen, Caps: core.Publishing{Retains: core.RetainProcess}}
	retry := core.Outcome{Kind: core.OutcomeRetry}
	later := func(d time.Duration) core.Outcome { return core.Outcome{Kind: core.OutcomeRetryAfter, After: d} }
	fail := func(do fate.Act, r fate.Result) func(fate.Step) fate.Result {
		return func(s fate.Step) fate.Result {
			if s.Do == do {
				return r
			}
			return fate.ResultDone
		}
	}
	for _, tt := range []struct {
		name   string
		p      fate.Policy
		c      fate.Case
		result func(fate.Step) fate.Result
		want   string
	}{
		{"the wait after a failed publish fits in the ack timeout", fate.Policy{MaxAttempts: 3},
			fate.Case{Source: held, Retry: open, Outcome: retry, Held: 26500 * time.Millisecond}, fail(fate.ActPublish, fate.ResultTransient),
			"PUBLISH(retry,1)=TRANSIENT; WARN(L-COPY); HOLD(500ms); REQUEUE"},
		{"no time is left to wait after a failed publish", fate.Policy{MaxAttempts: 3},
			fate.Case{Source: held, Retry: open, Outcome: retry, Held: 29500 * time.Millisecond}, fail(fate.ActPublish, fate.ResultTransient),
			"PUBLISH(retry,1)=TRANSIENT; WARN(L-COPY); REQUEUE"},
		{"a delay beyond a counting source's limits is shortened", fate.Policy{},
			fate.Case{Source: lease, Outcome: later(time.Minute), Held: 5 * time.Second}, nil, "WARN(L-DELAY); REQUEUE(max)"},
		{"permanently void on a counting source: a warning and no copy", fate.Policy{MaxAttempts: 3},
			fate.Case{Source: lost, Retry: open, Attempt: fate.Attempt{Native: 1}, Outcome: retry, Void: fate.VoidGone}, nil, "WARN(L-UNS)"},
		{"permanently void at the attempt limit", fate.Policy{MaxAttempts: 3, DeadLetter: true},
			fate.Case{Source: lost, Dead: open, Attempt: fate.Attempt{Native: 3}, Outcome: retry, Void: fate.VoidGone}, fail(fate.ActPublish, fate.ResultRefused),
			"WARN(L-CAP-DL); PUBLISH(dead,3)=REFUSED; ERROR(L-LOST)"},
		{"permanently void with a delay", fate.Policy{},
			fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Outcome: later(time.Second), Void: fate.VoidGone}, nil, "PUBLISH+1s(retry,1)"},
		{"permanently void and acked", fate.Policy{}, fate.Case{Source: outcometable.Kinds()["A"], Outcome: core.Outcome{Kind: core.OutcomeAck}, Void: fate.VoidGone}, nil, "NONE"},
		{"a void delivery that will be redelivered has no steps", fate.Policy{MaxAttempts: 1, DeadLetter: true},
			fate.Case{Source: outcometable.Kinds()["A"], Dead: open, Outcome: core.Outcome{Kind: core.OutcomeFailFast, Cause: core.CausePanic}, Void: fate.VoidReturns}, nil, "NONE"},
		{"cumulative, with a journal", fate.Policy{MaxAttempts: 1, DeadLetter: true},
			fate.Case{Source: outcometable.Kinds()["K"], Retry: open, Dead: open, Outcome: retry, Journal: true}, fail(fate.ActPublish, fate.ResultTransient),
			"WARN(L-CAP-DL); PUBLISH(dead,1)=TRANSIENT; WARN(L-COPY); PARK(dead,1); ACK"},
		{"the journal row stays if parking fails", fate.Policy{MaxAttempts: 3},
			fate.Case{Source: outcometable.Kinds()["U"], Retry: process, Outcome: retry, Journal: true},
			func(s fate.Step) fate.Result {
				switch s.Do {
				case fate.ActPublish:
					return fate.ResultTransient
				case fate.ActPark:
					return fate.ResultFailed
				default:
					return fate.ResultDone
				}
			},
			"STORE(retry,1,0s); PUBLISH(retry,1)=TRANSIENT; WARN(L-COPY); PARK(retry,1)=FAILED; RELEASE"},
		{"a requeue of a permanently void delivery", fate.Policy{},
			fate.Case{Source: outcometable.Kinds()["A"], Outcome: retry}, fail(fate.ActRequeue, fate.ResultStaleGone), "REQUEUE=STALE; WARN(L-UNS)"},
		{"a failed requeue after a wait", fate.Policy{},
			fate.Case{Source: outcometable.Kinds()["A"], Outcome: retry, Floor: time.Second}, fail(fate.ActRequeue, fate.ResultFailed), "HOLD(1s); REQUEUE=FAILED; WARN(L-NACK)"},
		{"voided during the wait", fate.Policy{},
			fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Outcome: later(time.Second), Full: true}, fail(fate.ActHold, fate.ResultStaleReturns), "HOLD(1s)=STALE"},
		{"voided after its copy was stored", fate.Policy{},
			fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Outcome: later(time.Second), Journal: true}, fail(fate.ActAck, fate.ResultStaleReturns),
			"STORE(retry,1,1s); ACK=STALE; FORGET"},
		{"voided while its copy is in flight", fate.Policy{MaxAttempts: 3},
			fate.Case{Source: outcometable.Kinds()["A"], Retry: process, Outcome: retry, Journal: true}, fail(fate.ActPublish, fate.ResultStaleReturns),
			"STORE(retry,1,0s); PUBLISH(retry,1)=STALE; FORGET"},
		{"interrupted by shutdown", fate.Policy{MaxAttempts: 3},
			fate.Case{Source: outcometable.Kinds()["A"], Retry: open, Outcome: retry}, fail(fate.ActPublish, fate.ResultCut), "PUBLISH(retry,1)=CUT"},
		{"an undecodable delivery whose ack fails", fate.Policy{},
			fate.Case{Source: outcometable.Kinds()["M"], Outcome: core.Outcome{Kind: core.OutcomeDrop, Cause: core.CauseUndecodable}}, fail(fate.ActAck, fate.ResultFailed),
			"NORUN; WARN(L-DEC); ACK=FAILED"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var plan fate.Plan
			fate.BuildPlan(&tt.p, &tt.c, &plan)
			result := tt.result
			if result == nil {
				result = fail(fate.ActNone, fate.ResultDone)
			}
			if got := plan.Path(result, nil).String(); got != tt.want {
				t.Errorf("plan is %s, want %s", got, tt.want)
			}
		})
	}
}

// The cursor repeats the publish until the caller gives up by passing ResultTransient.
func TestCursorRepeatsAPublishWhoseResultIsUnknown(t *testing.T) {
	c := fate.Case{Source: outcometable.Kinds()["M"], Retry: open, Outcome: core.Outcome{Kind: core.OutcomeRetry}}
	p := fate.Policy{MaxAttempts: 3}
	var plan fate.Plan
	fate.BuildPlan(&p, &c, &plan)
	n := 0
	path := plan.Path(func(s fate.Step) fate.Result {
		if s.Do != fate.ActPublish {
			return fate.ResultDone
		}
		n++
		if n < 4 {
			return fate.ResultUnknown
		}
		return fate.ResultTransient
	}, nil)
	const pub = "PUBLISH(retry,1)"
	want := pub + "=UNKNOWN; " + pub + "=UNKNOWN; " + pub + "=UNKNOWN; " + pub + "=TRANSIENT; WARN(L-COPY); KEEP"
	if got := path.String(); got != want {
		t.Errorf("path is %s, want %s", got, want)
	}
}

func TestCursorIsAValue(t *testing.T) {
	h := commonDecisions[2]
	var plan fate.Plan
	fate.BuildPlan(&h.p, &h.c, &plan)
	c := plan.Start()
	c.Next(fate.ResultDone)
	d := c
	first, _ := c.Next(fate.ResultDone)
	second, _ := d.Next(fate.ResultDone)
	if first != second {
		t.Errorf("a cursor and its copy return different steps: %v and %v", first, second)
	}
	for range 5 {
		c.Next(fate.ResultDone)
	}
	if s, ok := c.Next(fate.ResultDone); ok {
		t.Errorf("an ended cursor gives %v", s)
	}
	var zero fate.Cursor
	if s, ok := zero.Next(fate.ResultDone); ok {
		t.Errorf("a cursor without a plan gives %v", s)
	}
}
