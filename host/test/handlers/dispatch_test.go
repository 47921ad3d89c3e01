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
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestPause(t *testing.T) {
	synctest.Test(t, testPause)
}

func testPause(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService()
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
		t.Error("a pause before Run is forgotten")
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
	orders.Pause() // while one is handled and the other has arrived
	close(release)
	waittest.Until(t, "the one that was handled is acked", func() bool { return len(in.Verdicts("orders")) == 1 })
	in.Put("orders", "three")
	synctest.Wait()
	if len(began) > 0 {
		t.Errorf("%s was begun while paused", <-began)
	}
	orders.Resume()
	waittest.Until(t, "all are acked", func() bool { return len(in.Verdicts("orders")) == 3 })
	orders.Pause()
	s.Stop()
	if err := s.Result(t); err != nil {
		t.Errorf("a paused host stops with %v", err)
	}
	orders.Resume() // after the run it is nothing
}

// Of a paused subscription a stop handles what would be lost.
func TestPauseLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		in.Source = core.Capabilities{Unsettled: core.UnsettledLost, Address: "own"}
		s := rig.NewService()
		began, release := make(chan struct{}, 10), make(chan struct{})
		var told rig.HookLog
		orders := rig.Attach(s.Host, "in", in).Subscription("orders", host.Window(1024, 0))
		host.Handle(orders, func(_ context.Context, m *host.Message[[]byte]) error {
			told.Add("%s", m.Value)
			began <- struct{}{}
			<-release
			return nil
		}, host.MaxAttempts(3))
		in.Put("orders", "one", "two", "three") // before startup, so that they arrive together
		s.Serve(t)
		waittest.Receive(t, began)
		orders.Pause()
		close(release)
		s.ShutDown(t)
		if diff := cmp.Diff([]string{"one", "three", "two"}, told.All()); diff != "" {
			t.Errorf("handled (-want +got):\n%s", diff)
		}
	})
}

func TestWorkers(t *testing.T) {
	const workers = 4
	in := rig.NewQueues()
	s := rig.NewService()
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

// keyed are messages whose payload begins with their key.
func keyed(q *rig.Queues, name string, payloads ...string) {
	for _, p := range payloads {
		q.Take(core.Message{
			Name: name, Payload: []byte(p), Headers: core.Headers{{Name: "Partition-Key", Value: []byte(p[:1])}},
		}, nil)
	}
}

// Within a key deliveries are begun in order and one at a time, others meanwhile.
func TestKeys(t *testing.T) {
	byPayload := func(m core.Message) string { return string(m.Payload[:1]) }
	for name, rule := range map[string]host.Rule{"header": host.ByKey(), "function": host.ByKeyFunc(byPayload)} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				in := rig.NewQueues()
				s := rig.NewService()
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
				}, host.Workers(3), rule)
				keyed(in, "orders", "a1", "b1", "a2", "c1", "a3", "b2", "c2", "a4")
				s.Launch(t)
				time.Sleep(6 * time.Second) // what the slowest key takes
				synctest.Wait()
				if got := in.Verdicts("orders"); len(got) != 8 {
					t.Errorf("settled %v, want all 8: other keys must not wait for the slowest", got)
				}
				want := map[byte][]string{'a': {"a1", "a2", "a3", "a4"}, 'b': {"b1", "b2"}, 'c': {"c1", "c2"}}
				if diff := cmp.Diff(want, order); diff != "" {
					t.Errorf("order (-want +got):\n%s", diff)
				}
				s.Stop()
				if err := <-s.Done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// What a key function throws is a panic of the handler, which does not run; and the
// subscription goes on.
func TestKeyFunctionsThatThrow(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService()
	var told rig.HookLog
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		told.Add("%s", m.Value)
		return nil
	}, host.Workers(2), host.OnPanic(host.AsDrop), host.ByKeyFunc(func(m core.Message) string {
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
	if diff := cmp.Diff([]string{"one", "two"}, told.All()); diff != "" {
		t.Errorf("handled (-want +got):\n%s", diff)
	}
	lines := s.Log.Lines("code=L-PAN")
	if len(lines) != 2 || !slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "ouch") && strings.Contains(l, "dispatch_test") }) ||
		!slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "Goexit") }) {
		t.Errorf("got %v, want a line for each with its reason, and the panic's stack", lines)
	}
}

// At most so many are begun a second, and a burst at once.
func TestRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService()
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
		s.Stop()
		if err := <-s.Done; err != nil {
			t.Error(err)
		}
		if diff := cmp.Diff([]time.Duration{0, 0, 500 * time.Millisecond, time.Second, 1500 * time.Millisecond}, got); diff != "" {
			t.Errorf("begun (-want +got):\n%s", diff)
		}
	})
}

// While too many fail nothing is begun; one probe is, and with it all go on.
func TestCircuitBreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService()
		var began time.Time
		var told rig.HookLog
		host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			at := time.Since(began)
			told.Add("%v %s", at, m.Value)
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
		// Four fail and open it; the probes after 10 s and after 15 s more fail; the
		// one after another 15 s does not.
		want := []string{"0s 1", "0s 2", "0s 3", "0s 4", "10s 5", "25s 6", "40s 7"}
		if diff := cmp.Diff(want, told.Lines); diff != "" {
			t.Errorf("begun (-want +got):\n%s", diff)
		}
		in.Put("orders", "8")
		synctest.Wait()
		if n := len(told.All()); n != 8 {
			t.Errorf("%d were begun, want 8: the circuit is closed again", n)
		}
		s.Abort()
		<-s.Done
	})
}
