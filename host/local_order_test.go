// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
)

func (r *localRig) held() string {
	h := r.health()
	return fmt.Sprintf("retries=%d keys=%d held=%d", h.LocalRetries, h.HeldKeys, h.Held)
}

func TestLaterMessagesOfAKeyWaitBehindARetry(t *testing.T) {
	withAndWithoutJournal(t, acksOnly(), func(_ *testing.T, r *localRig) {
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), every(time.Minute))
		r.send("a1!2", "a2!1", "b1", "a3", "b2")
		r.expect("[a1!2#1@0s b1#1@0s b2#1@0s] retries=1 keys=1 held=2", r.after(time.Second), r.held())
		r.expect("[a1!2#2@1m0s a1!2#3@2m0s a2!1#1@2m0s a2!1#2@3m0s a3#1@3m0s] retries=0 keys=0 held=0", r.after(5*time.Minute), r.held())
		before := r.health().Counters.Retried
		r.send("a4")
		r.expect("1 0", len(r.after(0)), r.health().Counters.Retried-before)
	})
}

func TestSnoozeKeepsItsKey(t *testing.T) {
	withAndWithoutJournal(t, acksOnly(), func(_ *testing.T, r *localRig) {
		r.start(func(_ context.Context, m *rawMessage) error {
			if string(m.Value) == "a1" && m.Snoozes() == 0 {
				return host.Snooze(time.Minute, nil)
			}
			return nil
		}, host.ByKey(), host.KeepOrder())
		r.send("a1", "a2", "b1")
		r.expect("[a1#1@0s b1#1@0s a1#1@1m0s a2#1@1m0s]", r.after(5*time.Minute))
	})
}

func TestDeadLetterReleasesItsKey(t *testing.T) {
	withAndWithoutJournal(t, acksOnly(), func(_ *testing.T, r *localRig) {
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), host.MaxAttempts(2), every(time.Minute), host.DeadLetterTo(dest("in", "dead")))
		r.send("a1!9", "a2")
		r.expect("[a1!9#1@0s a1!9#2@1m0s a2#1@1m0s]", r.after(5*time.Minute))
	})
}

func TestHeldMessagesUseNoRateLimitOrHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, hooks := newLocalRig(t, acksOnly(), true), 0
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), every(time.Hour), host.RateLimit(1, 1),
			host.AfterSettle(func(context.Context, host.Settled) { hooks++ }))
		r.send("a1!1", "a2", "a3", "a4", "b1")
		r.expect("[a1!1#1@0s b1#1@1s] 5", r.after(time.Minute), r.acked())
		r.expect("2", hooks)
	})
}

func TestKeysStayHeldAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Stream(), true)
		long := strings.Repeat("k", 1000)
		rules := []host.Rule{host.ByKeyFunc(func(m core.Message) string { return long + string(m.Payload[:1]) }), host.KeepOrder(), every(time.Minute)}
		r.start(failsAsNamed, rules...)
		r.send("a1!1", "a2")
		stopAtOnce(t, r.service)
		r.start(failsAsNamed, rules...)
		r.send("a3", "b1")
		r.expect("[a1!1#1@0s b1#1@0s a1!1#2@1m0s a2#1@1m0s a3#1@1m0s]", r.after(5*time.Minute))
	})
}

func TestStoredDeadLetterHoldsItsKeyUntilItIsGone(t *testing.T) {
	replay := func(r *localRig) { r.store.replayAll(dlq.ReplayOptions{}) }
	remove := func(r *localRig) {
		_, err := r.store.DeleteDeadLetters(r.t.Context(), journal.DeadLetterFilter{})
		r.store.check(err)
	}
	for name, c := range map[string]struct {
		attempts int
		release  func(*localRig)
		want     string
	}{
		"replayed after one attempt":  {1, replay, "[a1 a2 a3]"},
		"replayed after two attempts": {2, replay, "[a1 a2 a3]"},
		"deleted":                     {2, remove, "[a2 a3]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, broken := newLocalRig(t, acksOnly(), true), true
				var done []string
				handler := func(_ context.Context, m *rawMessage) error {
					if broken && string(m.Value) == "a1" {
						return errBroken
					}
					done = append(done, string(m.Value))
					return nil
				}
				rules := []host.Rule{host.ByKey(), host.KeepOrder(host.HoldOnDeadLetter()), host.MaxAttempts(c.attempts), host.StoreDeadLetters()}
				r.start(handler, rules...)
				r.send("a1", "a2")
				r.after(time.Minute)
				replay(r) // fails again
				r.after(time.Minute)
				stopAtOnce(t, r.service)
				broken = false
				r.start(handler, rules...)
				r.send("a3")
				r.after(time.Minute)
				r.expect("[] retries=0 keys=1 held=2", done, r.held())
				c.release(r)
				r.after(time.Minute)
				r.expect(c.want+" retries=0 keys=0 held=0", done, r.held())
				before := r.health().Counters.Retried
				r.send("a4")
				r.expect("0", r.health().Counters.Retried-before)
			})
		})
	}
}

func TestFailFastLetsNoMessageOfItsKeyPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), false)
		r.send("a1!1", "a2")
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), host.OnError(host.When(func(error) bool { return true }), host.FailFast))
		_, failed := errors.AsType[*host.HandlerError](r.result(t))
		r.expect("true [a1!1#1@0s]", failed, r.after(0))
	})
}

func TestKeepOrderIsRefusedWithBatches(t *testing.T) {
	r := newLocalRig(t, acksOnly(), false)
	host.HandleBatch(r.declare(), 2, time.Second, func(context.Context, []*rawMessage) []error { return nil }, host.ByKey(), host.KeepOrder())
	if err := startError(t, r.service); !strings.Contains(err.Error(), "KeepOrder: cannot be used with batches") {
		t.Error(err)
	}
}

// Messages fail and snooze at random, while the broker takes them back, the plugin crashes and the
// host restarts. A message may finish twice, but never for the first time before an earlier one of its key.
func TestKeysFinishInOrderThroughFailuresAndRestarts(t *testing.T) {
	const keys, perKey = 4, 150
	for seed := range sized[uint64](4, 1) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			withAndWithoutJournal(t, acksOnly(), func(t *testing.T, r *localRig) {
				var mu sync.Mutex
				random, next := rand.New(rand.NewPCG(seed, 0)), make([]int, keys)
				draw := func(n int) int {
					mu.Lock()
					defer mu.Unlock()
					return random.IntN(n)
				}
				handler := func(_ context.Context, m *rawMessage) error {
					time.Sleep(time.Duration(draw(3)) * time.Millisecond)
					delay := time.Duration(draw(300)) * time.Millisecond
					switch draw(40) {
					case 0, 1:
						return host.RetryAfter(delay, nil)
					case 2:
						return host.Snooze(delay, nil)
					}
					key := m.Value[0] - 'a'
					n, _ := strconv.Atoi(string(m.Value[1:]))
					mu.Lock()
					defer mu.Unlock()
					if n > next[key] {
						t.Errorf("%s finished before number %d", m.Value, next[key])
					}
					next[key] = max(next[key], n+1)
					return nil
				}
				rules := []host.Rule{host.ByKey(), host.KeepOrder(), host.Workers(3)}
				r.start(handler, rules...)
				for n := range perKey {
					for key := range keys {
						r.send(fmt.Sprintf("%c%d", 'a'+key, n))
					}
					time.Sleep(time.Duration(draw(20)) * time.Millisecond)
					switch n % 50 {
					case 10:
						r.broker.TakeBack("orders")
					case 20:
						r.broker.Crash(t, "in")
					case 45:
						r.shutDown(t)
						r.start(handler, rules...)
					}
				}
				r.after(time.Minute)
				r.expect(fmt.Sprint(slices.Repeat([]int{perKey}, keys))+" 0 0", next, r.Health().Waiting, r.health().Counters.InWork)
			})
		})
	}
}

func TestVoidedFailFastDoesNotStopTheSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, calls := newLocalRig(t, acksOnly(), false), 0
		r.start(func(context.Context, *rawMessage) error {
			calls++
			if calls > 1 {
				return nil
			}
			time.Sleep(time.Second)
			return errBroken
		}, host.ByKey(), host.KeepOrder(), host.OnError(host.Is(errBroken), host.FailFast))
		r.send("a1")
		r.broker.TakeBack("orders")
		r.expect("[a1#1@0s a1#1@1s]", r.after(time.Minute))
	})
}

func TestRedeliveredKeyEndsOnItsLastMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Log(), true)
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), every(time.Minute))
		r.send("a1", "a2!1", "a3")
		r.expect("<nil>", r.sub.Seek(t.Context(), host.Earliest()))
		runs := r.after(3 * time.Minute)
		r.expect("a3#1@2m0s", runs[len(runs)-1])
	})
}

func TestDeadLetterThatCannotBePublishedKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Queue(), false)
		r.broker.FailPublishes("dead", hosttest.Refused, 1)
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), host.DeadLetterTo(dest("in", "dead")))
		r.send("a1!1", "a2")
		r.expect(`2 ["a1!1"]`, len(r.after(time.Minute)), r.broker.Published("dead"))
	})
}

func TestHeldMessagesAreCountedOnceForEachAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), every(time.Second))
		r.send(slices.Repeat([]string{"a!1", "a", "a", "a"}, 10)...)
		runs, c := r.after(time.Minute), r.health().Counters
		r.expect("50 89 40 0 0", len(runs), c.Received, c.Acked, c.Released, c.InWork) // 39 were also received and held
	})
}
