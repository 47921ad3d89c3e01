// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
)

var errDown = errors.New("the dependency is down")

func TestOpenCircuitRotatesProbesSoThatNoMessageExhaustsItsAttempts(t *testing.T) {
	for _, c := range []struct {
		name     string
		attempts int
		outage   time.Duration
		local    bool
	}{
		{"three attempts", 3, 30 * time.Minute, false},
		{"two attempts", 2, time.Hour, false},
		{"ten attempts", 10, 5 * time.Hour, false},
		{"local retries", 3, time.Hour, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, unordered, func(w *world) {
				w.order, w.unshared = nil, !c.local // only local retries use the journal
				w.rules = []host.Rule{host.CircuitBreaker(host.Circuit{}), host.MaxAttempts(c.attempts)}
				if c.local {
					w.rules = append(w.rules, host.LocalRetries())
				}
				end := time.Now().Add(c.outage)
				w.work = func(context.Context, *replica, string) error {
					time.Sleep(10 * time.Millisecond)
					if time.Now().Before(end) {
						return errDown
					}
					return nil
				}
				w.publish("k", 300)
				w.add("a")
				time.Sleep(c.outage)
				if local := w.stored() > 0; local != c.local {
					w.t.Errorf("got local retries %t, want %t", local, c.local)
				}
				w.drain()
				if got := len(w.allRuns()); got != 300 {
					w.t.Errorf("%d messages have succeeded, want all 300", got)
				}
			})
		})
	}
}

func TestOpenCircuitProbesWithNewMessagesOnceRetriesHaveUsedUpTheirTime(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.rules = []host.Rule{host.CircuitBreaker(host.Circuit{}), host.MaxElapsed(10 * time.Minute)}
		end := time.Now().Add(20 * time.Minute)
		w.work = func(context.Context, *replica, string) error {
			time.Sleep(10 * time.Millisecond)
			if time.Now().Before(end) {
				return errDown
			}
			return nil
		}
		for i := range 60 {
			w.publish(fmt.Sprint("k", i, "-"), 1)
		}
		w.add("a")
		w.drain()
		if got := len(w.allRuns()); got != 60 {
			w.t.Errorf("%d messages have succeeded, want all 60", got)
		}
	})
}

func TestOneBadMessageDoesNotKeepTheCircuitOpen(t *testing.T) {
	simulate(t, unordered, func(w *world) {
		w.order, w.rules = nil, []host.Rule{host.CircuitBreaker(host.Circuit{Of: 1}), host.Backoff(host.Constant(time.Second)), host.MaxAttempts(1000)}
		w.work = func(_ context.Context, _ *replica, m string) error {
			if m == "bad1" {
				return errDown
			}
			return nil
		}
		w.publish("bad", 1)
		w.add("a")
		time.Sleep(10 * time.Minute)
		w.publish("good", 1)
		time.Sleep(3 * time.Minute)
		w.wantRuns("good", "1")
	})
}

func TestOpenCircuitLeavesLockedKeysToAHealthyReplica(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.rules = []host.Rule{host.CircuitBreaker(host.Circuit{}), host.Backoff(host.Constant(time.Second))}
		w.work = func(_ context.Context, r *replica, _ string) error {
			if r.name == "sick" {
				return errDown
			}
			time.Sleep(time.Second) // leave some messages for the other replica to fetch
			return nil
		}
		w.add("sick")
		w.add("healthy")
		const keys = 60
		for second := range 15 * keys {
			key := fmt.Sprint("k", second%keys, "-")
			if waiting := w.count(func(m *message) bool { return m.Key == key }); waiting > 0 {
				w.t.Fatalf("after %d s, %d messages of key %s have waited at the broker for a minute", second, waiting, key)
			}
			w.publish(key, 2)
			time.Sleep(time.Second)
		}
	})
}

func TestOpenCircuitLeavesStoredRetriesToAHealthyReplica(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.workers = 16
		w.rules = []host.Rule{host.CircuitBreaker(host.Circuit{}), host.Backoff(host.Constant(time.Second))}
		w.work = func(_ context.Context, r *replica, _ string) error {
			time.Sleep(time.Second)
			if r.name == "sick" {
				return errDown
			}
			return nil
		}
		for i := range 20 {
			w.publish(fmt.Sprint("k", i, "-"), 1)
		}
		w.add("sick")
		time.Sleep(3 * time.Minute)
		w.add("healthy")
		time.Sleep(lease)
		if got := len(w.allRuns()); got != 20 {
			w.t.Errorf("%d messages have succeeded, want all 20", got)
		}
	})
}

func TestSnoozedRetryKeepsItsDelayWhenTheCircuitReturnsLaterOnesOfItsKey(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.rules = []host.Rule{host.CircuitBreaker(host.Circuit{Of: 4}), host.Backoff(host.Constant(10 * time.Second))}
		var started sync.Map
		var snoozerRuns atomic.Int32
		w.work = func(_ context.Context, _ *replica, m string) error {
			_, ranBefore := started.LoadOrStore(m, true)
			switch {
			case m == "a40": // far enough into the key's stored backlog to be claimed with later messages
				snoozerRuns.Add(1)
				return host.Snooze(10*time.Minute, nil)
			case !ranBefore && (m == "a1" || m[0] == 'b'):
				return errDown
			}
			return nil
		}
		w.publish("a", 100)
		w.add("a")
		time.Sleep(time.Minute)
		for i := range 3 {
			w.publish(fmt.Sprint("b", i, "-"), 1)
		}
		time.Sleep(2 * time.Minute)
		if got := snoozerRuns.Load(); got != 1 {
			w.t.Errorf("the snoozed message ran %d times within its delay, want 1", got)
		}
	})
}

func TestStoredRetryClosesTheCircuitAheadOfNewMessagesThatAlwaysFail(t *testing.T) {
	simulate(t, unordered, func(w *world) {
		w.order = nil
		w.rules = []host.Rule{host.CircuitBreaker(host.Circuit{}), host.LocalRetries()}
		recovery := time.Now().Add(10 * time.Minute)
		var recovered atomic.Bool
		w.work = func(_ context.Context, _ *replica, message string) error {
			if time.Now().Before(recovery) || strings.HasPrefix(message, "bad") {
				return errDown
			}
			recovered.Store(true)
			return nil
		}
		w.publish("good", 20)
		w.publish("bad", 50)
		w.add("a")
		time.Sleep(time.Until(recovery) + 3*time.Minute)
		if !recovered.Load() {
			w.t.Error("no stored retry has run in the three minutes after the outage")
		}
	})
}

func TestCircuitClosesSoonIfOnlyFirstAttemptsFail(t *testing.T) {
	simulate(t, unordered, func(w *world) {
		w.order = nil
		w.rules = []host.Rule{host.CircuitBreaker(host.Circuit{}), host.LocalRetries()}
		var seen sync.Map
		w.work = func(_ context.Context, _ *replica, message string) error {
			if _, again := seen.LoadOrStore(message, true); !again {
				return errDown
			}
			return nil
		}
		w.publish("k", 60)
		w.add("a")
		time.Sleep(5 * time.Minute)
		if n := w.count(anyMessage); n > 0 {
			w.t.Errorf("%d messages have not run after five minutes", n)
		}
	})
}
