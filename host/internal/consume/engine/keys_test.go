// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// byHeader returns the "key" header as the message's key.
func byHeader(m *core.Message) (string, error) { return m.Headers.Value("key"), nil }

// keyTracker records the order in which each key's messages start, and any key that runs twice at once.
type keyTracker struct {
	mu      sync.Mutex
	at      map[string]int
	running int
	most    int
	order   map[string][]string
	wrong   []string
}

func newKeyTracker() *keyTracker {
	return &keyTracker{at: make(map[string]int), order: make(map[string][]string)}
}

// begin records the start of a handler call. The returned function records its end.
func (t *keyTracker) begin(ds ...*settlement.Delivery) (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	keys := make(map[string]bool)
	for _, d := range ds {
		key := d.Message.Headers.Value("key")
		keys[key] = true
		t.order[key] = append(t.order[key], string(d.Message.Payload))
	}
	for key := range keys {
		t.at[key]++
		if t.at[key] > 1 && key != "" {
			t.wrong = append(t.wrong, fmt.Sprintf("key %q is handled %d times at once", key, t.at[key]))
		}
	}
	t.running++
	t.most = max(t.most, t.running)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		for key := range keys {
			t.at[key]--
		}
		t.running--
	}
}

func TestWorkersHandleAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var began []string
		at := newKeyTracker()
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			mu.Lock()
			began = append(began, string(d.Message.Payload))
			mu.Unlock()
			defer at.begin(d)()
			time.Sleep(time.Second)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}, func(s *setup) { s.o.Workers = 4 })
		stacks := make([]byte, 1<<20)
		if bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("dispatch.(*worker)")) {
			t.Error("workers run before anything was delivered")
		}
		b.p.deliver(message("0"))
		synctest.Wait()
		for i := 1; i < 40; i++ {
			b.p.deliver(message(fmt.Sprint(i)))
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if n := b.consumer.Counters().Acked; n != 40 {
			t.Errorf("4 workers finished %d handlers of 1 s in 10 s, want 40", n)
		}
		if at.most != 4 {
			t.Errorf("%d at a time, want 4", at.most)
		}
		for i := range began { // each group of four may start in any order
			if n := slices.Index(began, fmt.Sprint(i)); n/4 != i/4 && i > 3 {
				t.Errorf("message %d started at position %d", i, n)
			}
		}
	})
}

func TestByKeyKeepsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := newKeyTracker()
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			defer at.begin(d)()
			if d.Message.Headers.Value("key") == "slow" {
				time.Sleep(time.Minute)
			}
			time.Sleep(time.Millisecond)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}, func(s *setup) { s.o.Workers, s.o.Key = 4, byHeader })
		want := make(map[string][]string)
		for i := range 200 {
			key := []string{"slow", "a", "b", "c", "d"}[i%5]
			b.p.deliver(message(fmt.Sprint(i), "key", key))
			want[key] = append(want[key], fmt.Sprint(i))
		}
		time.Sleep(time.Second)
		if c := b.consumer.Counters(); c.Acked != 160 {
			t.Errorf("a slow key holds up others: %+v", c)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if diff := cmp.Diff(want, at.order); diff != "" {
			t.Errorf("order (-want +got):\n%s", diff)
		}
		if len(at.wrong) > 0 || at.most != 4 {
			t.Errorf("%v; %d at a time", at.wrong, at.most)
		}
	})
}

// Despite random voids, pauses and crashes, the messages of a key start in order and never overlap.
func TestKeyOrderSurvivesRandomFailures(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		workers := rapid.IntRange(1, 8).Draw(rt, "workers")
		batch := rapid.SampledFrom([]int{0, 1, 4}).Draw(rt, "batch")
		kind := rapid.SampledFrom([]string{"A", "C", "U"}).Draw(rt, "kind")
		header := rapid.Bool().Draw(rt, "header")
		seed := rapid.Uint64().Draw(rt, "seed")
		var problem string
		synctest.Test(t, func(t *testing.T) { problem = keyStorm(t, kind, workers, batch, header, seed) })
		if problem != "" {
			rt.Fatalf("%s", problem)
		}
	})
}

func keyStorm(t *testing.T, kind string, workers, batch int, header bool, seed uint64) string {
	d := newDice(seed)
	at := newKeyTracker()
	b := newFixture(t, kinds[kind], nil, func(s *setup) {
		s.o.Workers, s.o.Key = workers, byHeader
		if header {
			s.o.Key, s.o.KeyHeader = nil, "Key"
		}
		s.o.Handle = func(_ context.Context, x *settlement.Delivery) settlement.HandlerResult {
			end := at.begin(x)
			time.Sleep(time.Duration(d.n(20)) * time.Millisecond)
			end()
			if d.n(20) == 0 {
				runtime.Goexit()
			}
			return settlement.HandlerResult{Outcome: outcomeOf([]byte{'0' + byte(d.n(8))})}
		}
		if batch > 0 {
			s.o.Batch = &dispatch.Batch{
				Max: batch, Wait: 5 * time.Millisecond,
				Open: func(context.Context, *settlement.Delivery) (settlement.HandlerResult, bool) {
					return settlement.HandlerResult{}, true
				},
				Handle: func(_ context.Context, xs []*settlement.Delivery, result []settlement.HandlerResult) int {
					end := at.begin(xs...)
					time.Sleep(time.Duration(d.n(20)) * time.Millisecond)
					end()
					for i := range xs {
						result[i].Outcome = outcomeOf([]byte{'0' + byte(d.n(8))})
					}
					if d.n(20) == 0 {
						runtime.Goexit()
					}
					return len(xs)
				},
			}
		}
	})
	n, total := 0, 0
	for range 60 {
		b.p.deliverWithinCredit(d.n(6), func() frame.Delivery {
			n++
			total++
			return message(fmt.Sprintf("%04d", total), "key", []string{"", "a", "b", "c"}[d.n(4)])
		})
		switch d.n(12) {
		case 0:
			b.p.void(&transportpb.Void{First: uint64(d.n(n+1) + 1), Count: 3, Returns: d.n(2) == 0})
		case 1:
			b.consumer.Pause()
			time.Sleep(time.Duration(d.n(100)) * time.Millisecond)
			b.consumer.Resume()
		case 2:
			synctest.Wait()
			b.crash()
			b.attach(newPlugin())
			synctest.Wait()
			n = 0
		default:
			time.Sleep(time.Duration(d.n(30)) * time.Millisecond)
		}
	}
	time.Sleep(3 * time.Hour)
	at.mu.Lock()
	defer at.mu.Unlock()
	for _, key := range []string{"a", "b", "c"} {
		if !slices.IsSorted(at.order[key]) {
			return fmt.Sprintf("key %q started in the order %v", key, at.order[key])
		}
	}
	if len(at.wrong) > 0 {
		return fmt.Sprint(at.wrong)
	}
	if c := b.consumer.Counters(); c.InWork > uint64(b.p.unsettled()) {
		return fmt.Sprintf("%+v", c)
	}
	return ""
}

// If the key function fails or calls runtime.Goexit, the handler still runs and finds the error in KeyErr.
func TestKeyFunctionFailureReachesTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		no := errors.New("no")
		var mu sync.Mutex
		told := make(map[string]error)
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			mu.Lock()
			defer mu.Unlock()
			told[string(d.Message.Payload)] = d.KeyErr
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}, func(s *setup) {
			s.o.Workers = 3
			s.o.Key = func(m *core.Message) (string, error) {
				switch string(m.Payload) {
				case "exit":
					runtime.Goexit()
				case "fail":
					return "", no
				}
				return m.Name, nil // this string points into the frame's buffer
			}
		})
		b.p.deliver(message("exit"), message("1"), message("fail"))
		b.p.deliver(message("2"), message("exit"), message("exit"))
		b.p.deliver(message("3"))
		synctest.Wait()
		want := map[string]error{"exit": dispatch.ErrKeyExited, "1": nil, "fail": no, "2": nil, "3": nil}
		if diff := cmp.Diff(want, told, cmp.Comparer(func(a, b error) bool { return errors.Is(a, b) })); diff != "" {
			t.Error(diff)
		}
		if c := b.consumer.Counters(); c.Acked != 7 {
			t.Errorf("counters %+v", c)
		}
		if left, _, _ := b.stop(t.Context()); !left.Empty() {
			t.Errorf("left %+v", left)
		}
	})
}

func TestGoexitFreesTheWorkerAndTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := newKeyTracker()
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			defer at.begin(d)()
			time.Sleep(time.Second)
			return exits(d)
		}, func(s *setup) {
			s.o.Workers, s.o.Key, s.o.Policy.MaxAttempts = 3, byHeader, 1
		})
		for range 10 {
			for _, key := range []string{"a", "b", "c"} {
				b.p.deliver(message("exit", "key", key), message("ok", "key", key))
			}
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if c := b.consumer.Counters(); c.Acked != 30 || c.Dropped != 30 {
			t.Errorf("counters %+v", c)
		}
		if len(at.wrong) > 0 || at.most != 3 {
			t.Errorf("%v; %d at a time", at.wrong, at.most)
		}
	})
}

func TestShutdownReleasesQueuedMessagesAndListsHungHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			time.Sleep(time.Hour)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}, func(s *setup) { s.o.Workers, s.o.Key = 3, byHeader }, fixedWindow)
		for i := range 12 {
			b.p.deliver(message(fmt.Sprint(i), "key", []string{"a", "b", "c", ""}[i%4]))
		}
		synctest.Wait()
		b.consumer.StopIntake()
		synctest.Wait()
		if c := b.consumer.Counters(); c.Released != 9 || c.InWork != 3 {
			t.Errorf("counters %+v, want the 9 queued messages released at once", c)
		}
		left := b.consumer.Drain(withTimeout(t, time.Minute), NewPeers(1))
		if left.Handlers != 3 || len(left.Running) != 3 {
			t.Errorf("left %+v", left)
		}
		time.Sleep(2 * time.Hour)
	})
}

// The source cannot redeliver, so shutdown uses all workers to handle the queued messages.
func TestShutdownHandlesQueuedMessagesOfASourceWithoutAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := newKeyTracker()
		b := newFixture(t, kindU, func(d *settlement.Delivery) settlement.HandlerResult {
			defer at.begin(d)()
			time.Sleep(time.Second)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}, func(s *setup) { s.o.Workers, s.o.Key, s.o.Paused = 3, byHeader, true }, fixedWindow)
		b.consumer.Resume()
		synctest.Wait()
		b.consumer.Pause()
		for i := range 12 {
			b.p.deliver(message(fmt.Sprint(i), "key", []string{"a", "b", "c"}[i%3]))
		}
		synctest.Wait()
		start := time.Now()
		left, _, _ := b.stop(withTimeout(t, time.Minute))
		synctest.Wait()
		if took := time.Since(start); took != 4*time.Second || !left.Empty() {
			t.Errorf("took %v, left %+v", took, left)
		}
		if c := b.consumer.Counters(); c.Dropped+c.Acked != 12 || at.most != 3 {
			t.Errorf("counters %+v, %d at a time", c, at.most)
		}
	})
}
