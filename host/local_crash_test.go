// SPDX-License-Identifier: Apache-2.0

package host_test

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
	"github.com/longshore-go/longshore/host/journal"
)

// markedJournal keeps crash marks in memory. After crash it ignores changes, as if the process
// had died, until restart.
type markedJournal struct {
	*journal.Journal
	mu      sync.Mutex
	marks   map[string]int
	crashed bool
}

func withMarks(r *localRig) *markedJournal {
	j := &markedJournal{Journal: r.store.j, marks: make(map[string]int)}
	r.wrap = j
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

// accuse leaves the marks of a run that crashed, with messages that are one crash short of the limit.
func (j *markedJournal) accuse(payloads ...string) {
	j.marks["running"] = 1
	for _, p := range payloads {
		m := core.Message{Payload: []byte(p), Headers: hosttest.Text(p).With("partition-key", p[:1]).Headers}
		j.marks[`"in" "orders" `+m.ID()] = crash.Limit - 1
	}
}

// crashOn returns a handler that takes a second, or ends the host halfway for the payload "boom".
func (j *markedJournal) crashOn(r *localRig) host.Handler[[]byte] {
	return func(ctx context.Context, m *rawMessage) error {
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
func (j *markedJournal) restartUntilStable(r *localRig, declare func()) (crashes int) {
	for ; crashes < 10; crashes++ {
		declare()
		r.run(r.t)
		r.after(2 * time.Minute)
		if !j.setCrashed(false) {
			break
		}
	}
	return crashes
}

func TestOnlyTheMessageThatCrashesTheHostIsDeadLettered(t *testing.T) {
	for name, declare := range map[string]func(*localRig, host.Handler[[]byte]){
		"workers": func(r *localRig, h host.Handler[[]byte]) {
			host.Handle(r.declare(), h, host.Workers(4), host.MaxAttempts(1))
		},
		"batches": func(r *localRig, h host.Handler[[]byte]) {
			host.HandleBatch(r.declare(), 4, time.Second, func(ctx context.Context, ms []*rawMessage) (results []error) {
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
				r := newLocalRig(t, acksOnly(), true)
				j := withMarks(r)
				r.send("a", "boom", "c", "d", "e")
				crashes := j.restartUntilStable(r, func() { declare(r, j.crashOn(r)) })
				// No dead letter is configured, so the store takes it.
				r.expect("4 5 [boom] 1", crashes, r.acked(), r.deadLetters(), len(r.log.lines("ERROR", "L-CRASH")))
				stopAtOnce(t, r.service)
				r.expect("map[]", j.marks)
			})
		})
	}
}

func TestCrashingMessageThatReturnsLateIsStillFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.CountingQueue(), true)
		j := withMarks(r)
		r.send("boom")
		crashes := j.restartUntilStable(r, func() {
			r.broker.Delay("orders", 30*time.Second, 1)
			r.send("ok")
			host.Handle(r.declare(), j.crashOn(r), host.Workers(4), host.MaxAttempts(1))
		})
		r.expect("4 [boom]", crashes, r.deadLetters())
	})
}

func TestSlowNeighbourOfACrashingMessageIsSpared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		j := withMarks(r)
		r.send("boom", "slow")
		j.restartUntilStable(r, func() {
			r.broker.Delay("orders", 30*time.Second, 1)
			host.Handle(r.declare(), func(ctx context.Context, m *rawMessage) error {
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
		r.expect("[boom] 2", r.deadLetters(), r.acked())
	})
}

func TestOneCrashDoesNotDelaySlowHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		withMarks(r).marks["running"] = 1
		r.send(slices.Repeat([]string{"a"}, 5)...)
		r.start(func(context.Context, *rawMessage) error {
			time.Sleep(time.Minute)
			return nil
		}, host.Workers(4), host.MaxAttempts(1))
		r.expect("[a#1@0s a#1@0s a#1@0s a#1@0s a#1@1m0s]", r.after(3*time.Minute))
	})
}

func TestOneCrashDoesNotShrinkBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		j := withMarks(r)
		j.accuse()
		r.send("a", "b", "b", "c")
		var sizes []int
		host.HandleBatch(r.declare(), 4, time.Second, func(_ context.Context, ms []*rawMessage) []error {
			sizes = append(sizes, len(ms))
			return make([]error, len(ms))
		}, host.MaxAttempts(1))
		r.run(t)
		r.after(time.Minute)
		r.expect("[4] map[running:1]", sizes, j.marks)
	})
}

func TestLastChanceOfAMessageWaitsForRunningHandlers(t *testing.T) {
	for slow, want := range map[time.Duration]string{
		time.Minute:      "[slow#1@0s accused#1@1m0s later#1@1m1s]",
		10 * time.Minute: "[slow#1@0s accused#1@5m0s later#1@5m1s]",
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newLocalRig(t, acksOnly(), true)
			withMarks(r).accuse("accused")
			r.start(func(_ context.Context, m *rawMessage) error {
				if string(m.Value) == "slow" {
					time.Sleep(slow - time.Second)
				}
				time.Sleep(time.Second)
				return nil
			}, host.Workers(4), host.MaxAttempts(1))
			for _, payload := range []string{"slow", "accused", "later"} {
				r.send(payload)
			}
			r.expect(want, r.after(slow+10*time.Minute))
		})
	}
}

func TestSuspectThatHangsStopsOtherHandlersForFiveMinutesAndIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		withMarks(r).accuse("accused")
		r.start(func(ctx context.Context, m *rawMessage) error {
			if string(m.Value) == "accused" {
				<-ctx.Done()
			}
			return ctx.Err()
		}, host.Workers(4), host.MaxAttempts(1))
		r.send("accused")
		r.send("later")
		r.expect("[accused#1@0s later#1@5m0s]", r.after(6*time.Minute))
		r.expect("1", len(r.log.lines("WARN", "L-CRASH", "must run alone", "subscription=orders")))
	})
}

func TestShutdownDoesNotWaitForSuspectsThatHaveNotStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		j := withMarks(r)
		j.accuse("a", "b", "c")
		r.send("a", "b", "c")
		r.start(j.crashOn(r), host.Workers(4), host.MaxAttempts(1))
		r.shutDown(t)
		r.expect("1 1", len(r.after(0)), len(r.broker.Verdicts("orders")))
	})
}

func TestMessageThatNoHandlerStartedIsNotGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Group(), true)
		r.start(func(_ context.Context, m *rawMessage) error {
			if string(m.Value) == "slow" {
				time.Sleep(time.Minute)
				return errBroken
			}
			if m.Snoozes() == 0 {
				return host.Snooze(time.Second, nil)
			}
			return nil
		}, host.MaxAttempts(1), host.StoreDeadLetters())
		r.send("slow", "prefetched")
		r.broker.TakeBack("orders")
		r.expect("[slow#1@0s prefetched#1@1m0s prefetched#1@1m1s]", r.after(5*time.Minute))
		r.expect("[slow]", r.deadLetters())
	})
}

func TestSuccessWhoseAckIsLostIsNoAttempt(t *testing.T) {
	for name, tt := range map[string]struct {
		maxDeliveries uint32
		lostAcks      int
		want          string // runs and dead letters
	}{
		"a few lost acks":                {0, 5, "6 []"},
		"no ack ever arrives":            {0, 30, "21 [a]"},
		"the source's last delivery":     {4, 3, "3 [a]"},
		"just before that last delivery": {4, 2, "3 []"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := hosttest.CountingQueue()
				source.MaxDeliveries = tt.maxDeliveries
				r := newLocalRig(t, source, true)
				r.start(func(context.Context, *rawMessage) error {
					time.Sleep(time.Second)
					return nil
				}, host.MaxAttempts(1), host.StoreDeadLetters())
				r.send("a")
				var runs int
				for range tt.lostAcks {
					r.broker.TakeBack("orders")
					runs += len(r.after(time.Second))
				}
				runs += len(r.after(time.Minute))
				r.expect(tt.want, runs, r.deadLetters())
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
				r := newLocalRig(t, source, true)
				r.start(func(ctx context.Context, m *rawMessage) error {
					time.Sleep(time.Second)
					return failsAsNamed(ctx, m)
				}, host.LocalRetries(), host.MaxAttempts(2), host.StoreDeadLetters())
				r.send("a!1")
				for range 3 {
					r.broker.TakeBack("orders")
					r.after(time.Second)
				}
				r.expect(tt.want, r.after(time.Minute), r.deadLetters())
			})
		})
	}
}
