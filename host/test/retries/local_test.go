// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

func TestLocalRetriesPublishNothingOnAnySource(t *testing.T) {
	for name, source := range map[string]core.Capabilities{
		"session": rig.AcksOnly(), "stream": hosttest.Stream(), "log": hosttest.Log(), "queue": hosttest.Queue(),
		"counting topic": hosttest.CountingTopic(), "extendable lease": hosttest.CountingLease(),
	} {
		t.Run(name, func(t *testing.T) {
			rig.WithAndWithoutJournal(t, source, func(t *testing.T, r *rig.Local) {
				r.Start(rig.FailsAsNamed, host.LocalRetries(), host.MaxAttempts(3), rig.Every(time.Minute), host.DeadLetterTo(rig.Dest("in", "dead")))
				r.Send("a!2", "b!9", "c")
				r.Expect("[a!2#1@0s b!9#1@0s c#1@0s] 2 2", r.After(time.Second), r.Health().Waiting, r.Counts().LocalRetries)
				runs := r.After(3 * time.Minute)
				slices.Sort(runs)
				r.Expect("[a!2#2@1m0s a!2#3@2m0s b!9#2@1m0s b!9#3@2m0s]", runs)
				dead, c := r.Broker.Published("dead"), r.Counts().Counters
				r.Expect(`["b!9"] 3 3`, dead, dead[0].Header(core.AttemptsHeader), dead[0].Header(core.CountHeader))
				r.Expect("[] 0 7 4 2 1 0", r.Broker.Published("orders"), r.Health().Waiting, c.Received, c.Retried, c.Acked, c.DeadLettered, c.InWork)
				if source.Ack != core.AckNone {
					r.Expect("3 3", r.Acked(), len(r.Broker.Verdicts("orders")))
				}
				rig.StopAtOnce(t, r.Service)
			})
		})
	}
}

func TestLocalRetryKeepsTheMessageAsItArrived(t *testing.T) {
	rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(t *testing.T, r *rig.Local) {
		var seen []string
		r.Start(func(ctx context.Context, m *rig.RawMessage) error {
			seen = append(seen, fmt.Sprintf("%s %v %s %q %v", m.Name(), m.Headers(), m.ID(), m.Position(), m.Published().UnixNano()))
			return rig.FailsAsNamed(ctx, m)
		}, host.LocalRetries())
		m := hosttest.Text("a!1").With("x", "1").With("x", "\x00")
		m.Name = "orders/eu"
		r.Broker.Deliver("orders", m)
		r.After(2 * time.Second)
		if len(seen) != 2 || seen[0] != seen[1] || !strings.HasPrefix(seen[0], "orders/eu ") {
			t.Errorf("attempts saw %q", seen)
		}
	})
}

type countingLocalStore struct {
	*journal.Journal
	commits atomic.Int32 // counts the writes that add entries
}

func (j *countingLocalStore) WriteLocal(ctx context.Context, b localretry.Batch) error {
	if len(b.Add) > 0 {
		j.commits.Add(1)
	}
	return j.Journal.WriteLocal(ctx, b)
}

func TestFailuresShareCommitsOnlyBehindABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		store := &countingLocalStore{Journal: r.Store.J}
		r.Wrap, r.Opts = store, []host.Option{windowtest.Automatic(r.Broker)}
		r.Start(func(ctx context.Context, m *rig.RawMessage) error {
			time.Sleep(100 * time.Microsecond)
			return rig.FailsAsNamed(ctx, m)
		}, host.LocalRetries(), rig.Every(time.Hour))
		r.Send("a!1")
		r.After(time.Millisecond)
		r.Expect("1", r.Acked())

		const failures = 50
		r.Send(slices.Repeat(append(slices.Repeat([]string{"b"}, 19), "c!1"), failures)...)
		r.After(time.Second)
		r.Expect("1001", r.Acked())
		if n := store.commits.Load(); n > failures/2 {
			t.Errorf("%d commits for %d failures", n, failures)
		}
	})
}

func TestUnlimitedLossyLocalRetriesHaveAMinimumDelay(t *testing.T) {
	rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(_ *testing.T, r *rig.Local) {
		r.Start(rig.FailsAsNamed, host.NoDefaults(), host.Lossy(), host.LocalRetries())
		r.Send("a!7")
		r.Expect("[a!7#1@0s a!7#2@0s a!7#3@0s a!7#4@100ms a!7#5@300ms a!7#6@700ms a!7#7@1.5s a!7#8@2.5s]", r.After(time.Minute))
	})
}

func TestLocalRetriesEndAfterMaxElapsed(t *testing.T) {
	rig.WithAndWithoutJournal(t, hosttest.Stream(), func(_ *testing.T, r *rig.Local) {
		r.Start(rig.FailsAsNamed, host.LocalRetries(), host.MaxElapsed(90*time.Second), rig.Every(time.Minute))
		r.Send("a!9")
		r.Expect("[a!9#1@0s a!9#2@1m0s a!9#3@2m0s] 1", r.After(3*time.Minute), r.Counts().Counters.DeadLettered)
	})
}

func TestFailedForwardIsRetriedLocally(t *testing.T) {
	rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(_ *testing.T, r *rig.Local) {
		r.Broker.FailPublishes("out", hosttest.Refused, 1)
		r.Start(rig.Acks, host.ByKey(), host.KeepOrder(), host.Workers(4), rig.Every(time.Second), host.Forward(rig.Dest("in", "out")))
		r.Send("a1", "a2")
		r.Expect(`[a1#1@0s a1#2@1s a2#1@1s] ["a1" "a2"]`, r.After(time.Minute), r.Broker.Published("out"))
	})
}

func TestBatchMembersAreRetriedLocally(t *testing.T) {
	rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(t *testing.T, r *rig.Local) {
		var batches []int
		r.Send("a!1", "b", "c!1")
		host.HandleBatch(r.Declare(), 10, time.Second, func(ctx context.Context, ms []*rig.RawMessage) []error {
			batches = append(batches, len(ms))
			var results []error
			for _, m := range ms {
				results = append(results, rig.FailsAsNamed(ctx, m))
			}
			return results
		}, host.LocalRetries(), rig.Every(time.Minute))
		r.Launch(t)
		r.After(2 * time.Minute)
		r.Expect("[3 2] 3", batches, r.Counts().Counters.Acked)
	})
}

func TestStoredRetriesKeepAttemptsAndHistoryAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.CountingTopic(), true)
		r.Send("a!9")
		for _, want := range []string{"[a!9#1@0s]", "[a!9#2@1m0s]", "[a!9#3@2m0s]", "[]"} {
			r.Start(rig.FailsAsNamed, host.LocalRetries(), host.MaxAttempts(3), rig.Every(time.Minute), host.StoreDeadLetters())
			r.Expect(want, r.After(50*time.Second))
			rig.StopAtOnce(t, r.Service)
		}
		letters := r.Store.Letters()
		var history []string
		for _, a := range letters[0].History {
			history = append(history, fmt.Sprintf("%d %v %s", a.Number, a.Time.Sub(r.Began).Truncate(time.Second), a.Error))
		}
		r.Expect("1 3 [1 0s failure 1 2 1m0s failure 2 3 2m0s failure 3]", len(letters), letters[0].Attempts, history)
	})
}

func TestStoredRetryStaysUntilItsAttemptIsSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Stream(), true)
		r.Start(func(ctx context.Context, m *rig.RawMessage) error {
			if m.Attempt() == 2 {
				<-ctx.Done()
			}
			return rig.ErrBroken
		}, host.LocalRetries(), atOnce)
		r.Send("a")
		r.Expect("[a#1@0s a#2@0s]", r.After(time.Second))
		r.Abort()
		_ = r.Result(t)
		r.Start(rig.Acks, viaCopies) // the stored retry still runs, although the route has changed
		r.Expect("[a#2@1s] 0", r.After(time.Second), r.Health().Waiting)
	})
}

func TestStoredRetryThatIsLeftRunsAgainAsTheSameAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, calls := rig.NewLocal(t, hosttest.Stream(), true), 0
		r.Start(func(context.Context, *rig.RawMessage) error {
			calls++
			return []error{rig.ErrBroken, host.Leave(), nil}[calls-1]
		}, host.LocalRetries(), atOnce)
		r.Send("a")
		r.Expect("[a#1@0s a#2@0s a#2@5s]", r.After(time.Minute))
	})
}

func TestStoredRetryStaysUndecodable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		r.Start(rig.Acks, host.LocalRetries(), atOnce, host.MaxAttempts(2), host.OnUndecodable(host.AsRetry), host.StoreDeadLetters())
		r.Broker.Deliver("orders", hosttest.Message{Undecodable: errors.New("bad frame")})
		runs := r.After(time.Second)
		l := r.Store.Letters()[0]
		r.Expect("[] true 2 true", runs, l.Unreadable, l.Attempts, strings.Contains(l.Error, "bad frame"))
	})
}

func TestFiniteSourceWaitsForLocalRetries(t *testing.T) {
	rig.WithAndWithoutJournal(t, hosttest.Stream(), func(t *testing.T, r *rig.Local) {
		r.Send("a!2")
		r.Broker.End("orders")
		r.Start(rig.FailsAsNamed, host.LocalRetries(), rig.Every(10*time.Second))
		r.Expect("<nil> [a!2#1@0s a!2#2@10s a!2#3@20s]", r.Result(t), r.After(0))
	})
}

func TestDueRetriesAndNewMessagesTakeTurns(t *testing.T) {
	rig.WithAndWithoutJournal(t, rig.AcksOnly(), func(t *testing.T, r *rig.Local) {
		r.Start(func(ctx context.Context, m *rig.RawMessage) error {
			if m.Attempt() == 2 {
				time.Sleep(time.Second)
			}
			return rig.FailsAsNamed(ctx, m)
		}, host.LocalRetries(), rig.Every(time.Minute))
		r.Send(slices.Repeat([]string{"a!1"}, 500)...)
		r.After(time.Minute + 1500*time.Millisecond)
		defer r.ShutDown(t)
		r.Send("b", "c")
		r.Expect("[b#1@1m2s a!1#2@1m2s c#1@1m3s a!1#2@1m3s]", r.After(2*time.Second))
	})
}

func TestPausedSubscriptionLeavesDueRetriesInTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		r.Start(rig.FailsAsNamed, host.LocalRetries(), rig.Every(time.Second))
		r.Send("a!1", "b!1")
		r.Sub.Pause()
		r.After(time.Minute)
		cancelled, err := r.Store.Cancel(t.Context(), journal.Filter{IDs: []string{"1"}})
		r.Sub.Resume()
		r.Expect("1 <nil> 1", cancelled.Changed, err, len(r.After(time.Second)))
	})
}

func TestRetriesInPlaceThatFillTheWindowAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocalWithoutJournal(t, rig.AcksOnly())
		r.Window = []host.SubscriptionOption{host.Window(2, 0)}
		r.Start(rig.FailsAsNamed, host.LocalRetries(), rig.Every(time.Minute))
		r.Send("a!1")
		r.Expect("", r.Counts().Reason)
		r.Send("b!1", "c")
		const reason = "waiting retries fill the window"
		r.Expect("2 true true 1", len(r.After(time.Second)), strings.Contains(r.Counts().Reason, reason),
			strings.Contains(r.Health().Reason, reason), len(r.Log.Lines("L-FULL")))
		r.Expect("3 ", len(r.After(time.Minute)), r.Counts().Reason)
	})
}

func TestShutdownLeavesRetriesInPlaceToTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocalWithoutJournal(t, rig.AcksOnly())
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Hour))
		r.Send("a1!1", "a2")
		rig.StopAtOnce(t, r.Service)
		r.Expect("[a1!1#1@0s] []", r.After(0), r.Broker.Verdicts("orders"))
	})
}

func TestShutdownWaitsForRetriesInPlaceThatWouldBeLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocalWithoutJournal(t, hosttest.Stream())
		r.Start(rig.FailsAsNamed, host.LocalRetries(), host.MaxAttempts(5), rig.Every(time.Second))
		r.Send("a!2")
		r.ShutDown(t)
		r.Expect("[a!2#1@0s a!2#2@1s a!2#3@2s]", r.After(0))
	})
}

func TestShutdownEndsUnlimitedLossyRetriesInPlaceAndReportsTheLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.Stream(), false)
		r.Start(rig.Retries, host.Lossy(), host.LocalRetries(), rig.Every(time.Second))
		r.Send("a")
		r.Stop()
		abandoned, ok := errors.AsType[*host.AbandonedError](r.Result(t))
		r.Expect("true [a#1@0s a#2@1s]", ok, r.After(0))
		r.Expect("1 1", abandoned.Subscriptions[0].Lost, r.Counts().Counters.Lost)
	})
}

func TestFailingJournalKeepsLocalRetriesUnacked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		j := rig.FullDiskJournal{Journal: r.Store.J, Full: new(rig.Blocker)}
		r.Wrap = j
		j.Full.Store(true)
		rules := []host.Rule{host.ByKey(), host.KeepOrder()}
		r.Start(rig.FailsAsNamed, rules...)
		r.Send("a1!1", "a2")
		r.Expect("[a1!1#1@0s] 0 false 1", r.After(5*time.Second), r.Acked(), r.Ready(), len(r.Log.Lines("L-JOURNAL")))
		rig.StopAtOnce(t, r.Service)
		r.Start(rig.FailsAsNamed, rules...)
		r.Expect("1 0", len(r.After(5*time.Second)), r.Acked())
		j.Full.Store(false)
		r.Expect("2 2 true", len(r.After(5*time.Second)), r.Acked(), r.Ready())
	})
}

func TestRetriesOfAnUnknownSubscriptionAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		r.Store.Check(r.Store.J.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{{Endpoint: "in", Subscription: "old", Due: time.Now()}}}))
		r.Start(rig.Acks)
		r.Expect("[] 1 0 1", r.After(time.Minute), r.Health().Orphaned, r.Health().Waiting, len(r.Log.Lines("L-JOURNAL", "subscription=old")))
	})
}

func TestJournalWithOnlyTheRequiredMethodsStoresLocalRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		r.Wrap = struct{ host.Journal }{r.Store.J}
		r.Start(rig.FailsAsNamed, host.LocalRetries(), rig.Every(time.Minute))
		r.Send("a!1")
		r.Expect("1 1 1", len(r.After(time.Second)), r.Acked(), r.Health().Waiting)
		r.Expect("1 1 0", len(r.After(time.Minute)), r.Acked(), r.Health().Waiting)
	})
}

func TestRetryRouteFollowsRulesAndCapabilities(t *testing.T) {
	noAddress := rig.AcksOnly()
	noAddress.Address = ""
	lossy, limit := host.Lossy(), host.MaxAttempts(3)
	for name, c := range map[string]struct {
		source  core.Capabilities
		journal bool
		replies bool
		rules   []host.Rule
		want    string // expected in Explain's text or in its error
	}{
		"no nack":                {rig.AcksOnly(), true, false, nil, "local, because the transport has no nack"},
		"no count":               {hosttest.DelayQueue(), true, false, nil, "local, because the transport does not count"},
		"no delay":               {hosttest.CountingQueue(), true, false, nil, "local, because the transport cannot delay"},
		"limited delay":          {hosttest.RabbitMQ(), true, false, nil, "local, because the transport limits the delay"},
		"source that requeues":   {hosttest.CountingTopic(), true, false, nil, "native nacks"},
		"reply handler":          {noAddress, true, true, nil, "local, "},
		"RetryTo":                {noAddress, true, false, []host.Rule{host.RetryTo(rig.Dest("in", "again"))}, "republished copies"},
		"both routes":            {noAddress, true, false, []host.Rule{host.LocalRetries(), host.RetryTo(rig.Dest("in", "x"))}, "contradicts RetryTo"},
		"backoff at ack timeout": {hosttest.Lease(), true, false, []host.Rule{host.LocalRetries(), rig.Every(30 * time.Second)}, "local, "},
		"order without a key":    {noAddress, true, false, []host.Rule{host.KeepOrder()}, "needs a key"},
		"hold without a store":   {noAddress, true, false, []host.Rule{host.ByKey(), host.KeepOrder(host.HoldOnDeadLetter()), host.DeadLetterTo(rig.Dest("in", "dead"))}, "add StoreDeadLetters"},

		"no journal, no address":             {noAddress, false, false, nil, "LocalRetries or a journal, or set RetryTo"},
		"no journal, own address":            {rig.AcksOnly(), false, false, nil, "republished copies"},
		"no journal, backoff at ack timeout": {hosttest.Lease(), false, false, []host.Rule{host.LocalRetries(), rig.Every(30 * time.Second)}, "reaches the ack timeout"},

		"lossy, no address":             {noAddress, true, false, []host.Rule{lossy, limit}, "local, because"},
		"lossy, no policy":              {noAddress, true, false, []host.Rule{lossy}, "local, because"},
		"lossy, own address":            {rig.AcksOnly(), true, false, []host.Rule{lossy, limit}, "republished copies"},
		"lossy reply handler":           {noAddress, true, true, []host.Rule{lossy, limit}, "no destination for copies"},
		"lossy reply handler that asks": {noAddress, true, true, []host.Rule{lossy, limit, host.LocalRetries()}, "local, "},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLocal(t, c.source, c.journal)
			if c.replies {
				host.HandleReply(r.Declare(), func(context.Context, *rig.RawMessage) ([]byte, error) { return nil, nil }, c.rules...)
			} else {
				host.Handle(r.Declare(), rig.Acks, c.rules...)
			}
			tables, err := r.Explain(t.Context())
			got := fmt.Sprint(err)
			if err == nil {
				got = tables[0].Profiles[0].Overview.Retries
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestSubscriptionWithoutAnAddressRetriesFromTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, core.Capabilities{}, true)
		r.Start(rig.FailsAsNamed, host.MaxAttempts(3), rig.Every(time.Second))
		r.Send("a!9")
		r.Expect("[a!9#1@0s a!9#2@1s a!9#3@2s] 0", r.After(time.Minute), r.Health().Waiting)
	})
}

func TestSeekPastAWaitingRetryKeepsIt(t *testing.T) {
	rig.WithAndWithoutJournal(t, hosttest.Log(), func(t *testing.T, r *rig.Local) {
		r.Start(rig.FailsAsNamed, host.LocalRetries(), rig.Every(time.Minute))
		r.Send("a!1")
		r.Expect("<nil> [a!1#1@0s a!1#2@1m0s]", r.Sub.Seek(t.Context(), host.Latest()), r.After(2*time.Minute))
	})
}

func TestLocalRetriesDoNotPileUpBehindAFailingJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		j := rig.FullDiskJournal{Journal: r.Store.J, Full: new(rig.Blocker)}
		r.Wrap = j
		j.Full.Store(true)
		r.Start(func(context.Context, *rig.RawMessage) error { return host.RetryAfter(time.Hour, nil) }, host.LocalRetries())
		r.Broker.Deliver("orders", slices.Repeat([]hosttest.Message{hosttest.Text("a")}, 1000)...)
		for range 6 {
			synctest.Wait()
			r.Broker.TakeBack("orders")
		}
		r.Expect("4096", len(r.After(time.Second)))
		j.Full.Store(false)
		r.After(5 * time.Second)
		r.Expect("1000", r.Acked())
	})
}
