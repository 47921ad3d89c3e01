// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
)

func TestReplayRepeatsThePolicyWithoutPublishing(t *testing.T) {
	for name, source := range map[string]func() *rig.Queues{"acks": rig.NewQueues, "no acks": loopbackQueues} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, store, began := source(), rig.NewLetterStore(t, 0), time.Now()
				q.Put("orders", "one")
				var calls atomic.Int32
				s := store.Serve(q, func(_ context.Context, m *rig.RawMessage) error {
					if calls.Add(1) == 6 {
						return nil
					}
					return fmt.Errorf("%s/%d", m.Value, m.Attempt())
				}, viaCopies, host.MaxAttempts(2), rig.Every(time.Second))
				time.Sleep(2500 * time.Millisecond)
				l := store.Letters()[0]
				store.Expect("in orders one [] one/2 2", l.Endpoint, l.Subscription, string(l.Message.Payload), l.Message.Headers, l.Error, l.Attempts)
				store.Expect("2", len(s.Log.Lines("L-ERR", "message_id="+l.MessageID+" ")))

				store.ReplayAll(dlq.ReplayOptions{})
				store.Expect("done succeeded=0 failed=1 stored=1", store.After(3*time.Second))
				var history []string
				for _, a := range store.Letters()[0].History {
					history = append(history, fmt.Sprintf("%s#%d %v %s", a.Replay, a.Number, a.Time.Sub(began), a.Error))
				}
				store.Expect("[#1 0s one/1 #2 1s one/2 1#1 3s one/1 1#2 4s one/2]", history)

				store.ReplayAll(dlq.ReplayOptions{})
				store.Expect("done succeeded=1 failed=0 stored=0", store.After(3*time.Second))
				c := s.Health().Endpoints[0].Subscriptions[0].Counters
				store.Expect("2 6 2 1", len(q.Took("orders")), c.Received, c.DeadLettered, c.Acked)
				rig.StopAtOnce(t, s)
			})
		})
	}
}

// fullDisk fails every write while full is set.
type fullDisk struct {
	*journal.Journal
	full atomic.Bool
}

func (j *fullDisk) Write(ctx context.Context, b host.JournalBatch) ([]string, error) {
	if j.full.Load() {
		return nil, rig.ErrBroken
	}
	return j.Journal.Write(ctx, b)
}

func (j *fullDisk) RecordReplay(ctx context.Context, id string, p dlq.Progress) error {
	if j.full.Load() {
		return rig.ErrBroken
	}
	return j.Journal.RecordReplay(ctx, id, p)
}

func TestDeadLettersAndReplaysWaitForAFailingJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := rig.NewQueues(), rig.NewLetterStore(t, 0)
		j := &fullDisk{Journal: store.J}
		j.full.Store(true)
		q.Put("orders", "one")
		opts := []host.Option{host.WithJournal(j), host.WithDefaults(host.MaxAttempts(1))}
		rig.StopAtOnce(t, rig.ServeOrders(t, q, rig.Retries, opts...))
		s := rig.ServeOrders(t, q, rig.Retries, opts...)
		store.Expect("[one] 0", q.Left("orders"), len(store.Letters()))
		j.full.Store(false)
		time.Sleep(2 * time.Second)
		store.Expect("[] 1", q.Left("orders"), len(store.Letters()))

		j.full.Store(true)
		store.ReplayAll(dlq.ReplayOptions{})
		store.Expect("running succeeded=0 failed=0 stored=1 1", store.After(5*time.Second), len(s.Log.Lines("dead-letter store failed")))
		j.full.Store(false)
		store.Expect("done succeeded=0 failed=1 stored=1", store.After(2*time.Second))
	})
}

func TestReplayStopsAfterAFailedTrialAndKeepsTheLetters(t *testing.T) {
	for _, result := range []error{rig.ErrBroken, host.Drop(nil), host.Leave()} {
		synctest.Test(t, func(t *testing.T) {
			store := rig.NewLetterStore(t, 20)
			store.Serve(rig.NewQueues(), func(context.Context, *rig.RawMessage) error { return result }, host.Workers(8), host.MaxAttempts(1))
			store.ReplayAll(dlq.ReplayOptions{})
			store.Expect("stopped succeeded=0 failed=5 stored=20", store.After(2*time.Second))
			store.ReplayAll(dlq.ReplayOptions{KeepGoing: true})
			store.Expect("done succeeded=0 failed=20 stored=20", store.After(2*time.Second))
		})
	}
}

func TestReplayCountsUnlimitedRetriesAndAckedPanicsAsFailures(t *testing.T) {
	for name, tt := range map[string]struct {
		handler host.Handler[[]byte]
		rule    host.Rule
	}{
		"lossy, unlimited retries": {rig.Retries, host.Lossy()},
		"acked panic":              {func(context.Context, *rig.RawMessage) error { panic("broken") }, host.OnPanic(host.AsAck)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := rig.NewLetterStore(t, 1)
				store.ReplayAll(dlq.ReplayOptions{})
				rig.ServeOrders(t, rig.NewQueues(), tt.handler, host.WithJournal(store.J), host.WithDefaults(tt.rule))
				store.Expect("done succeeded=0 failed=1 stored=1", store.After(time.Second))
			})
		})
	}
}

func TestReplayStopsAfterThreeCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := rig.NewLetterStore(t, 1)
		store.ReplayAll(dlq.ReplayOptions{})
		for _, want := range []string{"running", "running", "running", "stopped"} {
			j := &fullDisk{Journal: store.J} // simulates a crash: no write succeeds once the handler has run
			s := rig.ServeOrders(t, rig.NewQueues(), func(context.Context, *rig.RawMessage) error { j.full.Store(true); return nil }, host.WithJournal(j))
			rig.StopAtOnce(t, s)
			store.Expect(want+" succeeded=0 failed=0 stored=1", store.After(0))
		}
	})
}

func TestReplayCountsFailuresInARowAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := rig.NewLetterStore(t, 9)
		store.ReplayAll(dlq.ReplayOptions{Rate: 1})
		for range dlq.DefaultTrial {
			store.Serve(rig.NewQueues(), func(context.Context, *rig.RawMessage) error { panic("broken") }, host.OnPanic(host.FailFast)).Result(t)
		}
		store.Expect("stopped succeeded=0 failed=5 stored=9", store.After(0))
	})
}

func TestReplayKeepsItsRateAndResumesAfterShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := rig.NewQueues(), rig.NewLetterStore(t, 10)
		store.ReplayAll(dlq.ReplayOptions{Rate: 2})
		s := store.Serve(q, rig.Acks)
		time.Sleep(1510 * time.Millisecond)
		rig.StopAtOnce(t, s)
		store.Expect("running succeeded=4 failed=0 stored=6", store.After(0))

		s = rig.ServeOrders(t, q, func(ctx context.Context, _ *rig.RawMessage) error { <-ctx.Done(); return ctx.Err() },
			host.WithJournal(store.J), host.WithDrainLimit(time.Second))
		s.Stop()
		s.Result(t)
		store.Expect("running succeeded=4 failed=0 stored=6", store.After(0))

		q.End("orders") // only the replay keeps the host running
		store.Check(store.Serve(q, rig.Acks).Result(t))
		store.Expect("done succeeded=10 failed=0 stored=0", store.After(0))
	})
}

func TestReplayRespectsPauseWorkersAndCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := rig.NewLetterStore(t, 20)
		s := rig.NewService(t, host.WithJournal(store.J))
		sub := rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders")
		host.Handle(sub, func(context.Context, *rig.RawMessage) error { time.Sleep(3 * time.Second); return nil }, host.Workers(2))
		sub.Pause()
		s.Launch(t)
		store.ReplayAll(dlq.ReplayOptions{})
		store.Expect("running succeeded=0 failed=0 stored=20", store.After(5*time.Second))
		s.Crash("in")
		sub.Resume()
		store.Expect("running succeeded=2 failed=0 stored=18", store.After(4*time.Second))
		store.Check(store.CancelReplay(t.Context(), "1"))
		store.Expect("cancelled succeeded=4 failed=0 stored=16", store.After(10*time.Second))
	})
}

func TestCollectedDeadLettersReplayWhereTheyFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := rig.NewQueues(), rig.NewLetterStore(t, 0)
		s := rig.NewService(t, host.WithJournal(store.J))
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), failWithNoStock, host.MaxAttempts(1), host.DeadLetterTo(in.To("dead")))
		host.CollectDeadLetters(in.Subscription("dead"), nil)
		q.Put("dead", "from elsewhere")
		q.Put("orders", "one")
		s.Launch(t)
		synctest.Wait()
		l := store.Letters()[1]
		store.Expect("orders orders [] no stock 1 1", l.Subscription, l.Message.Name, l.Message.Headers, l.Error, l.Attempts, len(l.History))
		store.ReplayAll(dlq.ReplayOptions{})
		store.Expect("done succeeded=0 failed=1 stored=2", store.After(2*time.Second))
		store.Expect("2 1", len(q.Took("dead")), len(s.Log.Lines("replay stopped", "subscription=dead", "no handler")))
	})
}

func TestRetentionLogsWhatItDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := rig.NewLetterStore(t, 3)
		s := rig.ServeOrders(t, rig.NewQueues(), rig.Acks, host.WithJournal(store.J), host.WithDeadLetterRetention(30*time.Second))
		store.Expect("3", len(store.Letters()))
		time.Sleep(61 * time.Second)
		store.Expect("0 1", len(store.Letters()), len(s.Log.Lines("level=WARN", "L-EXPIRED", "count=3")))
	})
}

func TestStoreDeadLettersNeedsAJournal(t *testing.T) {
	s := rig.NewServiceWithoutJournal()
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks, host.StoreDeadLetters())
	if err := rig.StartError(t, s); !strings.Contains(err.Error(), "needs a journal") {
		t.Error(err)
	}
}
