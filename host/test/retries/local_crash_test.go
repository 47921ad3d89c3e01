// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
)

// markedJournal stores crash marks in memory. The host uses these marks to find a message that crashes it.
// While the field crashed is set, the journal ignores changes, as if the process had died.
type markedJournal struct {
	*journal.Journal
	mu      sync.Mutex
	marks   map[string]int
	crashed bool
}

func withMarks(r *rig.Local) *markedJournal {
	j := &markedJournal{Journal: r.Store.J, marks: make(map[string]int)}
	r.Wrap = j
	return j
}

func (j *markedJournal) CrashMarks(context.Context) (map[string]int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.marks), nil
}

func (j *markedJournal) SetCrashMark(_ context.Context, key string, count int) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.crashed {
		j.marks[key] = count
		maps.DeleteFunc(j.marks, func(_ string, n int) bool { return n == 0 })
	}
	return nil
}

func (j *markedJournal) setCrashed(crashed bool) (was bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	was, j.crashed = j.crashed, crashed
	return was
}

// markAsSuspects simulates an earlier crash. One more crash will bring each given message to the crash limit.
func (j *markedJournal) markAsSuspects(payloads ...string) {
	j.marks["running"] = 1
	for _, p := range payloads {
		m := core.Message{Payload: []byte(p), Headers: hosttest.Text(p).With("partition-key", p[:1]).Headers}
		j.marks[`"in" "orders" `+m.ID()] = crash.Limit - 1
	}
}

// crashOn returns a handler that takes a second. For the payload "boom", it aborts the host halfway through.
func (j *markedJournal) crashOn(r *rig.Local) host.Handler[[]byte] {
	return func(ctx context.Context, m *rig.RawMessage) error {
		time.Sleep(time.Second / 2)
		if string(m.Value) == "boom" {
			j.setCrashed(true)
			r.Abort()
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second / 2):
		}
		return ctx.Err()
	}
}

// restartUntilStable runs hosts until one survives, and returns how many crashed.
func (j *markedJournal) restartUntilStable(r *rig.Local, declare func()) (crashes int) {
	for ; crashes < 10; crashes++ {
		declare()
		r.Launch(r.T)
		r.After(2 * time.Minute)
		if !j.setCrashed(false) {
			break
		}
	}
	return crashes
}

func TestOnlyTheMessageThatCrashesTheHostIsDeadLettered(t *testing.T) {
	for name, declare := range map[string]func(*rig.Local, host.Handler[[]byte]){
		"workers": func(r *rig.Local, h host.Handler[[]byte]) {
			host.Handle(r.Declare(), h, host.Workers(4), host.MaxAttempts(1))
		},
		"lossy": func(r *rig.Local, h host.Handler[[]byte]) { // the journal stores the message even so
			host.Handle(r.Declare(), h, host.Workers(4), host.MaxAttempts(1), host.Lossy())
		},
		"batches": func(r *rig.Local, h host.Handler[[]byte]) {
			host.HandleBatch(r.Declare(), 4, time.Second, func(ctx context.Context, ms []*rig.RawMessage) (results []error) {
				for _, m := range ms {
					results = append(results, h(ctx, m))
				}
				if ctx.Err() != nil {
					return slices.Repeat([]error{ctx.Err()}, len(ms))
				}
				return results
			}, host.MaxAttempts(1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, rig.AcksOnly(), true)
				j := withMarks(r)
				r.Send("a", "boom", "c", "d", "e")
				crashes := j.restartUntilStable(r, func() { declare(r, j.crashOn(r)) })
				r.Expect("4 5 [boom] 1", crashes, r.Acked(), r.DeadLetters(), len(r.Log.Lines("ERROR", "L-CRASH")))
				rig.StopAtOnce(t, r.Service)
				r.Expect("map[]", j.marks)
			})
		})
	}
}

func TestCrashingMessageThatReturnsLateIsStillFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.CountingQueue(), true)
		j := withMarks(r)
		r.Send("boom")
		crashes := j.restartUntilStable(r, func() {
			r.Broker.Delay("orders", 30*time.Second, 1)
			r.Send("ok")
			host.Handle(r.Declare(), j.crashOn(r), host.Workers(4), host.MaxAttempts(1))
		})
		r.Expect("4 [boom]", crashes, r.DeadLetters())
	})
}

func TestSlowNeighbourOfACrashingMessageIsSpared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		j := withMarks(r)
		r.Send("boom", "slow")
		j.restartUntilStable(r, func() {
			r.Broker.Delay("orders", 30*time.Second, 1)
			host.Handle(r.Declare(), func(ctx context.Context, m *rig.RawMessage) error {
				if string(m.Value) == "boom" {
					return j.crashOn(r)(ctx, m)
				}
				select {
				case <-ctx.Done():
				case <-time.After(45 * time.Second):
				}
				return ctx.Err()
			}, host.Workers(4), host.MaxAttempts(3))
		})
		r.Expect("[boom] 2", r.DeadLetters(), r.Acked())
	})
}

func TestOneCrashDoesNotDelaySlowHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		withMarks(r).marks["running"] = 1
		r.Send(slices.Repeat([]string{"a"}, 5)...)
		r.Start(func(context.Context, *rig.RawMessage) error {
			time.Sleep(time.Minute)
			return nil
		}, host.Workers(4), host.MaxAttempts(1))
		r.Expect("[a#1@0s a#1@0s a#1@0s a#1@0s a#1@1m0s]", r.After(3*time.Minute))
	})
}

func TestOneCrashDoesNotShrinkBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		j := withMarks(r)
		j.markAsSuspects()
		r.Send("a", "b", "b", "c")
		var sizes []int
		host.HandleBatch(r.Declare(), 4, time.Second, func(_ context.Context, ms []*rig.RawMessage) []error {
			sizes = append(sizes, len(ms))
			return make([]error, len(ms))
		}, host.MaxAttempts(1))
		r.Launch(t)
		r.After(time.Minute)
		r.Expect("[4] map[running:1]", sizes, j.marks)
	})
}

func TestSuspectsLastAttemptWaitsForRunningHandlers(t *testing.T) {
	for slow, want := range map[time.Duration]string{
		time.Minute:      "[slow#1@0s accused#1@1m0s later#1@1m1s]",
		10 * time.Minute: "[slow#1@0s accused#1@5m0s later#1@5m1s]",
	} {
		synctest.Test(t, func(t *testing.T) {
			r := rig.NewLocal(t, rig.AcksOnly(), true)
			withMarks(r).markAsSuspects("accused")
			r.Start(func(_ context.Context, m *rig.RawMessage) error {
				if string(m.Value) == "slow" {
					time.Sleep(slow - time.Second)
				}
				time.Sleep(time.Second)
				return nil
			}, host.Workers(4), host.MaxAttempts(1))
			for _, payload := range []string{"slow", "accused", "later"} {
				r.Send(payload)
			}
			r.Expect(want, r.After(slow+time.Minute))
		})
	}
}

func TestSuspectThatHangsStopsOtherHandlersForFiveMinutesAndIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		withMarks(r).markAsSuspects("accused")
		r.Start(func(ctx context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "accused" {
				<-ctx.Done()
			}
			return ctx.Err()
		}, host.Workers(4), host.MaxAttempts(1))
		r.Send("accused")
		r.Send("later")
		r.Expect("[accused#1@0s later#1@5m0s]", r.After(6*time.Minute))
		r.Expect("1", len(r.Log.Lines("WARN", "L-CRASH", "must run alone", "subscription=orders")))
	})
}

func TestShutdownDoesNotWaitForSuspectsThatHaveNotStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		j := withMarks(r)
		j.markAsSuspects("a", "b", "c")
		r.Send("a", "b", "c")
		r.Start(j.crashOn(r), host.Workers(4), host.MaxAttempts(1))
		r.ShutDown(t)
		r.Expect("1 1", len(r.After(0)), len(r.Broker.Verdicts("orders")))
	})
}

func TestMessageThatNoHandlerStartedIsNotGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Group(), true)
		r.Start(func(_ context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "slow" {
				time.Sleep(time.Minute)
				return rig.ErrBroken
			}
			if m.Snoozes() == 0 {
				return host.Snooze(time.Second, nil)
			}
			return nil
		}, host.MaxAttempts(1))
		r.Send("slow", "prefetched")
		r.Broker.TakeBack("orders")
		r.Expect("[slow#1@0s prefetched#1@1m0s prefetched#1@1m1s]", r.After(2*time.Minute))
		r.Expect("[slow]", r.DeadLetters())
	})
}

func TestSuccessWhoseAckIsLostUsesNoAttempt(t *testing.T) {
	for name, tt := range map[string]struct {
		rule          host.Rule
		maxDeliveries uint32
		lostAcks      int
		want          string // the number of handler calls, then the dead letters
	}{
		"a few lost acks":                                {lostAcks: 5, want: "6 []"},
		"no ack ever arrives":                            {lostAcks: 30, want: "21 [a]"},
		"the source's last delivery":                     {maxDeliveries: 4, lostAcks: 3, want: "3 [a]"},
		"just before that last delivery":                 {maxDeliveries: 4, lostAcks: 2, want: "3 []"},
		"local retries, which ignore the source's count": {rule: host.LocalRetries(), lostAcks: 30, want: "31 []"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := hosttest.CountingTopic() // its default route is a nack
				source.MaxDeliveries = tt.maxDeliveries
				r := rig.NewLocal(t, source, true)
				r.Start(func(context.Context, *rig.RawMessage) error {
					time.Sleep(time.Second)
					return nil
				}, host.MaxAttempts(1), tt.rule)
				r.Send("a")
				var runs int
				for range tt.lostAcks {
					r.Broker.TakeBack("orders")
					runs += len(r.After(time.Second))
				}
				runs += len(r.After(time.Minute))
				r.Expect(tt.want, runs, r.DeadLetters())
			})
		})
	}
}

func TestRedeliveriesUseNoAttemptsOfAStoredLocalRetry(t *testing.T) {
	for name, tt := range map[string]struct {
		ackTimeout time.Duration
		want       string
	}{
		"no ack timeout":     {0, "[a!1#2@4s] []"},
		"ack timeout met":    {time.Hour, "[a!1#2@4s] []"},
		"ack timeout missed": {time.Second, "[] [a!1]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := hosttest.Group()
				source.MaxHold = tt.ackTimeout
				r := rig.NewLocal(t, source, true)
				r.Start(func(ctx context.Context, m *rig.RawMessage) error {
					time.Sleep(time.Second)
					return rig.FailsAsNamed(ctx, m)
				}, host.LocalRetries(), atOnce, host.MaxAttempts(2))
				r.Send("a!1")
				for range 3 {
					r.Broker.TakeBack("orders")
					r.After(time.Second)
				}
				r.Expect(tt.want, r.After(time.Minute), r.DeadLetters())
			})
		})
	}
}
