// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/testkit/leasetest"
)

func eachSource(t *testing.T, test func(*world)) {
	for name, caps := range map[string]core.Capabilities{"refunding": refunding, "limited": limited} {
		t.Run(name, func(t *testing.T) { simulate(t, caps, test) })
	}
}

func TestKeyEndsOnItsNewestMessageAfterAnotherReplicaRepeatsAnOlderOne(t *testing.T) {
	eachSource(t, func(w *world) {
		var cut sync.Once
		w.work = func(_ context.Context, r *replica, _ string) error {
			cut.Do(func() { r.inject(cutOff, 2*lease) })
			if r.name == "b" {
				r.shutDown()
				time.Sleep(time.Second)
			}
			return nil
		}
		w.publish("k", 2)
		w.add("a")
		time.Sleep(lease + time.Second)
		w.add("b")
		w.drain()
		w.wantRuns("k", "1 2 1 2")
	})
}

func TestAcksOfAShortOutageAreSentAgain(t *testing.T) {
	for _, f := range []leasetest.Fault{cutOff, leasetest.LosesAcks, leasetest.LosesReplies} {
		eachSource(t, func(w *world) {
			var inject sync.Once
			w.work = func(ctx context.Context, r *replica, _ string) error {
				inject.Do(func() { r.inject(f, 8*time.Second) })
				backoff.Sleep(ctx, 3*time.Second)
				return ctx.Err()
			}
			w.publish("k", 4)
			w.add("a")
			time.Sleep(lease / 2)
			if n := w.count(anyMessage); n > 0 {
				w.t.Errorf("%s: %d messages are still unacked", f, n)
			}
			w.wantRuns("k", "1 2 3 4")
		})
	}
}

func TestAckWhoseReplyIsLostRepeatsNoLaterMessage(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		var calls atomic.Int32
		w.work = func(ctx context.Context, r *replica, m string) error {
			if calls.Add(1) > 1 {
				return takes(5*time.Second)(ctx, r, m)
			}
			r.inject(delayed, lease)
			r.inject(leasetest.LosesReplies, 1500*time.Millisecond) // this fault ends before the ack is retried
			return nil
		}
		w.publish("k", 2)
		w.add("a")
		w.drain()
		if n := calls.Load(); n != 2 {
			w.t.Errorf("the handler was called %d times, want 2", n)
		}
	})
}

func TestHandlerOutlastsAFailedExtension(t *testing.T) {
	eachSource(t, func(w *world) {
		var calls atomic.Int32
		w.work = func(ctx context.Context, r *replica, m string) error {
			calls.Add(1)
			return takes(45*time.Second)(ctx, r, m)
		}
		w.publish("k", 1)
		r := w.add("a")
		time.Sleep(13 * time.Second)
		r.inject(leasetest.FailsExtensions, 5*time.Second)
		w.drain()
		if n := calls.Load(); n != 1 {
			w.t.Errorf("the handler was called %d times", n)
		}
	})
}

func TestRestartsCostUnstartedAndSnoozedMessagesNoAttempt(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.work = func(_ context.Context, _ *replica, m string) error {
			if m == "left1" {
				return host.Leave()
			}
			return host.Snooze(time.Minute, nil)
		}
		w.publish("left", 1)
		w.publish("snoozed", 3)
		r := w.add("a")
		for range 11 {
			time.Sleep(time.Second)
			r.restart()
		}
		time.Sleep(time.Second)
		r.stop()
		if n := w.count(func(m *message) bool { return !isLeased(m) && m.Deliveries == map[string]uint32{"left": 12}[m.Key] }); n != 4 {
			w.t.Errorf("%d of 4 messages are free with the right count", n)
		}
	})
}

// restartFiveTimes gives one key a backlog, and restarts the replica five times. The delivery limit is also five.
func (w *world) restartFiveTimes() {
	w.workers, w.work = 16, takes(3*time.Second)
	w.publish("k", 14)
	r := w.add("a")
	for range 5 {
		time.Sleep(time.Second)
		r.restart()
	}
	w.drain()
}

func TestShutdownStoresMessagesNearTheDeliveryLimit(t *testing.T) {
	simulate(t, limited, func(w *world) {
		w.restartFiveTimes()
		w.wantRuns("k", "1 2 3 4 5 6 7 8 9 10 11 12 13 14")
		w.log.ExpectNoWarnings(w.t)
	})
}

func TestShutdownWithoutAJournalWarnsOfTheDeliveryLimit(t *testing.T) {
	redriven := limited
	redriven.Reject = core.RejectDeadLetters // startup needs a place for dead letters
	simulate(t, redriven, func(w *world) {
		w.journal = nil
		w.restartFiveTimes()
		if len(w.log.Lines("WARN", "one delivery left", "raise the broker's delivery limit")) == 0 {
			w.t.Error("got no warning")
		}
	})
}

// nearLimit leaves a message two deliveries after its first, so only a shutdown stores it.
var nearLimit = leasetest.Limited(3)

func TestShutdownStoresMessagesInTransitFromThePlugin(t *testing.T) {
	simulate(t, nearLimit, func(w *world) {
		w.order[0] = host.ByKeyFunc(func(core.Message) string {
			time.Sleep(time.Second) // lets shutdown begin before the host has queued the message
			return "k"
		})
		w.publish("k", 2)
		r := w.add("a")
		r.stop()
		if w.count(anyMessage) != 0 || w.stored() != 2 {
			w.t.Errorf("the broker has %d messages and the journal %d, want both in the journal", w.count(anyMessage), w.stored())
		}
		r.start()
		w.drain()
		w.wantRuns("k", "1 2")
	})
}

func TestShutdownStoresMessagesWithoutWaitingForARateLimit(t *testing.T) {
	for _, limit := range []host.Rule{host.RateLimit(0.001, 1), host.SharedRateLimit("mail", 0.001, 1)} {
		simulate(t, nearLimit, func(w *world) {
			w.workers, w.rules = 16, []host.Rule{limit}
			w.publish("k", 3)
			r := w.add("a")
			time.Sleep(time.Second)
			r.stop()
			w.wantRuns("k", "1")
			if w.count(anyMessage) != 0 || w.stored() != 2 {
				w.t.Errorf("the broker has %d messages and the journal %d, want two in the journal", w.count(anyMessage), w.stored())
			}
		})
	}
}

func TestShutdownStoresNoMessageAheadOfAnUnfinishedOneOfItsKey(t *testing.T) {
	simulate(t, nearLimit, func(w *world) {
		w.workers = 16
		w.work = func(_ context.Context, _ *replica, m string) error {
			time.Sleep(2 * time.Second)
			if m == "left1" {
				return host.Leave()
			}
			return host.Snooze(time.Minute, nil)
		}
		w.publish("left", 3)
		w.publish("snoozed", 3)
		r := w.add("a")
		time.Sleep(time.Second)
		r.stop()
		if left := w.count(func(m *message) bool { return m.Key == "left" }); left != 3 || w.stored() != 3 {
			w.t.Errorf("the broker has %d of the left key, and the journal %d messages; want 3 each", left, w.stored())
		}
		w.work = takes(0)
		r.start()
		w.drain()
		w.wantKeyOrder()
	})
}

func TestShutdownStoresSnoozedMessagesOfABatchHandler(t *testing.T) {
	simulate(t, nearLimit, func(w *world) {
		w.batches = true
		w.work = func(context.Context, *replica, string) error { return host.Snooze(time.Minute, nil) }
		w.publish("k", 4)
		r := w.add("a")
		time.Sleep(time.Second)
		r.stop()
		if w.count(anyMessage) != 0 || w.stored() != 4 {
			w.t.Errorf("the broker has %d messages and the journal %d, want all 4 in the journal", w.count(anyMessage), w.stored())
		}
	})
}

// slowToDecode is a payload that takes a second to decode.
type slowToDecode struct{}

func (*slowToDecode) UnmarshalJSON([]byte) error {
	time.Sleep(time.Second)
	return nil
}

func TestShutdownStoresTheMessagesOfAPartialBatch(t *testing.T) {
	for name, stopAfter := range map[string]time.Duration{
		"while it waits for more":    4 * time.Second,
		"while a message is decoded": 1500 * time.Millisecond,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, nearLimit, func(w *world) {
				handle := func(context.Context, []*host.Message[slowToDecode]) []error {
					w.t.Error("the handler was called")
					return nil
				}
				w.register = func(s *host.Subscription) { host.HandleBatch(s, 4, 10*time.Second, handle, host.LocalRetries()) }
				w.publish("k", 3)
				r := w.add("a")
				time.Sleep(stopAfter)
				r.stop()
				if w.count(anyMessage) != 0 || w.stored() != 3 {
					w.t.Errorf("the broker has %d messages and the journal %d, want all 3 in the journal", w.count(anyMessage), w.stored())
				}
			})
		})
	}
}

// prefetchMany returns a replica that has leased hundreds of messages, because its handlers have
// been fast. They are now slow.
func (w *world) prefetchMany(slow time.Duration) *replica {
	var calls atomic.Int32
	w.work = func(ctx context.Context, r *replica, m string) error {
		if r.name == "a" && calls.Add(1) > 600 {
			return takes(slow)(ctx, r, m)
		}
		return takes(20*time.Microsecond)(ctx, r, m)
	}
	for range 3 {
		for key := range 400 {
			w.publish(fmt.Sprint("k", key, "-"), 1)
		}
	}
	r := w.add("a")
	time.Sleep(time.Second)
	if n := w.count(isLeased); n < 100 {
		w.t.Fatalf("only %d messages are leased", n)
	}
	return r
}

func TestPausedReplicaReturnsItsMessagesAfterOneLease(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.prefetchMany(2 * time.Second).sub.Pause()
		time.Sleep(lease)
		if n := w.count(func(m *message) bool { return isLeased(m) || m.Deliveries > 0 }); n > 0 {
			w.t.Errorf("%d messages are leased or have used an attempt", n)
		}
		w.add("b")
		w.drain()
		w.wantKeyOrder()
	})
}

func TestSlowReplicaReturnsItsUnstartedMessagesAndFetchesNoMoreThanItCanStart(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.prefetchMany(10 * time.Minute)
		time.Sleep(lease + 10*time.Second)
		// A read that began before the window shrank may take some of the returned messages, once.
		time.Sleep(lease)
		if n := w.count(isLeased); n > 3*w.workers {
			w.t.Errorf("%d messages are leased, beyond the keys of %d workers", n, w.workers)
		}
		w.add("b")
		w.drain()
		w.wantKeyOrder()
		if runs := w.allRuns(); len(runs) != 1200 || !slices.ContainsFunc(runs, func(r run) bool { return r.replica == "b" }) {
			w.t.Errorf("got %d runs, want 1200 on both replicas", len(runs))
		}
	})
}

func TestPausedReplicaKeepsMessagesIfReturningThemCostsADelivery(t *testing.T) {
	simulate(t, limited, func(w *world) {
		r := w.prefetchMany(2 * time.Second)
		r.sub.Pause()
		w.add("b")
		time.Sleep(10 * lease)
		if n := w.count(isLeased); n < 100 || w.count(func(m *message) bool { return m.Deliveries > 1 }) > 0 {
			w.t.Errorf("%d messages are leased, or some were delivered again", n)
		}
		r.sub.Resume()
		w.drain()
		w.wantKeyOrder()
	})
}

func TestReplicaWhoseHandlerCannotStartLeavesOtherMessagesToAHealthyOne(t *testing.T) {
	simulate(t, unordered, func(w *world) {
		w.order = nil
		w.work = func(ctx context.Context, r *replica, m string) error {
			if r.name == "a" {
				return &hostlink.HandlerDownError{Reason: "no database", Recovered: func() bool { return false }}
			}
			return takes(time.Millisecond)(ctx, r, m)
		}
		w.add("a")
		w.add("b")
		for range 300 {
			w.publish("k", 3)
			time.Sleep(time.Second)
		}
		time.Sleep(2 * lease)
		if n := w.count(anyMessage); n > 2*w.workers {
			w.t.Errorf("%d messages wait for a replica with %d workers", n, w.workers)
		}
	})
}

func TestReplicaWhoseHandlerCannotStartGivesItsKeysBack(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.work = func(ctx context.Context, r *replica, m string) error {
			if r.name == "a" {
				return &hostlink.HandlerDownError{Reason: "no database", Recovered: func() bool { return false }}
			}
			return takes(time.Millisecond)(ctx, r, m)
		}
		for key := range 10 {
			w.publish(fmt.Sprint("k", key, "-"), 20)
		}
		w.add("a")
		time.Sleep(time.Second)
		w.add("b")
		time.Sleep(2 * lease)
		if n := w.count(anyMessage); n > 0 {
			w.t.Errorf("%d messages are unacked", n)
		}
		w.wantKeyOrder()
	})
}

func TestLoneReplicaKeepsKeyOrderWhileItsHandlerCannotStart(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		recovery := time.Now().Add(10 * lease)
		w.work = func(ctx context.Context, r *replica, m string) error {
			if time.Now().Before(recovery) {
				return &hostlink.HandlerDownError{Reason: "no database", Recovered: func() bool { return false }}
			}
			return takes(time.Millisecond)(ctx, r, m)
		}
		w.add("a")
		for i := range 200 {
			w.publish(fmt.Sprint("k", i%10, "-"), 1)
			time.Sleep(2 * time.Second)
		}
		w.drain()
		w.wantKeyOrder()
	})
}
