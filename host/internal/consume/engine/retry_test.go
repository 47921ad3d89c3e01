// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// 100,000 delayed copies are published in order of due time, and use no more memory than the scheduler counts.
func TestManyWaitingCopies(t *testing.T) {
	if raceEnabled {
		t.Skip("100,000 copies are too slow with the race detector")
	}
	synctest.Test(t, func(t *testing.T) {
		const all = 100_000
		delay := func(n int) time.Duration { return time.Hour + time.Duration(all-n)*time.Second }
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			var n int
			_, _ = fmt.Sscan(string(d.Message.Payload), &n)
			return settlement.HandlerResult{Outcome: later(delay(n))}
		})
		before := heapInUse()
		for n := 0; n < all; n += 200 {
			var items []frame.Delivery
			for i := range 200 {
				items = append(items, message(fmt.Sprint(n+i)))
			}
			b.p.deliver(items...)
			synctest.Wait()
			b.p.mu.Lock()
			clear(b.p.items)
			clear(b.p.settled)
			b.p.verdicts = b.p.verdicts[:0]
			b.p.mu.Unlock()
		}
		if n := b.waiting.Len(); n != all {
			t.Fatalf("%d copies wait", n)
		}
		if c := b.consumer.Counters(); c.Waiting != all || c.InWork != all {
			t.Errorf("counters %+v", c)
		}
		if each, stated := (heapInUse()-before)/all, b.waiting.Bytes()/all; each > stated {
			t.Errorf("a waiting copy takes %d bytes, %d are counted", each, stated)
		}
		if n := runtime.NumGoroutine(); n > 100 {
			t.Errorf("%d goroutines", n)
		}
		// The scheduler is full, so it does not accept another copy.
		b.p.deliver(message("0"))
		synctest.Wait()
		if n := b.waiting.Len(); n != all {
			t.Errorf("%d copies wait beyond the bound", n)
		}
		time.Sleep(48 * time.Hour)
		synctest.Wait()
		sent := b.p.outgoing()
		if len(sent) != all+1 {
			t.Fatalf("%d were published", len(sent))
		}
		for i := range all {
			if got := string(sent[i].Payload); got != fmt.Sprint(all-1-i) {
				t.Fatalf("copy %d is %s", i, got)
			}
		}
	})
}

// heapInUse returns the size of the live heap.
func heapInUse() int64 {
	runtime.GC()
	runtime.GC() // sync.Pool frees its items only in the second collection
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestDelayedCopiesHaveAByteLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(later(time.Minute)), func(s *setup) {
			s.waiting.Bytes = 100_000
			s.o.Keep = func(*settlement.HandlerResult, *fate.Plan) bool { return false }
		}, observe)
		for range 3 {
			b.p.deliver(message(strings.Repeat("x", 60_000)))
			synctest.Wait()
		}
		if n := b.waiting.Len(); n != 2 { // the last copy may exceed the limit
			t.Errorf("%d copies wait", n)
		}
		if n := b.p.unsettled(); n != 1 {
			t.Errorf("got %d unacked messages, want 1", n)
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		want := []string{"ACK; PUBLISH+1m(own,1)", "ACK; PUBLISH+1m(own,1)", "HOLD(1m); PUBLISH(own,1); ACK"}
		got := b.texts()
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		checkQuotaFree(t, b.waiting)
	})
}

// A copy that is due while the plugin is down is published if the plugin restarts within the publish timeout.
func TestDueCopyWaitsForAPluginRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(later(time.Second)))
		b.p.deliver(message("x"), message("y"))
		synctest.Wait()
		b.crash()
		time.Sleep(publish.DefaultTimeout / 2)
		p := newPlugin()
		b.attach(p)
		synctest.Wait()
		if got := len(p.outgoing()); got != 2 {
			t.Errorf("got %d published copies, want 2", got)
		}
		if c := b.consumer.Counters(); c.Retried != 2 || c.Lost != 0 {
			t.Errorf("counters %+v", c)
		}
	})
}

func TestCountersAddUpAtEveryMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outcomes := []core.Outcome{{Kind: core.OutcomeAck}, retryNow(), later(time.Second), {Kind: core.OutcomeDrop}, {}}
		n := 0
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			n++
			time.Sleep(time.Millisecond)
			return settlement.HandlerResult{Outcome: outcomes[n%len(outcomes)]}
		}, func(s *setup) { s.o.Policy.MaxAttempts = 3 })
		for range 100 {
			b.p.deliver(message("x"), message("y"), message("z"))
			time.Sleep(2 * time.Millisecond)
			c := b.consumer.Counters()
			sum := c.Acked + c.Retried + c.Dropped + c.DeadLettered + c.Parked + c.Released + c.Stale + c.InWork
			if c.Received != sum || c.InWork > c.Received || c.Waiting > c.InWork {
				t.Fatalf("counters %+v", c)
			}
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		want := settlement.Counters{Received: 300, Acked: 60, Retried: 120, Dropped: 60, Released: 60}
		if diff := cmp.Diff(want, b.consumer.Counters()); diff != "" {
			t.Error(diff)
		}
	})
}

// When many copies are due at once, only 256 are in flight at a time. All are published, in order of due time.
func TestDueCopiesWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const all = 2000
		n := 0
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			n++
			return settlement.HandlerResult{Outcome: later(time.Hour - time.Duration(n)*time.Millisecond)}
		}, func(s *setup) {
			s.waiting.Bytes = all * 600
			s.plugin = func(p *plugin) { p.receipt = noReceipt }
		})
		for i := range all {
			b.p.deliver(message(fmt.Sprint(i)))
			synctest.Wait()
		}
		if got := b.waiting.Len(); got != all {
			t.Fatalf("%d copies wait", got)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if open := b.box.Missing(); open != 256 || b.waiting.Len() != all {
			t.Errorf("%d of %d copies are being published, want 256", open, b.waiting.Len())
		}
		for id := range uint64(all) {
			b.p.receipts <- frame.Receipt{ID: id + 1, Status: frame.ReceiptConfirmed}
			synctest.Wait()
		}
		checkQuotaFree(t, b.waiting)
		for i, o := range b.p.outgoing() {
			if string(o.Payload) != fmt.Sprint(all-1-i) {
				t.Fatalf("copy %d is %s", i, o.Payload)
			}
		}
	})
}

func TestMaximumDelayDoesNotOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(later(1<<63-1)))
		time.Sleep(time.Second)
		b.p.deliver(message("x"))
		time.Sleep(time.Second)
		synctest.Wait()
		if n := len(b.p.outgoing()); n != 0 || b.waiting.Len() != 1 {
			t.Errorf("got %d published and %d waiting copies, want 0 and 1", n, b.waiting.Len())
		}
	})
}

func TestShutdownCountsAbandonedCopiesAsLost(t *testing.T) {
	for name, observed := range map[string]bool{"with a hook": true, "without a hook": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, returning(later(time.Hour)), func(s *setup) { s.observed, s.o.RetryTo.Caps.Retains = observed, core.RetainNothing })
				for range 5 {
					b.p.deliver(message("x"))
				}
				b.p.deliver(message(strings.Repeat("x", 8<<10)))
				synctest.Wait()
				left, lost, missing := b.stop(withTimeout(t, time.Second))
				if !left.Empty() || missing != 0 {
					t.Errorf("left %+v, %d missing", left, missing)
				}
				if diff := cmp.Diff([]copies.Count{{Endpoint: "in", Subscription: "jobs", Count: 6}}, lost); diff != "" {
					t.Error(diff)
				}
				if diff := cmp.Diff(settlement.Counters{Received: 6, Dropped: 6, Lost: 6}, b.consumer.Counters()); diff != "" {
					t.Error(diff)
				}
				if lines := b.logs.lines("L-ABND"); len(lines) != 1 || lines[0]["count"] != 6.0 {
					t.Errorf("lines %v", lines)
				}
				checkQuotaFree(t, b.waiting)
			})
		})
	}
}

func checkQuotaFree(t *testing.T, s *copies.Scheduler) {
	t.Helper()
	if s.Len() != 0 || s.Bytes() != 0 {
		t.Errorf("%d copies and %d bytes are still counted", s.Len(), s.Bytes())
	}
}
