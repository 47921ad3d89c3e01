// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// runtime.Goexit in a batch handler counts as a panic for every message of the batch, and is logged once.
func TestGoexitInABatchCountsAsAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := &batches{}
		b := newFixture(t, kindA, nil, inBatches(calls, 2, time.Second), func(s *setup) {
			s.o.Policy.MaxAttempts, s.o.Workers = 3, 2
			open, handle := s.o.Batch.Open, s.o.Batch.Handle
			s.o.Batch.Open = func(ctx context.Context, d *settlement.Delivery) (settlement.HandlerResult, bool) {
				if string(d.Message.Payload) == "exit in open" {
					runtime.Goexit()
				}
				return open(ctx, d)
			}
			s.o.Batch.Handle = func(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
				if string(ds[0].Message.Payload) == "exit" {
					runtime.Goexit()
				}
				return handle(ctx, ds, result)
			}
		})
		deliverAll(b.p, "1", "exit in open", "2", "exit", "3", "4", "exit in open", "5")
		time.Sleep(time.Minute)
		synctest.Wait()
		if c := b.consumer.Counters(); c.Acked != 4 || c.Retried != 4 || c.InWork != 0 {
			t.Errorf("counters %+v", c)
		}
		if n := len(b.logs.lines("L-PAN")); n != 3 {
			t.Errorf("got %d panic logs, want one for each Goexit in Open and one for the batch", n)
		}
		if left, _, _ := b.stop(t.Context()); !left.Empty() {
			t.Errorf("left %+v", left)
		}
	})
}

// Shutdown returns an incomplete batch to the broker. If the source cannot redeliver, it runs the batch.
func TestShutdownWithAnIncompleteBatch(t *testing.T) {
	for name, caps := range map[string]core.Capabilities{"goes back": kindA, "would be lost": kindU} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				calls := &batches{}
				b := newFixture(t, caps, nil, inBatches(calls, 10, time.Hour))
				deliverAll(b.p, "1", "2")
				synctest.Wait()
				start := time.Now()
				left, _, _ := b.stop(t.Context())
				if took := time.Since(start); took > 0 || !left.Empty() {
					t.Errorf("took %v, left %+v", took, left)
				}
				var want []string
				released := uint64(2)
				if caps.Unsettled == core.UnsettledLost {
					want, released = []string{"0s 1 2"}, 0
				}
				if diff := cmp.Diff(want, calls.all()); diff != "" {
					t.Error(diff)
				}
				if c := b.consumer.Counters(); c.Released != released || c.InWork != 0 {
					t.Errorf("counters %+v", c)
				}
			})
		})
	}
}

func TestShutdownListsEveryMessageOfAHungBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindU, nil, inBatches(&batches{}, 3, time.Minute), func(s *setup) {
			s.o.Workers = 2
			s.o.Batch.Handle = func(_ context.Context, ds []*settlement.Delivery, _ []settlement.HandlerResult) int {
				time.Sleep(time.Hour)
				return len(ds)
			}
		}, fixedWindow)
		deliverAll(b.p, "1", "2", "3", "4", "5", "6", "7", "8")
		synctest.Wait()
		left := b.consumer.Drain(withTimeout(t, time.Minute), NewPeers(1))
		if left.Handlers != 6 || len(left.Running) != 8 || left.Unhandled != 2 {
			t.Errorf("left %+v", left)
		}
		time.Sleep(2 * time.Hour)
	})
}

// A voided message leaves the incomplete batch if the broker will redeliver it. Otherwise it stays.
func TestVoidDuringAnIncompleteBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := &batches{}
		b := newFixture(t, kindA, nil, inBatches(calls, 10, time.Minute))
		deliverAll(b.p, "1", "2", "3", "4")
		synctest.Wait()
		b.p.void(&transportpb.Void{First: 1, Count: 1, Returns: true})
		b.p.void(&transportpb.Void{First: 3, Count: 1})
		synctest.Wait()
		if c := b.consumer.Counters(); c.Stale != 1 {
			t.Errorf("counters %+v", c)
		}
		time.Sleep(time.Hour)
		if diff := cmp.Diff([]string{"1m0s 2 3 4"}, calls.all()); diff != "" {
			t.Error(diff)
		}
		deliverAll(b.p, "5")
		synctest.Wait()
		b.crash()
		synctest.Wait()
		if c := b.consumer.Counters(); c.Stale != 2 || c.InWork != 0 {
			t.Errorf("counters %+v", c)
		}
		b.attach(newPlugin())
		synctest.Wait()
		deliverAll(b.p, "5 again")
		time.Sleep(time.Hour)
		if n := len(calls.all()); n != 2 {
			t.Errorf("calls %v", calls.all())
		}
	})
}

func TestPausedBatchRunsAtOnceOnResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := &batches{}
		b := newFixture(t, kindA, nil, inBatches(calls, 3, time.Second))
		deliverAll(b.p, "1", "2")
		synctest.Wait()
		b.consumer.Pause()
		time.Sleep(time.Hour)
		if n := calls.all(); len(n) > 0 {
			t.Errorf("handled while paused: %v", n)
		}
		b.consumer.Resume()
		synctest.Wait()
		if diff := cmp.Diff([]string{"1h0m0s 1 2"}, calls.all()); diff != "" {
			t.Error(diff)
		}
	})
}

func TestAckTimeoutsAreExtendedWhileABatchFills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caps := kinds["T"]
		caps.Extend = true
		calls := &batches{}
		b := newFixture(t, caps, nil, inBatches(calls, 3, 5*time.Minute))
		deliverAll(b.p, "1", "2")
		time.Sleep(4 * time.Minute)
		n := 0
		for _, k := range b.p.kinds() {
			if k == core.VerdictExtend {
				n++
			}
		}
		if n < 2*8 {
			t.Errorf("got %d ack timeout extensions in 4 minutes, want at least 16", n)
		}
	})
}
