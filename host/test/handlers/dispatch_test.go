// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestPause(t *testing.T) {
	synctest.Test(t, testPause)
}

func testPause(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t)
	began, release := make(chan string, 10), make(chan struct{})
	orders := rig.Attach(s.Host, "in", in).Subscription("orders", host.Window(3, 0))
	host.Handle(orders, func(_ context.Context, m *host.Message[[]byte]) error {
		began <- string(m.Value)
		<-release
		return nil
	})
	orders.Pause()
	s.Serve(t)
	if !orders.Paused() {
		t.Error("Pause before Run had no effect")
	}
	in.Put("orders", "one", "two")
	synctest.Wait()
	if got := in.Left("orders"); len(got) != 2 || len(began) != 0 {
		t.Errorf("%v are left and %d began, want both left", got, len(began))
	}
	orders.Resume()
	orders.Resume()
	if got := waittest.Receive(t, began); got != "one" || orders.Paused() {
		t.Errorf("got %s, paused %v", got, orders.Paused())
	}
	orders.Pause() // "one" is in its handler, and "two" is prefetched
	close(release)
	waittest.Until(t, "the first message is acked", func() bool { return len(in.Verdicts("orders")) == 1 })
	in.Put("orders", "three")
	synctest.Wait()
	if len(began) > 0 {
		t.Errorf("%s was handled while paused", <-began)
	}
	orders.Resume()
	waittest.Until(t, "all are acked", func() bool { return len(in.Verdicts("orders")) == 3 })
	orders.Pause()
	s.ShutDown(t)
	orders.Resume() // has no effect after Run has returned
}

// On a source that cannot redeliver, shutdown stores the prefetched messages of a paused subscription for the
// next startup. Without a journal, it handles them.
func TestShutdownWhilePausedLosesNoMessage(t *testing.T) {
	rig.WithAndWithoutJournal(t, hosttest.Stream(), func(t *testing.T, r *rig.Local) {
		release := make(chan struct{})
		r.Window = []host.SubscriptionOption{host.Window(1024, 0)}
		r.Send("one", "two", "three") // queue these before startup, so that they are prefetched together
		r.Start(func(context.Context, *rig.RawMessage) error {
			<-release
			return nil
		})
		r.Sub.Pause()
		close(release)
		r.Expect("[one#1@0s]", r.After(0))
		r.ShutDown(t)
		if r.Store != nil {
			r.Expect("[]", r.After(0))
			r.Start(rig.Acks)
		}
		r.Expect("[two#1@0s three#1@0s]", r.After(time.Second))
	})
}

func TestWorkersLimitsConcurrency(t *testing.T) {
	const workers = 4
	in := rig.NewQueues()
	s := rig.NewService(t)
	var now, most atomic.Int32
	all := make(chan struct{})
	met := sync.OnceFunc(func() { close(all) })
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		n := now.Add(1)
		defer now.Add(-1)
		if n == workers {
			met()
		}
		for old := most.Load(); n > old && !most.CompareAndSwap(old, n); old = most.Load() {
		}
		<-all
		return nil
	}, host.Workers(workers))
	s.Serve(t)
	for i := range 2 * workers {
		in.Put("orders", fmt.Sprint(i))
	}
	waittest.Until(t, "all are acked", func() bool { return len(in.Verdicts("orders")) == 2*workers })
	if got := most.Load(); got != workers {
		t.Errorf("%d ran at a time, want %d", got, workers)
	}
}

// putKeyed publishes messages whose key is the first byte of their payload.
func putKeyed(q *rig.Queues, name string, payloads ...string) {
	for _, p := range payloads {
		q.Take(core.Message{
			Name: name, Payload: []byte(p), Headers: core.Headers{{Name: "Partition-Key", Value: []byte(p[:1])}},
		}, nil)
	}
}

// Messages with the same key run one at a time and in order. Different keys run concurrently.
func TestByKeyRunsEachKeyInOrder(t *testing.T) {
	byPayload := func(m core.Message) string { return string(m.Payload[:1]) }
	for name, rule := range map[string]host.Rule{"header": host.ByKey(), "function": host.ByKeyFunc(byPayload)} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := rig.NewQueues()
				s := rig.NewService(t)
				var mu sync.Mutex
				order := make(map[byte][]string)
				busy := make(map[byte]bool)
				host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
					k := m.Value[0]
					mu.Lock()
					if busy[k] {
						t.Errorf("two of key %c at a time", k)
					}
					busy[k] = true
					order[k] = append(order[k], string(m.Value))
					mu.Unlock()
					time.Sleep(time.Duration(k-'a'+1) * time.Second)
					mu.Lock()
					busy[k] = false
					mu.Unlock()
					return nil
				}, host.Workers(3), host.AllowReordering(), rule)
				putKeyed(in, "orders", "a1", "b1", "a2", "c1", "a3", "b2", "c2", "a4")
				s.Launch(t)
				time.Sleep(6 * time.Second) // long enough for the slowest key to finish
				synctest.Wait()
				if got := in.Verdicts("orders"); len(got) != 8 {
					t.Errorf("settled %v, want all 8: other keys must not wait for the slowest", got)
				}
				want := map[byte][]string{'a': {"a1", "a2", "a3", "a4"}, 'b': {"b1", "b2"}, 'c': {"c1", "c2"}}
				if diff := cmp.Diff(want, order); diff != "" {
					t.Errorf("order (-want +got):\n%s", diff)
				}
				s.ShutDown(t)
			})
		})
	}
}

// If the key function panics or calls Goexit, the handler is skipped and OnPanic applies.
// Later messages are still handled.
func TestKeyFunctionPanicIsTreatedAsAHandlerPanic(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t)
	var handled rig.HookLog
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		handled.Add("%s", m.Value)
		return nil
	}, host.Workers(2), host.OnPanic(host.AsDrop), host.AllowReordering(), host.ByKeyFunc(func(m core.Message) string {
		switch string(m.Payload) {
		case "panic":
			panic("ouch")
		case "exit":
			runtime.Goexit()
		}
		return ""
	}))
	in.Put("orders", "one", "panic", "exit", "two")
	s.Serve(t)
	waittest.Until(t, "all are settled", func() bool { return len(in.Verdicts("orders")) == 4 })
	if diff := cmp.Diff([]string{"ack one", "ack two", "reject exit", "reject panic"}, in.Verdicts("orders")); diff != "" {
		t.Errorf("verdicts (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"one", "two"}, handled.All()); diff != "" {
		t.Errorf("handled (-want +got):\n%s", diff)
	}
	lines := s.Log.Lines("code=L-PAN")
	if len(lines) != 2 || !slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "ouch") && strings.Contains(l, "dispatch_test") }) ||
		!slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "Goexit") }) {
		t.Errorf("got %v, want a line for each with its reason, and the panic's stack", lines)
	}
}

func TestRateLimitAllowsABurstAndThenSpacesCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService(t)
		var began time.Time
		var got []time.Duration
		host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
			got = append(got, time.Since(began).Round(time.Millisecond))
			return nil
		}, host.RateLimit(2, 2))
		in.Put("orders", "1", "2", "3", "4", "5")
		began = time.Now()
		s.Launch(t)
		time.Sleep(time.Minute)
		s.ShutDown(t)
		if diff := cmp.Diff([]time.Duration{0, 0, 500 * time.Millisecond, time.Second, 1500 * time.Millisecond}, got); diff != "" {
			t.Errorf("start times (-want +got):\n%s", diff)
		}
	})
}

// An open circuit lets only a probe through after each pause. A successful probe closes it.
func TestCircuitBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService(t)
		var began time.Time
		var handled rig.HookLog
		host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			at := time.Since(began)
			handled.Add("%v %s", at, m.Value)
			if at < 30*time.Second {
				return host.RetryAfter(time.Hour, nil)
			}
			return nil
		}, host.CircuitBreaker(host.Circuit{Of: 4, Pause: 10 * time.Second, Longest: 15 * time.Second}))
		in.Put("orders", "1", "2", "3", "4", "5", "6", "7")
		began = time.Now()
		s.Launch(t)
		time.Sleep(time.Minute)
		synctest.Wait()
		// Four failures open the circuit. The probes at 10s and 25s fail, and the probe at 40s succeeds.
		want := []string{"0s 1", "0s 2", "0s 3", "0s 4", "10s 5", "25s 6", "40s 7"}
		if diff := cmp.Diff(want, handled.Lines); diff != "" {
			t.Errorf("handler calls (-want +got):\n%s", diff)
		}
		in.Put("orders", "8")
		synctest.Wait()
		if n := len(handled.All()); n != 8 {
			t.Errorf("got %d handler calls, want 8: the circuit is closed again", n)
		}
		s.Abort()
		<-s.Done
	})
}
