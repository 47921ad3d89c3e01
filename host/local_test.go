// SPDX-License-Identifier: Apache-2.0

package host_test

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
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

func TestLocalRetriesPublishNothingOnAnySource(t *testing.T) {
	for name, source := range map[string]core.Capabilities{
		"session": acksOnly(), "stream": hosttest.Stream(), "log": hosttest.Log(), "queue": hosttest.Queue(),
		"counting topic": hosttest.CountingTopic(), "extendable lease": hosttest.CountingLease(),
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutJournal(t, source, func(t *testing.T, r *localRig) {
				r.start(failsAsNamed, host.LocalRetries(), host.MaxAttempts(3), every(time.Minute), host.DeadLetterTo(dest("in", "dead")))
				r.send("a!2", "b!9", "c")
				r.expect("[a!2#1@0s b!9#1@0s c#1@0s] 2 2", r.after(time.Second), r.Health().Waiting, r.health().LocalRetries)
				runs := r.after(5 * time.Minute)
				slices.Sort(runs)
				r.expect("[a!2#2@1m0s a!2#3@2m0s b!9#2@1m0s b!9#3@2m0s]", runs)
				dead, c := r.broker.Published("dead"), r.health().Counters
				r.expect(`["b!9"] 3 3`, dead, dead[0].Header(core.AttemptsHeader), dead[0].Header(core.CountHeader))
				r.expect("[] 0 7 4 2 1 0", r.broker.Published("orders"), r.Health().Waiting, c.Received, c.Retried, c.Acked, c.DeadLettered, c.InWork)
				if source.Ack != core.AckNone {
					r.expect("3 3", r.acked(), len(r.broker.Verdicts("orders")))
				}
				stopAtOnce(t, r.service)
			})
		})
	}
}

func TestLocalRetryKeepsTheMessageAsItArrived(t *testing.T) {
	withAndWithoutJournal(t, acksOnly(), func(t *testing.T, r *localRig) {
		var seen []string
		r.start(func(ctx context.Context, m *rawMessage) error {
			seen = append(seen, fmt.Sprintf("%s %v %s %q %v", m.Name(), m.Headers(), m.ID(), m.Position(), m.Published().UnixNano()))
			return failsAsNamed(ctx, m)
		}, host.LocalRetries())
		m := hosttest.Text("a!1").With("x", "1").With("x", "\x00")
		m.Name = "orders/eu"
		r.broker.Deliver("orders", m)
		r.after(time.Second)
		if len(seen) != 2 || seen[0] != seen[1] || !strings.HasPrefix(seen[0], "orders/eu ") {
			t.Errorf("attempts saw %q", seen)
		}
	})
}

type countingLocalStore struct {
	*journal.Journal
	commits atomic.Int32 // that add entries
}

func (j *countingLocalStore) WriteLocal(ctx context.Context, b localretry.Batch) error {
	if len(b.Add) > 0 {
		j.commits.Add(1)
	}
	return j.Journal.WriteLocal(ctx, b)
}

func TestFailuresShareCommitsOnlyBehindABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		store := &countingLocalStore{Journal: r.store.j}
		r.wrap, r.opts = store, []host.Option{windowtest.Automatic(r.broker)}
		r.start(func(ctx context.Context, m *rawMessage) error {
			time.Sleep(100 * time.Microsecond)
			return failsAsNamed(ctx, m)
		}, host.LocalRetries(), every(time.Hour))
		r.send("a!1")
		r.after(time.Millisecond)
		r.expect("1", r.acked())

		const failures = 50
		r.send(slices.Repeat(append(slices.Repeat([]string{"b"}, 19), "c!1"), failures)...)
		r.after(time.Second)
		r.expect("1001", r.acked())
		if n := store.commits.Load(); n > failures/2 {
			t.Errorf("%d commits for %d failures", n, failures)
		}
	})
}

func TestUnlimitedLocalRetriesHaveAMinimumDelay(t *testing.T) {
	withAndWithoutJournal(t, acksOnly(), func(_ *testing.T, r *localRig) {
		r.start(failsAsNamed, host.LocalRetries())
		r.send("a!7")
		r.expect("[a!7#1@0s a!7#2@0s a!7#3@0s a!7#4@100ms a!7#5@300ms a!7#6@700ms a!7#7@1.5s a!7#8@2.5s]", r.after(time.Minute))
	})
}

func TestLocalRetriesEndAfterMaxElapsed(t *testing.T) {
	withAndWithoutJournal(t, hosttest.Stream(), func(_ *testing.T, r *localRig) {
		r.start(failsAsNamed, host.LocalRetries(), host.MaxElapsed(90*time.Second), every(time.Minute))
		r.send("a!9")
		r.expect("[a!9#1@0s a!9#2@1m0s a!9#3@2m0s] 1", r.after(5*time.Minute), r.health().Counters.Dropped)
	})
}

func TestFailedForwardIsRetriedLocally(t *testing.T) {
	withAndWithoutJournal(t, acksOnly(), func(_ *testing.T, r *localRig) {
		r.broker.FailPublishes("out", hosttest.Refused, 1)
		r.start(acks, host.ByKey(), host.KeepOrder(), host.Workers(4), every(time.Second), host.Forward(dest("in", "out")))
		r.send("a1", "a2")
		r.expect(`[a1#1@0s a1#2@1s a2#1@1s] ["a1" "a2"]`, r.after(time.Minute), r.broker.Published("out"))
	})
}

func TestBatchMembersAreRetriedLocally(t *testing.T) {
	withAndWithoutJournal(t, acksOnly(), func(t *testing.T, r *localRig) {
		var batches []int
		r.send("a!1", "b", "c!1")
		host.HandleBatch(r.declare(), 10, time.Second, func(ctx context.Context, ms []*rawMessage) []error {
			batches = append(batches, len(ms))
			var results []error
			for _, m := range ms {
				results = append(results, failsAsNamed(ctx, m))
			}
			return results
		}, host.LocalRetries(), every(time.Minute))
		r.run(t)
		r.after(5 * time.Minute)
		r.expect("[3 2] 3", batches, r.health().Counters.Acked)
	})
}

func TestStoredRetriesKeepAttemptsAndHistoryAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.CountingTopic(), true)
		r.send("a!9")
		for _, want := range []string{"[a!9#1@0s]", "[a!9#2@1m0s]", "[a!9#3@2m0s]", "[]"} {
			r.start(failsAsNamed, host.LocalRetries(), host.MaxAttempts(3), every(time.Minute), host.StoreDeadLetters())
			r.expect(want, r.after(50*time.Second))
			stopAtOnce(t, r.service)
		}
		letters := r.store.letters()
		var history []string
		for _, a := range letters[0].History {
			history = append(history, fmt.Sprintf("%d %v %s", a.Number, a.Time.Sub(r.began).Truncate(time.Second), a.Error))
		}
		r.expect("1 3 [1 0s failure 1 2 1m0s failure 2 3 2m0s failure 3]", len(letters), letters[0].Attempts, history)
	})
}

func TestStoredRetryStaysUntilItsAttemptIsSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Stream(), true)
		r.start(func(ctx context.Context, m *rawMessage) error {
			if m.Attempt() == 2 {
				<-ctx.Done()
			}
			return errBroken
		}, host.LocalRetries())
		r.send("a")
		r.expect("[a#1@0s a#2@0s]", r.after(time.Second))
		r.Abort()
		_ = r.result(t)
		r.start(acks) // the rule is gone, but the retry still belongs here
		r.expect("[a#2@1s] 0", r.after(time.Second), r.Health().Waiting)
	})
}

func TestStoredRetryThatIsLeftRunsAgainAsTheSameAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, calls := newLocalRig(t, hosttest.Stream(), true), 0
		r.start(func(context.Context, *rawMessage) error {
			calls++
			return []error{errBroken, host.Leave(), nil}[calls-1]
		}, host.LocalRetries())
		r.send("a")
		r.expect("[a#1@0s a#2@0s a#2@5s]", r.after(time.Minute))
	})
}

func TestStoredRetryStaysUndecodable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		r.start(acks, host.LocalRetries(), host.MaxAttempts(2), host.OnUndecodable(host.AsRetry), host.StoreDeadLetters())
		r.broker.Deliver("orders", hosttest.Message{Undecodable: errors.New("bad frame")})
		runs := r.after(time.Second)
		l := r.store.letters()[0]
		r.expect("[] true 2 true", runs, l.Unreadable, l.Attempts, strings.Contains(l.Error, "bad frame"))
	})
}

func TestFiniteSourceWaitsForLocalRetries(t *testing.T) {
	withAndWithoutJournal(t, hosttest.Stream(), func(t *testing.T, r *localRig) {
		r.send("a!2")
		r.broker.End("orders")
		r.start(failsAsNamed, host.LocalRetries(), every(10*time.Second))
		r.expect("<nil> [a!2#1@0s a!2#2@10s a!2#3@20s]", r.result(t), r.after(0))
	})
}

func TestDueRetriesAndNewMessagesTakeTurns(t *testing.T) {
	withAndWithoutJournal(t, acksOnly(), func(t *testing.T, r *localRig) {
		r.start(func(ctx context.Context, m *rawMessage) error {
			if m.Attempt() == 2 {
				time.Sleep(time.Second)
			}
			return failsAsNamed(ctx, m)
		}, host.LocalRetries(), every(time.Minute))
		r.send(slices.Repeat([]string{"a!1"}, 500)...)
		r.after(time.Minute + 1500*time.Millisecond)
		defer r.shutDown(t)
		r.send("b", "c")
		r.expect("[b#1@1m2s a!1#2@1m2s c#1@1m3s a!1#2@1m3s]", r.after(2*time.Second))
	})
}

func TestPausedSubscriptionLeavesDueRetriesInTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		r.start(failsAsNamed, host.LocalRetries(), every(time.Second))
		r.send("a!1", "b!1")
		r.sub.Pause()
		r.after(time.Minute)
		cancelled, err := r.store.Cancel(t.Context(), journal.Filter{IDs: []string{"1"}})
		r.sub.Resume()
		r.expect("1 <nil> 1", cancelled.Changed, err, len(r.after(time.Second)))
	})
}

func TestRetriesInPlaceThatFillTheWindowAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), false)
		r.window = []host.SubscriptionOption{host.Window(2, 0)}
		r.start(failsAsNamed, host.LocalRetries(), every(time.Minute))
		r.send("a!1")
		r.expect("", r.health().Reason)
		r.send("b!1", "c")
		const reason = "waiting retries fill the window"
		r.expect("2 true true 1", len(r.after(time.Second)), strings.Contains(r.health().Reason, reason),
			strings.Contains(r.Health().Reason, reason), len(r.log.lines("L-FULL")))
		r.expect("3 ", len(r.after(time.Minute)), r.health().Reason)
	})
}

func TestShutdownLeavesRetriesInPlaceToTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), false)
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), every(time.Hour))
		r.send("a1!1", "a2")
		stopAtOnce(t, r.service)
		r.expect("[a1!1#1@0s] []", r.after(0), r.broker.Verdicts("orders"))
	})
}

func TestShutdownWaitsForRetriesInPlaceThatWouldBeLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Stream(), false)
		r.start(failsAsNamed, host.LocalRetries(), host.MaxAttempts(5), every(time.Second))
		r.send("a!2")
		r.shutDown(t)
		r.expect("[a!2#1@0s a!2#2@1s a!2#3@2s]", r.after(0))
	})
}

func TestShutdownEndsUnlimitedRetriesInPlaceAndReportsTheLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, hosttest.Stream(), false)
		r.start(retries, host.LocalRetries(), every(time.Second))
		r.send("a")
		r.stop()
		abandoned, ok := errors.AsType[*host.AbandonedError](r.result(t))
		r.expect("true [a#1@0s a#2@1s]", ok, r.after(0))
		r.expect("1 1", abandoned.Subscriptions[0].Lost, r.health().Counters.Lost)
	})
}

// brokenLocalStore fails every write of a local retry while broken is set.
type brokenLocalStore struct {
	*journal.Journal
	broken atomic.Bool
}

func (j *brokenLocalStore) WriteLocal(ctx context.Context, b localretry.Batch) error {
	if j.broken.Load() {
		return errBroken
	}
	return j.Journal.WriteLocal(ctx, b)
}

func TestFailingJournalKeepsLocalRetriesUnacked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		j := &brokenLocalStore{Journal: r.store.j}
		r.wrap = j
		j.broken.Store(true)
		rules := []host.Rule{host.ByKey(), host.KeepOrder()}
		r.start(failsAsNamed, rules...)
		r.send("a1!1", "a2")
		r.expect("[a1!1#1@0s] 0 false 1", r.after(5*time.Second), r.acked(), r.Ready(), len(r.log.lines("L-JOURNAL")))
		stopAtOnce(t, r.service)
		r.start(failsAsNamed, rules...)
		r.expect("1 0", len(r.after(5*time.Second)), r.acked())
		j.broken.Store(false)
		r.expect("2 2 true", len(r.after(5*time.Second)), r.acked(), r.Ready())
	})
}

func TestRetriesOfAnUnknownSubscriptionAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		r.store.check(r.store.j.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{{Endpoint: "in", Subscription: "old", Due: time.Now()}}}))
		r.start(acks)
		r.expect("[] 1 0 1", r.after(time.Minute), r.Health().Orphaned, r.Health().Waiting, len(r.log.lines("L-JOURNAL", "subscription=old")))
	})
}

func TestJournalWithoutTheLocalInterfaceRetriesInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		r.wrap = struct{ host.BatchJournal }{r.store.j}
		r.start(failsAsNamed, host.LocalRetries(), every(time.Minute))
		r.send("a!1")
		r.expect("1 0", len(r.after(time.Second)), r.acked())
		r.expect("1 1", len(r.after(time.Minute)), r.acked())
	})
}

func TestRetryRouteFollowsRulesAndCapabilities(t *testing.T) {
	noAddress := acksOnly()
	noAddress.Address = ""
	limit := host.MaxAttempts(3)
	for name, c := range map[string]struct {
		source  core.Capabilities
		journal bool
		replies bool
		rules   []host.Rule
		want    string // in the explanation or the refusal
	}{
		"no address, journal":       {noAddress, true, false, []host.Rule{limit}, "local, because"},
		"no address, no policy":     {noAddress, true, false, nil, "local, because"},
		"no address, no journal":    {noAddress, false, false, []host.Rule{limit}, "LocalRetries or a journal, or set RetryTo"},
		"no address, reply handler": {noAddress, true, true, []host.Rule{limit}, "no destination for copies"},
		"reply handler that asks":   {noAddress, true, true, []host.Rule{limit, host.LocalRetries()}, "local, "},
		"own address":               {acksOnly(), true, false, []host.Rule{limit}, "republished copies"},
		"RetryTo":                   {noAddress, true, false, []host.Rule{limit, host.RetryTo(dest("in", "again"))}, "republished copies"},
		"source that requeues":      {hosttest.CountingTopic(), true, false, []host.Rule{limit}, "native nacks"},
		"both routes":               {noAddress, true, false, []host.Rule{host.LocalRetries(), host.RetryTo(dest("in", "x"))}, "contradicts RetryTo"},
		"backoff at ack timeout":    {hosttest.Lease(), false, false, []host.Rule{host.LocalRetries(), every(30 * time.Second)}, "reaches the ack timeout"},
		"the same with a journal":   {hosttest.Lease(), true, false, []host.Rule{host.LocalRetries(), every(30 * time.Second)}, "local, "},
		"order without a key":       {noAddress, true, false, []host.Rule{host.KeepOrder()}, "needs a key"},
		"hold without a store":      {noAddress, true, false, []host.Rule{host.ByKey(), host.KeepOrder(host.HoldOnDeadLetter())}, "add StoreDeadLetters"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLocalRig(t, c.source, c.journal)
			if c.replies {
				host.HandleReply(r.declare(), func(context.Context, *rawMessage) ([]byte, error) { return nil, nil }, c.rules...)
			} else {
				host.Handle(r.declare(), acks, c.rules...)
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
		r := newLocalRig(t, core.Capabilities{}, true)
		r.start(failsAsNamed, host.MaxAttempts(3), every(time.Second))
		r.send("a!9")
		r.expect("[a!9#1@0s a!9#2@1s a!9#3@2s] 0", r.after(time.Minute), r.Health().Waiting)
	})
}

func TestSeekPastAWaitingRetryKeepsIt(t *testing.T) {
	withAndWithoutJournal(t, hosttest.Log(), func(t *testing.T, r *localRig) {
		r.start(failsAsNamed, host.LocalRetries(), every(time.Minute))
		r.send("a!1")
		r.expect("<nil> [a!1#1@0s a!1#2@1m0s]", r.sub.Seek(t.Context(), host.Latest()), r.after(5*time.Minute))
	})
}

func TestLocalRetriesDoNotPileUpBehindAFailingJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		j := &brokenLocalStore{Journal: r.store.j}
		r.wrap = j
		j.broken.Store(true)
		r.start(func(context.Context, *rawMessage) error { return host.RetryAfter(time.Hour, nil) }, host.LocalRetries())
		r.broker.Deliver("orders", slices.Repeat([]hosttest.Message{hosttest.Text("a")}, 1000)...)
		for range 6 {
			synctest.Wait()
			r.broker.TakeBack("orders")
		}
		r.expect("4096", len(r.after(time.Second)))
		j.broken.Store(false)
		r.after(5 * time.Second)
		r.expect("1000", r.acked())
	})
}
