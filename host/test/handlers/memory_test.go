// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// A budget of tightBudget has room for two messages of largeSize.
const (
	tightBudget = 8 << 20
	largeSize   = 64 << 10
)

func large(text string) string { return text + strings.Repeat(" ", largeSize-len(text)) }

func textOf(m *rig.RawMessage) string { return strings.TrimSpace(string(m.Value)) }

func hang(ctx context.Context, _ *rig.RawMessage) error {
	<-ctx.Done()
	return ctx.Err()
}

// slowHandler takes a second for each message, and counts its calls.
type slowHandler struct {
	mu                     sync.Mutex
	running, most, handled int
}

func (h *slowHandler) handle(context.Context, *rig.RawMessage) error {
	h.mu.Lock()
	h.running++
	h.most = max(h.most, h.running)
	h.mu.Unlock()
	time.Sleep(time.Second)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.running--
	h.handled++
	return nil
}

func (h *slowHandler) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return fmt.Sprintf("%d handled, %d at once", h.handled, h.most)
}

func newTightRig(t *testing.T, source core.Capabilities) *rig.Local {
	r := rig.NewLocal(t, source, true)
	r.Opts = []host.Option{host.WithMemoryBudget(tightBudget)}
	return r
}

func newTightRigWithoutJournal(t *testing.T, source core.Capabilities) *rig.Local {
	r := rig.NewLocalWithoutJournal(t, source)
	r.Opts = append(r.Opts, host.WithMemoryBudget(tightBudget))
	return r
}

func TestMemoryBudgetLowersOnlyWindowsThatCanSafelyShrink(t *testing.T) {
	for name, c := range map[string]struct {
		source core.Capabilities
		window host.SubscriptionOption
		atOnce int
		exempt string
	}{
		"default":       {hosttest.Queue(), host.Window(0, 0), 2, ""},
		"count is set":  {hosttest.Queue(), host.Window(16, 0), 2, ""},
		"bytes are set": {hosttest.Queue(), host.Window(0, 1<<20), 8, "its size is set"},
		"no acks":       {hosttest.Stream(), host.Window(0, 0), 8, "the source drops its overflow or has no acks"},
		"ack timeout":   {hosttest.RabbitMQ(), host.Window(0, 0), 8, "the source has an ack timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, h := newTightRig(t, c.source), new(slowHandler)
				r.Window = []host.SubscriptionOption{c.window}
				host.Handle(r.Declare(), h.handle, host.Workers(8), host.LocalRetries())
				tables, err := r.Explain(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				_, exempt, _ := strings.Cut(tables[0].Memory, "this window (")
				exempt, _, _ = strings.Cut(exempt, ")")
				r.Expect(c.exempt, exempt)

				r.Serve(t)
				r.Send(slices.Repeat([]string{large("x")}, 16)...)
				r.After(20 * time.Second)
				r.Expect(fmt.Sprintf("16 handled, %d at once", c.atOnce), h)
			})
		})
	}
}

func TestBusySubscriptionGetsTheMemoryOfIdleOnesAndIsReportedAsHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, h := newTightRig(t, hosttest.Queue()), new(slowHandler)
		host.Handle(r.Declare(), h.handle, host.Workers(8))
		for i := range 10 {
			host.Handle(r.In.Subscription(fmt.Sprint("idle", i)), rig.Acks)
		}
		r.Serve(t)
		r.Send(slices.Repeat([]string{large("x")}, 16)...)
		r.After(3 * time.Second)
		r.Expect(`[The memory budget holds back subscription "orders"]`, r.Headlines())
		r.After(20 * time.Second)
		r.Expect("16 handled, 2 at once 0", h, len(r.Health().Problems))
	})
}

func TestWaitingMessagesLeaveMemoryForOthers(t *testing.T) {
	snooze := func(context.Context, *rig.RawMessage) error { return host.Snooze(time.Hour, nil) }
	retry := func(context.Context, *rig.RawMessage) error { return host.RetryAfter(time.Hour, nil) }
	for name, c := range map[string]struct {
		newRig func(*testing.T, core.Capabilities) *rig.Local
		wait   host.Handler[[]byte]
		rules  []host.Rule
		within time.Duration
	}{
		"snoozed":           {newRig: newTightRig, wait: snooze},
		"behind their key":  {newRig: newTightRigWithoutJournal, wait: snooze, rules: []host.Rule{host.ByKey(), host.KeepOrder()}},
		"retried in memory": {newRig: newTightRigWithoutJournal, wait: retry, rules: []host.Rule{host.LocalRetries()}},
		"hung":              {newRig: newTightRig, wait: hang, within: 125 * time.Second},
		"behind a hung one": {newRig: newTightRig, wait: hang, rules: []host.Rule{host.ByKey(), host.KeepOrder()}, within: 61 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := c.newRig(t, rig.AcksOnly())
				r.Start(func(ctx context.Context, m *rig.RawMessage) error {
					if textOf(m) == "waits" {
						return c.wait(ctx, m)
					}
					return nil
				}, append(c.rules, host.Workers(8))...)
				r.Send(large("waits"), large("waits"), large("waits"), large("other"))
				r.After(c.within)
				r.Expect("1", r.Acked())
			})
		})
	}
}

// A budget of roomForSeven has room for seven messages of hugeSize, and a window without a budget for ten.
const (
	roomForSeven = 112 << 20
	hugeSize     = 900_000
)

func huge(text string) string { return text + strings.Repeat(" ", hugeSize-len(text)) }

func TestHungHandlersOfLargeMessagesDelayOthersForOnlyAMinute(t *testing.T) {
	for name, hangsAt := range map[string]uint64{"new messages": 1, "stored retries": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, rig.AcksOnly(), false)
				r.Opts = []host.Option{host.WithMemoryBudget(roomForSeven)}
				r.Wrap = memjournal.New().Open("a", nil).Alone()
				var handled atomic.Bool
				r.Start(func(ctx context.Context, m *rig.RawMessage) error {
					switch {
					case m.Attempt() < hangsAt:
						return host.RetryAfter(time.Second, nil)
					case textOf(m) == "hangs":
						return hang(ctx, m)
					}
					handled.Store(true)
					return nil
				}, host.Workers(16), host.LocalRetries())
				r.Send(slices.Repeat([]string{huge("hangs")}, 7)...)
				r.After(10 * time.Second)
				r.Send("other")
				r.After(45 * time.Second)
				r.Expect("false", handled.Load())
				r.After(15 * time.Second)
				r.Expect("true", handled.Load())
			})
		})
	}
}

func TestHungHandlersOfManySubscriptionsExceedTheBudgetOnlySlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), false)
		r.Opts = []host.Option{host.WithMemoryBudget(roomForSeven)}
		r.Wrap = memjournal.New().Open("a", nil).Alone()
		host.Handle(r.Declare(), hang, host.Workers(16))
		others := []string{"a", "b", "c"}
		for _, name := range others {
			host.Handle(r.In.Subscription(name), hang, host.Workers(16))
		}
		r.Serve(t)
		for _, name := range append(others, "orders") {
			r.Broker.Deliver(name, slices.Repeat([]hosttest.Message{hosttest.Text(huge("x"))}, 10)...)
		}
		r.After(15 * time.Minute)
		r.Expect("6", r.Counts().Counters.Received)
	})
}

func TestHungRetriesExceedTheBudgetOnlySlowlyEvenIfTheWindowIsExempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), false)
		r.Opts = []host.Option{host.WithMemoryBudget(roomForSeven / 2)}
		r.Wrap = memjournal.New().Open("a", nil).Alone()
		r.Window = []host.SubscriptionOption{host.Window(4, 2<<20)}
		var hung atomic.Int32
		r.Start(func(ctx context.Context, m *rig.RawMessage) error {
			if m.Attempt() == 1 {
				return host.RetryAfter(time.Second, nil)
			}
			hung.Add(1)
			return hang(ctx, m)
		}, host.Workers(16), host.LocalRetries())
		r.Send(slices.Repeat([]string{huge("x")}, 16)...)
		r.After(15 * time.Minute)
		r.Expect("10", hung.Load())
	})
}

func TestMessagesThatNoWorkerCanStartExceedTheBudgetOnlySlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTightRig(t, rig.AcksOnly())
		r.Window = []host.SubscriptionOption{host.Window(16, 0)}
		r.Start(hang, host.Workers(1))
		r.Send(slices.Repeat([]string{huge("x")}, 10)...)
		r.After(10 * time.Minute)
		r.Expect("5", r.Counts().Counters.Received)
	})
}

func TestMessagesForAFailingDestinationLeaveMemoryForOthers(t *testing.T) {
	rig.WithAndWithoutJournal(t, hosttest.Queue(), func(t *testing.T, r *rig.Local) {
		r.Opts = append(r.Opts, host.WithMemoryBudget(tightBudget))
		orders := r.Declare()
		next := host.To[[]byte](r.Host, r.In.To("next"))
		host.Handle(orders, func(_ context.Context, m *rig.RawMessage) error {
			if textOf(m) == "waits" {
				return next.PublishWith(m, m.Value)
			}
			return nil
		}, host.Publishes(next))
		r.Serve(t)
		r.Broker.FailPublishes("next", hosttest.Unavailable, hosttest.Always)
		r.Send(large("waits"), large("waits"), large("waits"), large("other"))
		wait, acks := 10*time.Second, "1"
		if r.Store != nil {
			wait, acks = 70*time.Second, "4" // the journal takes over the waiting messages after a minute
		}
		r.After(wait)
		r.Expect(acks, r.Acked())
	})
}

func TestRefusedDeadLettersLeaveMemoryForOthers(t *testing.T) {
	rig.WithAndWithoutJournal(t, hosttest.Queue(), func(t *testing.T, r *rig.Local) {
		r.Opts = append(r.Opts, host.WithMemoryBudget(tightBudget))
		host.Handle(r.Declare(), func(_ context.Context, m *rig.RawMessage) error {
			if textOf(m) == "fails" {
				return errors.New("unknown order")
			}
			return nil
		}, host.MaxAttempts(1), host.DeadLetterTo(r.In.To("dead")))
		r.Serve(t)
		r.Broker.FailPublishes("dead", hosttest.Unavailable, hosttest.Always)
		r.Send(large("fails"), large("fails"), large("fails"), large("other"))
		r.After(10 * time.Second)
		r.Expect("1", r.Acked())
	})
}

func TestMemoryBudgetLimitsRetriesThatFallDueTogether(t *testing.T) {
	for name, c := range map[string]struct {
		source core.Capabilities
		want   string
	}{
		"acks":    {rig.AcksOnly(), "16 handled, 2 at once"},
		"no acks": {hosttest.Stream(), "16 handled, 8 at once"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, h := newTightRig(t, c.source), new(slowHandler)
				r.Wrap = memjournal.New().Open("a", nil).Alone()
				r.Start(func(ctx context.Context, m *rig.RawMessage) error {
					if m.Attempt() == 1 {
						return host.RetryAfter(time.Minute, nil)
					}
					return h.handle(ctx, m)
				}, host.Workers(8), host.LocalRetries())
				r.Send(slices.Repeat([]string{large("x")}, 16)...)
				r.After(2 * time.Minute)
				r.Expect(c.want, h)
			})
		})
	}
}

func TestMemoryBudgetLimitsAReplayWhoseFirstLettersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, h := newTightRig(t, rig.AcksOnly()), new(slowHandler)
		var letters []dlq.Letter
		for _, text := range []string{"retried", "retried", "snoozed", "snoozed", "a", "b", "c", "d"} {
			m := core.Message{Payload: []byte(large(text))}
			letters = append(letters, dlq.Letter{Endpoint: "in", Subscription: "orders", Time: time.Now(), Message: m})
		}
		_, err := r.Store.J.Write(t.Context(), host.JournalBatch{DeadLetters: letters})
		r.Store.Check(err)
		r.Store.ReplayAll(dlq.ReplayOptions{KeepGoing: true})
		r.Start(func(ctx context.Context, m *rig.RawMessage) error {
			switch textOf(m) {
			case "retried":
				return host.RetryAfter(time.Hour, nil)
			case "snoozed":
				return host.Snooze(time.Hour, nil)
			}
			return h.handle(ctx, m)
		}, host.Workers(8), host.LocalRetries(), host.MaxAttempts(3), host.StoreDeadLetters())
		r.After(10 * time.Second)
		r.Expect("4 handled, 1 at once", h)
	})
}
