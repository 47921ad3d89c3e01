// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// snoozes returns a handler that snoozes each message for d, the given number of times, and then acks it.
func snoozes(times int, d time.Duration) func(*settlement.Delivery) settlement.HandlerResult {
	return func(x *settlement.Delivery) settlement.HandlerResult {
		if x.Snoozes < times {
			return settlement.HandlerResult{Outcome: later(d), Err: errors.New("not now"), Snooze: true}
		}
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
	}
}

func snoozable(s *setup) { s.o.SnoozeLimit, s.o.SnoozeTotal = 100, time.Hour }

func TestSnooze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var runs []string
		start := time.Now()
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			mu.Lock()
			runs = append(runs, fmt.Sprintf("%v %s attempt %d, put off %d", time.Since(start), d.Message.Payload, d.Number, d.Snoozes))
			mu.Unlock()
			if string(d.Message.Payload) == "busy" {
				return snoozes(2, time.Minute)(d)
			}
			return acks(d)
		}, snoozable, func(s *setup) { s.o.Policy.MaxAttempts = 1 }, observe)
		b.p.deliver(message("busy"), message("2"))
		time.Sleep(time.Hour)
		synctest.Wait()
		want := []string{
			"0s busy attempt 1, put off 0", "0s 2 attempt 1, put off 0",
			"1m0s busy attempt 1, put off 1", "2m0s busy attempt 1, put off 2",
		}
		if diff := cmp.Diff(want, runs); diff != "" {
			t.Error(diff)
		}
		if diff := cmp.Diff([]string{"ACK", "ACK"}, b.texts()); diff != "" {
			t.Error(diff)
		}
		if n := len(b.p.outgoing()); n > 0 {
			t.Errorf("%d were published", n)
		}
	})
}

// A snooze becomes a delayed retry if it would exceed the snooze limits or the source's ack timeout.
func TestSnoozeBeyondItsLimitsBecomesARetry(t *testing.T) {
	lease := kinds["T"]
	prolonged := lease
	prolonged.Extend = true
	for name, c := range map[string]struct {
		caps   core.Capabilities
		change func(*setup)
		want   string
		ran    time.Duration
	}{
		"often":           {kindA, func(s *setup) { s.o.SnoozeLimit = 3 }, "ACK; PUBLISH+10s(own,1)", 30 * time.Second},
		"long":            {kindA, func(s *setup) { s.o.SnoozeTotal = 25 * time.Second }, "ACK; PUBLISH+10s(own,1)", 20 * time.Second},
		"not at all":      {kindA, func(s *setup) { s.o.SnoozeLimit = 0 }, "ACK; PUBLISH+10s(own,1)", 0},
		"lease":           {lease, func(*setup) {}, "ACK; PUBLISH+10s(own,1)", 20 * time.Second},
		"prolonged lease": {prolonged, func(s *setup) { s.o.SnoozeLimit = 7 }, "ACK; PUBLISH+10s(own,1)", 70 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				var ran time.Duration
				b := newFixture(t, c.caps, func(d *settlement.Delivery) settlement.HandlerResult {
					ran = time.Since(start)
					return snoozes(1000, 10*time.Second)(d)
				}, snoozable, c.change, observe)
				b.p.deliver(message("x"))
				time.Sleep(time.Hour)
				synctest.Wait()
				if diff := cmp.Diff([]string{c.want}, b.texts()); diff != "" {
					t.Error(diff)
				}
				if ran != c.ran {
					t.Errorf("the last run came after %v, want %v", ran, c.ran)
				}
			})
		})
	}
}

// Shutdown leaves snoozed messages to the broker. If the source cannot redeliver, shutdown waits for them
// until its timeout.
func TestShutdownWithSnoozedMessages(t *testing.T) {
	for name, c := range map[string]struct {
		caps      core.Capabilities
		limit     time.Duration
		took      time.Duration
		unhandled int
		lost      uint64
	}{
		"goes back":             {kindA, 0, 0, 0, 0},
		"would be lost":         {kindU, 0, time.Minute, 0, 0},
		"would be lost, limit":  {kindU, 10 * time.Second, 9 * time.Second, 1, 1},
		"goes back, with limit": {kindA, 10 * time.Second, 0, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, c.caps, snoozes(1, time.Minute), snoozable)
				b.p.deliver(message("x"))
				synctest.Wait()
				if s := b.consumer.State(); s.InWork != 1 {
					t.Errorf("state %+v", s)
				}
				start := time.Now()
				ctx := t.Context()
				if c.limit > 0 {
					ctx = withTimeout(t, c.limit)
				}
				left, _, _ := b.stop(ctx)
				if took := time.Since(start); took != c.took {
					t.Errorf("took %v, want %v", took, c.took)
				}
				if left.Unhandled != c.unhandled || len(left.Running) != c.unhandled {
					t.Errorf("left %+v", left)
				}
				if n := b.consumer.Counters(); n.Lost != c.lost || n.InWork != 0 {
					t.Errorf("counters %+v", n)
				}
			})
		})
	}
}

func TestSnoozeDuringShutdownReleasesTheMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			time.Sleep(time.Second)
			return snoozes(1, time.Minute)(d)
		}, snoozable)
		b.p.deliver(message("x"))
		synctest.Wait()
		b.stop(t.Context())
		if c := b.consumer.Counters(); c.Released != 1 || len(b.p.outgoing()) > 0 {
			t.Errorf("counters %+v", c)
		}
	})
}

// A snoozed message that is voided is dropped if the broker will redeliver it. Otherwise it runs again.
func TestVoidSnoozes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, snoozes(1, time.Minute), snoozable)
		b.p.deliver(message("1"), message("2"), message("3"))
		synctest.Wait()
		b.p.void(&transportpb.Void{First: 1, Count: 1, Returns: true})
		b.p.void(&transportpb.Void{First: 2, Count: 1})
		synctest.Wait()
		if c := b.consumer.Counters(); c.Stale != 1 || c.InWork != 2 {
			t.Errorf("counters %+v", c)
		}
		b.crash()
		synctest.Wait()
		if c := b.consumer.Counters(); c.Stale != 2 || c.InWork != 1 {
			t.Errorf("counters %+v", c)
		}
		time.Sleep(time.Hour)
		if c := b.consumer.Counters(); c.Acked != 1 || c.InWork != 0 {
			t.Errorf("counters %+v", c)
		}
	})
}

// A snoozed message frees its key, and later messages of that key overtake it.
func TestSnoozesByKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := newKeyTracker()
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			defer at.begin(d)()
			time.Sleep(time.Second)
			if string(d.Message.Payload) == "1" {
				return snoozes(1, time.Millisecond)(d)
			}
			return acks(d)
		}, snoozable, func(s *setup) { s.o.Workers, s.o.Key = 2, byHeader })
		for _, x := range []string{"1", "2", "3"} {
			b.p.deliver(message(x, "key", "a"))
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		got := at.order["a"]
		if diff := cmp.Diff([]string{"1", "2", "3", "1"}, got); diff != "" || len(at.wrong) > 0 {
			t.Errorf("%s%v", diff, at.wrong)
		}
	})
}

// A single message of a batch can snooze, and then runs in a later batch.
func TestSnoozesInBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := &batches{}
		b := newFixture(t, kindA, nil, inBatches(calls, 3, time.Second), snoozable, func(s *setup) {
			handle := s.o.Batch.Handle
			s.o.Batch.Handle = handleSnoozing(handle)
		})
		deliverAll(b.p, "1", "snooze", "3", "4")
		time.Sleep(time.Hour)
		if diff := cmp.Diff([]string{"0s 1 snooze 3", "1s 4", "11s snooze"}, calls.all()); diff != "" {
			t.Error(diff)
		}
	})
}

// A snoozed message is copied out of its frame, so that it does not keep the whole frame in memory.
func TestSnoozesLetGoOfTheirFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var inFrame *byte
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			if string(d.Message.Payload) == "x" {
				if d.Snoozes == 0 {
					inFrame = &d.Message.Payload[0]
				} else if inFrame == &d.Message.Payload[0] {
					t.Error("a snoozed delivery still points into the shared frame")
				}
				m := d.Message.Headers.Value("n")
				if m != "1" || string(d.Identity) != "id" || d.Scope != "s" {
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDrop}}
				}
				return snoozes(2, time.Minute)(d)
			}
			return acks(d)
		}, snoozable, fixedWindow)
		x := message("x", "n", "1")
		x.Identity, x.Scope = []byte("id"), "s"
		b.p.deliver(message("a"), x, message("b"))
		time.Sleep(time.Hour)
		if c := b.consumer.Counters(); c.Acked != 3 {
			t.Errorf("counters %+v", c)
		}
		if got := b.p.kinds(); slices.Contains(got, core.VerdictReject) {
			t.Errorf("verdicts %v", got)
		}
	})
}

// handleSnoozing wraps a batch handler so that the payload "snooze" is snoozed once.
func handleSnoozing(handle func(context.Context, []*settlement.Delivery, []settlement.HandlerResult) int) func(context.Context, []*settlement.Delivery, []settlement.HandlerResult) int {
	return func(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) int {
		n := handle(ctx, ds, result)
		for i, d := range ds {
			if string(d.Message.Payload) == "snooze" {
				result[i] = snoozes(1, 10*time.Second)(d)
			}
		}
		return n
	}
}

func TestSnoozeBeyondItsLimitGivesNoVerdictDuringShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			time.Sleep(time.Second)
			return settlement.HandlerResult{Outcome: later(time.Second), Snooze: true}
		}, func(s *setup) { s.o.SnoozeLimit, s.o.Policy.MaxAttempts = 0, 1 })
		b.flood(1, 0, "x")
		b.stop(t.Context())
		if got := b.p.kinds(); len(got) != 0 {
			t.Errorf("verdicts %v, want none", got)
		}
	})
}
