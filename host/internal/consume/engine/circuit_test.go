// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func breaker(s *setup) {
	s.o.Circuit = &dispatch.Circuit{Share: 0.5, Of: 4, Pause: 10 * time.Second, Longest: 30 * time.Second, Probes: 2}
}

// circuitFixture is a consumer with a circuit breaker. Its handler fails while down is set.
type circuitFixture struct {
	*fixture
	down  atomic.Bool
	mu    sync.Mutex
	runs  []string
	start time.Time
}

func newCircuitFixture(t *testing.T, caps core.Capabilities, change ...func(*setup)) *circuitFixture {
	x := &circuitFixture{start: time.Now()}
	x.fixture = newFixture(t, caps, func(d *settlement.Delivery) settlement.HandlerResult {
		x.mu.Lock()
		x.runs = append(x.runs, fmt.Sprint(time.Since(x.start)))
		x.mu.Unlock()
		if x.down.Load() {
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}}
		}
		return resultForPayload(d)
	}, append([]func(*setup){breaker, func(s *setup) { s.o.Policy.MaxAttempts = 100 }}, change...)...)
	return x
}

func (x *circuitFixture) times() []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return append([]string(nil), x.runs...)
}

func TestCircuitOpensProbesAndCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCircuitFixture(t, kindA, fixedWindow)
		x.down.Store(true)
		deliverAll(x.p, "1", "2", "3", "4", "5", "6", "7", "8")
		synctest.Wait()
		if s := x.consumer.State(); s.Circuit != dispatch.CircuitOpen || s.InWork != 4 || creditOf(x.p) != (frame.Credit{}) {
			t.Errorf("state %+v, credit %+v", s, creditOf(x.p))
		}
		time.Sleep(65 * time.Second) // the circuit sends probes after 10, 30 and 60 s
		x.down.Store(false)
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		want := []string{"0s", "0s", "0s", "0s", "10s", "30s", "1m0s", "1m30s"}
		if diff := cmp.Diff(want, x.times()); diff != "" {
			t.Error(diff)
		}
		if s := x.consumer.State(); s.Circuit != dispatch.CircuitHalfOpen || creditOf(x.p).Messages == 0 {
			t.Errorf("state %+v, credit %+v", s, creditOf(x.p))
		}
		deliverAll(x.p, "9", "10")
		synctest.Wait()
		if s := x.consumer.State(); s.Circuit != dispatch.CircuitClosed {
			t.Errorf("state %+v", s)
		}
		if n := len(x.logs.lines("")); n == 0 {
			t.Error("nothing was logged")
		}
		// When the circuit opens again, its pause is back at the initial 10 s.
		x.down.Store(true)
		deliverAll(x.p, "1", "2", "3", "4", "5")
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if n := len(x.times()); n != 8+2+3+1 { // after one success, three failures open the circuit; then one probe runs
			t.Errorf("%d runs: %v", n, x.times())
		}
	})
}

func TestHalfOpenCircuitAsksForOneMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCircuitFixture(t, kindA, func(s *setup) { s.o.Workers = 4 })
		x.down.Store(true)
		deliverAll(x.p, "1", "2", "3", "4")
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if got := creditOf(x.p).Messages; got != 1 {
			t.Errorf("got credit for %d messages while half open, want 1", got)
		}
		x.down.Store(false)
		x.flood(2, time.Millisecond, "ack")
		if got := creditOf(x.p).Messages; got < 4 {
			t.Errorf("got credit for %d messages once closed, want at least 4", got)
		}
	})
}

// The host grants credit before the circuit's pause ends, so that a new message can arrive in time to be the
// probe. Otherwise the circuit would always probe with the same retried message.
func TestNewMessageIsFetchedInTimeToFollowARetryAsTheProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, runs := time.Now(), make(chan string, 10)
		x := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			runs <- fmt.Sprintf("%v %s", time.Since(start), d.Message.Payload)
			return settlement.HandlerResult{Outcome: later(time.Millisecond), Snooze: true}
		}, breaker, snoozable, func(s *setup) { s.o.Circuit.Of = 1 })
		deliverAll(x.p, "old")
		time.Sleep(27 * time.Second)
		if got := creditOf(x.p).Messages; got != 0 {
			t.Errorf("got credit for %d messages early in the second pause, want none", got)
		}
		time.Sleep(2 * time.Second)
		if got := creditOf(x.p).Messages; got < 2 {
			t.Fatalf("got credit for %d messages as the second pause ends, want room for a new one", got)
		}
		deliverAll(x.p, "new")
		for _, want := range []string{"0s old", "10s old", "30s new", "1m0s old"} {
			if got := <-runs; got != want {
				t.Errorf("got the run %q, want %q", got, want)
			}
		}
	})
}

func TestCircuitIgnoresDropsAndPermanentErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCircuitFixture(t, kindA, fixedWindow)
		for range 5 {
			deliverAll(x.p, "drop", "ack", "retry", "never")
		}
		synctest.Wait()
		if s := x.consumer.State(); s.Circuit != dispatch.CircuitClosed {
			t.Errorf("state %+v at a quarter of failures", s)
		}
		deliverAll(x.p, "retry", "retry")
		synctest.Wait()
		if s := x.consumer.State(); s.Circuit != dispatch.CircuitOpen {
			t.Errorf("state %+v", s)
		}
	})
}

func TestInconclusiveProbeAdmitsAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leaves := atomic.Int32{}
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			if string(d.Message.Payload) == "leave" {
				leaves.Add(1)
				return settlement.HandlerResult{}
			}
			return resultForPayload(d)
		}, breaker, func(s *setup) { s.o.Policy.MaxAttempts = 100; s.o.Workers = 4 })
		deliverAll(b.p, "retry", "retry", "retry", "retry")
		synctest.Wait()
		deliverAll(b.p, "leave", "leave", "ack", "ack", "ack")
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if s := b.consumer.State(); s.Circuit != dispatch.CircuitClosed || leaves.Load() != 2 {
			t.Errorf("state %+v", s)
		}
	})
}

func TestLastRetryWaitsForANewMessageAfterAnInconclusiveProbe(t *testing.T) {
	for want, arrivals := range map[string][]string{"11s new": {"new"}, "12s last": nil} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start, runs := time.Now(), make(chan string, 10)
				caps := kindA
				caps.Counts, caps.Order = core.CountNative, core.OrderNone
				x := newFixture(t, caps, func(d *settlement.Delivery) settlement.HandlerResult {
					runs <- fmt.Sprintf("%v %s", time.Since(start), d.Message.Payload)
					if string(d.Message.Payload) == "undecodable" {
						return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDrop, Cause: core.CauseUndecodable}}
					}
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}}
				}, breaker, func(s *setup) { s.o.Circuit.Of, s.o.Policy.MaxAttempts = 1, 3 })
				deliverAll(x.p, "first")
				time.Sleep(9 * time.Second)
				last := message("last")
				last.Attempt = 3
				x.p.deliver(last)
				deliverAll(x.p, "undecodable")
				time.Sleep(2 * time.Second)
				for _, payload := range arrivals {
					deliverAll(x.p, payload)
				}
				for _, want := range []string{"0s first", "10s undecodable", want} {
					if got := <-runs; got != want {
						t.Errorf("got the run %q, want %q", got, want)
					}
				}
			})
		})
	}
}

func TestLastRetryThatWaitedForItsKeyLetsANewMessageProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := make(chan string, 10)
		caps := kindA
		caps.Counts, caps.Order = core.CountNative, core.OrderNone
		x := newFixture(t, caps, func(d *settlement.Delivery) settlement.HandlerResult {
			runs <- string(d.Message.Payload)
			time.Sleep(time.Second)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}}
		}, breaker, func(s *setup) {
			s.o.Workers, s.o.Key = 2, byHeader
			s.o.Circuit.Of, s.o.Policy.MaxAttempts = 1, 3
		})
		last := message("last", "key", "a")
		last.Attempt = 3
		x.p.deliver(message("first", "key", "a"), last)
		time.Sleep(2 * time.Second) // the circuit opens meanwhile
		x.p.deliver(message("new", "key", "b"))
		for _, want := range []string{"first", "new", "last"} {
			if got := <-runs; got != want {
				t.Errorf("got the run %q, want %q", got, want)
			}
		}
	})
}

// The circuit counts each message of a batch, and probes with batches of one message.
func TestCircuitOfBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := &batches{}
		b := newFixture(t, kindA, nil, inBatches(calls, 4, time.Second), breaker, func(s *setup) {
			s.o.Policy.MaxAttempts = 100
		})
		deliverAll(b.p, "retry", "1", "2", "retry", "3", "4", "5", "6", "7", "8")
		time.Sleep(time.Minute)
		want := []string{"0s retry 1 2 retry", "10s 3", "10s 4", "10s 5 6 7 8"}
		if diff := cmp.Diff(want, calls.all()); diff != "" {
			t.Error(diff)
		}
	})
}

// If the source cannot redeliver, shutdown handles the queued messages although the circuit is open.
func TestShutdownIgnoresAnOpenCircuit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newCircuitFixture(t, kindU, fixedWindow)
		x.down.Store(true)
		deliverAll(x.p, "1", "2", "3", "4", "5", "6")
		synctest.Wait()
		x.down.Store(false)
		left, _, _ := x.stop(t.Context())
		if n := len(x.times()); n != 6 || !left.Empty() {
			t.Errorf("%d runs, left %+v", n, left)
		}
	})
}

func TestRateLimitPacesHandlers(t *testing.T) {
	for name, change := range map[string]func(*setup){
		"one by one": func(*setup) {},
		"batches":    inBatches(&batches{}, 3, time.Minute),
		"workers":    func(s *setup) { s.o.Workers = 5 },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				allowed, next := 0, time.Time{}
				b := newFixture(t, kindA, acks, change, func(s *setup) {
					s.o.Pace = func(now time.Time) time.Duration { // allow one handler call per second
						mu.Lock()
						defer mu.Unlock()
						if wait := next.Sub(now); wait > 0 {
							return wait
						}
						next = now.Add(time.Second)
						allowed++
						return 0
					}
				}, fixedWindow)
				deliverAll(b.p, "1", "2", "3", "4", "5", "6", "7", "8", "9")
				time.Sleep(5500 * time.Millisecond)
				if c := b.consumer.Counters(); c.Acked != 6 {
					t.Errorf("counters %+v after 5.5 s", c)
				}
				time.Sleep(time.Minute)
				if c := b.consumer.Counters(); c.Acked != 9 || allowed > 10 {
					t.Errorf("counters %+v, %d were allowed", c, allowed)
				}
				if left, _, _ := b.stop(t.Context()); !left.Empty() {
					t.Errorf("left %+v", left)
				}
			})
		})
	}
}
