// SPDX-License-Identifier: Apache-2.0

package retries_test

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
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
)

func heldKeys(r *rig.Local) string {
	h := r.Counts()
	return fmt.Sprintf("retries=%d keys=%d held=%d", h.LocalRetries, h.HeldKeys, h.Held)
}

func TestLaterMessagesOfAKeyWaitBehindARetry(t *testing.T) {
	rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(_ *testing.T, r *rig.Local) {
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Minute))
		r.Send("a1!2", "a2!1", "b1", "a3", "b2")
		r.Expect("[a1!2#1@0s b1#1@0s b2#1@0s] retries=1 keys=1 held=2", r.After(time.Second), heldKeys(r))
		r.Expect("[a1!2#2@1m0s a1!2#3@2m0s a2!1#1@2m0s a2!1#2@3m0s a3#1@3m0s] retries=0 keys=0 held=0", r.After(5*time.Minute), heldKeys(r))
		before := r.Counts().Counters.Retried
		r.Send("a4")
		r.Expect("1 0", len(r.After(0)), r.Counts().Counters.Retried-before)
	})
}

func TestSnoozeKeepsItsKey(t *testing.T) {
	rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(_ *testing.T, r *rig.Local) {
		r.Start(func(_ context.Context, m *rig.RawMessage) error {
			if string(m.Value) == "a1" && m.Snoozes() == 0 {
				return host.Snooze(time.Minute, nil)
			}
			return nil
		}, host.ByKey(), host.KeepOrder())
		r.Send("a1", "a2", "b1")
		r.Expect("[a1#1@0s b1#1@0s a1#1@1m0s a2#1@1m0s]", r.After(2*time.Minute))
	})
}

func TestDeadLetterReleasesItsKey(t *testing.T) {
	rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(_ *testing.T, r *rig.Local) {
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), host.MaxAttempts(2), rig.Every(time.Minute), host.DeadLetterTo(rig.Dest("in", "dead")))
		r.Send("a1!9", "a2")
		r.Expect("[a1!9#1@0s a1!9#2@1m0s a2#1@1m0s]", r.After(2*time.Minute))
	})
}

func TestHeldMessagesUseNoRateLimitOrHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, hooks := rig.NewLocal(t, rig.AcksOnly(), true), 0
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Hour), host.RateLimit(1, 1),
			host.AfterSettle(func(context.Context, host.Settled) { hooks++ }))
		r.Send("a1!1", "a2", "a3", "a4", "b1")
		r.Expect("[a1!1#1@0s b1#1@1s] 5", r.After(time.Minute), r.Acked())
		r.Expect("2", hooks)
	})
}

func TestKeysStayHeldAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Stream(), true)
		long := strings.Repeat("k", 1000)
		rules := []host.Rule{host.ByKeyFunc(func(m core.Message) string { return long + string(m.Payload[:1]) }), host.KeepOrder(), rig.Every(time.Minute)}
		r.Start(rig.FailsAsNamed, rules...)
		r.Send("a1!1", "a2")
		rig.StopAtOnce(t, r.Service)
		r.Start(rig.FailsAsNamed, rules...)
		r.Send("a3", "b1")
		r.Expect("[a1!1#1@0s b1#1@0s a1!1#2@1m0s a2#1@1m0s a3#1@1m0s]", r.After(2*time.Minute))
	})
}

func TestStoredDeadLetterHoldsItsKeyUntilItIsGone(t *testing.T) {
	replay := func(r *rig.Local) { r.Store.ReplayAll(dlq.ReplayOptions{}) }
	remove := func(r *rig.Local) {
		_, err := r.Store.DeleteDeadLetters(r.T.Context(), journal.DeadLetterFilter{})
		r.Store.Check(err)
	}
	for name, c := range map[string]struct {
		attempts int
		release  func(*rig.Local)
		want     string
	}{
		"replayed after one attempt":  {1, replay, "[a1 a2 a3]"},
		"replayed after two attempts": {2, replay, "[a1 a2 a3]"},
		"deleted":                     {2, remove, "[a2 a3]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, broken := rig.NewLocal(t, rig.AcksOnly(), true), true
				var done []string
				handler := func(_ context.Context, m *rig.RawMessage) error {
					if broken && string(m.Value) == "a1" {
						return rig.ErrBroken
					}
					done = append(done, string(m.Value))
					return nil
				}
				rules := []host.Rule{host.ByKey(), host.KeepOrder(host.HoldOnDeadLetter()), host.MaxAttempts(c.attempts), host.StoreDeadLetters()}
				r.Start(handler, rules...)
				r.Send("a1", "a2")
				r.After(time.Minute)
				replay(r) // the replayed message fails again
				r.After(time.Minute)
				rig.StopAtOnce(t, r.Service)
				broken = false
				r.Start(handler, rules...)
				r.Send("a3")
				r.After(time.Minute)
				r.Expect("[] retries=0 keys=1 held=2", done, heldKeys(r))
				c.release(r)
				r.After(time.Minute)
				r.Expect(c.want+" retries=0 keys=0 held=0", done, heldKeys(r))
				before := r.Counts().Counters.Retried
				r.Send("a4")
				r.Expect("0", r.Counts().Counters.Retried-before)
			})
		})
	}
}

func TestFailFastLetsNoMessageOfItsKeyPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		r.Send("a1!1", "a2")
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), host.OnError(host.When(func(error) bool { return true }), host.FailFast))
		_, failed := errors.AsType[*host.HandlerError](r.Result(t))
		r.Expect("true [a1!1#1@0s]", failed, r.After(0))
	})
}

func TestKeepOrderIsRefusedWithBatches(t *testing.T) {
	r := rig.NewLocal(t, rig.AcksOnly(), true)
	host.HandleBatch(r.Declare(), 2, time.Second, func(context.Context, []*rig.RawMessage) []error { return nil }, host.ByKey(), host.KeepOrder())
	if err := rig.StartError(t, r.Service); !strings.Contains(err.Error(), "KeepOrder: cannot be used with batches") {
		t.Error(err)
	}
}

// Messages fail and snooze at random, while the broker redelivers them, the plugin crashes and the host
// restarts. Duplicates are allowed, but no message may finish before the earlier ones with its key.
func TestKeysFinishInOrderThroughFailuresAndRestarts(t *testing.T) {
	const keys, perKey = 4, 150
	for seed := range rig.Sized[uint64](4, 1) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(t *testing.T, r *rig.Local) {
				var mu sync.Mutex
				random, next := rand.New(rand.NewPCG(seed, 0)), make([]int, keys)
				draw := func(n int) int {
					mu.Lock()
					defer mu.Unlock()
					return random.IntN(n)
				}
				handler := func(_ context.Context, m *rig.RawMessage) error {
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
				r.Start(handler, rules...)
				for n := range perKey {
					for key := range keys {
						r.Send(fmt.Sprintf("%c%d", 'a'+key, n))
					}
					time.Sleep(time.Duration(draw(20)) * time.Millisecond)
					switch n % 50 {
					case 10:
						r.Broker.TakeBack("orders")
					case 20:
						r.Broker.Crash(t, "in")
					case 45:
						r.ShutDown(t)
						r.Start(handler, rules...)
					}
				}
				r.After(time.Minute)
				r.Expect(fmt.Sprint(slices.Repeat([]int{perKey}, keys))+" 0 0", next, r.Health().Waiting, r.Counts().Counters.InWork)
			})
		})
	}
}

func TestVoidedFailFastDoesNotStopTheSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, calls := rig.NewLocal(t, rig.AcksOnly(), true), 0
		r.Start(func(context.Context, *rig.RawMessage) error {
			calls++
			if calls > 1 {
				return nil
			}
			time.Sleep(time.Second)
			return rig.ErrBroken
		}, host.ByKey(), host.KeepOrder(), host.OnError(host.Is(rig.ErrBroken), host.FailFast))
		r.Send("a1")
		r.Broker.TakeBack("orders")
		r.Expect("[a1#1@0s a1#1@1s]", r.After(time.Minute))
	})
}

func TestRedeliveredKeyEndsOnItsLastMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Log(), true)
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Minute))
		r.Send("a1", "a2!1", "a3")
		r.Expect("<nil>", r.Sub.Seek(t.Context(), host.Earliest()))
		runs := r.After(3 * time.Minute)
		r.Expect("a3#1@2m0s", runs[len(runs)-1])
	})
}

func TestDeadLetterThatCannotBePublishedKeepsItsPlaceWithoutAJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Queue(), false)
		r.Broker.FailPublishes("dead", hosttest.Refused, 1)
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), host.DeadLetterTo(rig.Dest("in", "dead")))
		r.Send("a1!1", "a2")
		r.Expect(`2 ["a1!1"]`, len(r.After(time.Minute)), r.Broker.Published("dead"))
	})
}

func TestHeldMessagesAreCountedOnceForEachAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Second))
		r.Send(slices.Repeat([]string{"a!1", "a", "a", "a"}, 10)...)
		runs, c := r.After(time.Minute), r.Counts().Counters
		r.Expect("50 89 40 0 0", len(runs), c.Received, c.Acked, c.Released, c.InWork) // 89 deliveries: 50 runs, and 39 messages held on arrival
	})
}
