// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

// letterStore is a journal with an operator's view of it.
type letterStore struct {
	*journal.Admin
	t *testing.T
	j *journal.Journal
}

// newLetterStore returns a store with n letters of the subscription orders.
func newLetterStore(t *testing.T, n int) *letterStore {
	s, path := &letterStore{t: t}, filepath.Join(t.TempDir(), "journal.db")
	var err error
	s.j, err = journal.Open(path)
	s.check(err)
	s.Admin, err = journal.OpenAdmin(path)
	s.check(err)
	t.Cleanup(func() { s.check(errors.Join(s.Close(), s.j.Close())) })
	_, err = s.j.Write(t.Context(), host.JournalBatch{DeadLetters: slices.Repeat([]dlq.Letter{{Endpoint: "in", Subscription: "orders", Time: time.Now()}}, n)})
	s.check(err)
	return s
}

func (s *letterStore) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *letterStore) expect(want string, got ...any) {
	s.t.Helper()
	if fmt.Sprintln(got...) != want+"\n" {
		s.t.Fatalf("\ngot  %swant %s", fmt.Sprintln(got...), want)
	}
}

func (s *letterStore) letters() []journal.DeadLetter {
	letters, err := s.DeadLetters(s.t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 1000})
	s.check(err)
	return letters
}

func (s *letterStore) replayAll(o dlq.ReplayOptions) {
	_, err := s.RequestReplay(s.t.Context(), journal.DeadLetterFilter{}, o)
	s.check(err)
}

// after lets fake time pass and describes the latest replay.
func (s *letterStore) after(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	r, err := s.Replays(s.t.Context(), 1)
	s.check(err)
	return fmt.Sprintf("%s succeeded=%d failed=%d stored=%d", r[0].State, r[0].Succeeded, r[0].Failed, len(s.letters()))
}

func (s *letterStore) serve(q *queues, h host.Handler[[]byte], rules ...host.Rule) *service {
	return serveOrders(s.t, q, h, host.WithJournal(s.j), host.WithDefaults(append(rules, host.StoreDeadLetters())...))
}

func TestReplayRepeatsThePolicyWithoutPublishing(t *testing.T) {
	for name, source := range map[string]func() *queues{"acks": newQueues, "no acks": loopbackQueues} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, store, began := source(), newLetterStore(t, 0), time.Now()
				q.put("orders", "one")
				var calls atomic.Int32
				s := store.serve(q, func(_ context.Context, m *rawMessage) error {
					if calls.Add(1) == 6 {
						return nil
					}
					return fmt.Errorf("%s/%d", m.Value, m.Attempt())
				}, host.MaxAttempts(2), host.Backoff(host.Constant(time.Second).Jitter(0)))
				time.Sleep(2500 * time.Millisecond)
				l := store.letters()[0]
				store.expect("in orders one [] one/2 2", l.Endpoint, l.Subscription, string(l.Message.Payload), l.Message.Headers, l.Error, l.Attempts)
				store.expect("2", len(s.log.lines("L-ERR", "message_id="+l.MessageID+" ")))

				store.replayAll(dlq.ReplayOptions{})
				store.expect("done succeeded=0 failed=1 stored=1", store.after(3*time.Second))
				var history []string
				for _, a := range store.letters()[0].History {
					history = append(history, fmt.Sprintf("%s#%d %v %s", a.Replay, a.Number, a.Time.Sub(began), a.Error))
				}
				store.expect("[#1 0s one/1 #2 1s one/2 1#1 3s one/1 1#2 4s one/2]", history)

				store.replayAll(dlq.ReplayOptions{})
				store.expect("done succeeded=1 failed=0 stored=0", store.after(3*time.Second))
				c := s.Health().Endpoints[0].Subscriptions[0].Counters
				store.expect("2 6 2 1", len(q.took("orders")), c.Received, c.DeadLettered, c.Acked)
				stopAtOnce(t, s)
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
		return nil, errBroken
	}
	return j.Journal.Write(ctx, b)
}

func (j *fullDisk) RecordReplay(ctx context.Context, id string, p dlq.Progress) error {
	if j.full.Load() {
		return errBroken
	}
	return j.Journal.RecordReplay(ctx, id, p)
}

func TestDeadLettersAndReplaysWaitForAFailingJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := newQueues(), newLetterStore(t, 0)
		j := &fullDisk{Journal: store.j}
		j.full.Store(true)
		q.put("orders", "one")
		opts := []host.Option{host.WithJournal(j), host.WithDefaults(host.StoreDeadLetters())}
		stopAtOnce(t, serveOrders(t, q, retries, opts...))
		s := serveOrders(t, q, retries, opts...)
		store.expect("[one] 0", q.left("orders"), len(store.letters()))
		j.full.Store(false)
		time.Sleep(2 * time.Second)
		store.expect("[] 1", q.left("orders"), len(store.letters()))

		j.full.Store(true)
		store.replayAll(dlq.ReplayOptions{})
		store.expect("running succeeded=0 failed=0 stored=1 1", store.after(5*time.Second), len(s.log.lines("dead-letter store failed")))
		j.full.Store(false)
		store.expect("done succeeded=0 failed=1 stored=1", store.after(2*time.Second))
	})
}

func TestReplayStopsAfterAFailedTrialAndKeepsTheLetters(t *testing.T) {
	for _, result := range []error{errBroken, host.Drop(nil), host.Leave()} {
		synctest.Test(t, func(t *testing.T) {
			store := newLetterStore(t, 20)
			store.serve(newQueues(), func(context.Context, *rawMessage) error { return result }, host.Workers(8))
			store.replayAll(dlq.ReplayOptions{})
			store.expect("stopped succeeded=0 failed=5 stored=20", store.after(2*time.Second))
			store.replayAll(dlq.ReplayOptions{KeepGoing: true})
			store.expect("done succeeded=0 failed=20 stored=20", store.after(2*time.Second))
		})
	}
}

func TestReplayCountsUnlimitedRetriesAndAckedPanicsAsFailures(t *testing.T) {
	for _, h := range []host.Handler[[]byte]{retries, func(context.Context, *rawMessage) error { panic("broken") }} {
		synctest.Test(t, func(t *testing.T) {
			store := newLetterStore(t, 1)
			store.replayAll(dlq.ReplayOptions{})
			serveOrders(t, newQueues(), h, host.WithJournal(store.j), host.WithDefaults(host.OnPanic(host.AsAck)))
			store.expect("done succeeded=0 failed=1 stored=1", store.after(time.Second))
		})
	}
}

func TestReplayStopsAfterThreeCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newLetterStore(t, 1)
		store.replayAll(dlq.ReplayOptions{})
		for _, want := range []string{"running", "running", "running", "stopped"} {
			j := &fullDisk{Journal: store.j} // as in a crash, nothing is written once the handler runs
			s := serveOrders(t, newQueues(), func(context.Context, *rawMessage) error { j.full.Store(true); return nil }, host.WithJournal(j))
			stopAtOnce(t, s)
			store.expect(want+" succeeded=0 failed=0 stored=1", store.after(0))
		}
	})
}

func TestReplayCountsFailuresInARowAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newLetterStore(t, 9)
		store.replayAll(dlq.ReplayOptions{Rate: 1})
		for range dlq.DefaultTrial {
			store.serve(newQueues(), func(context.Context, *rawMessage) error { panic("broken") }, host.OnPanic(host.FailFast)).result(t)
		}
		store.expect("stopped succeeded=0 failed=5 stored=9", store.after(0))
	})
}

func TestReplayKeepsItsRateAndResumesAfterShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := newQueues(), newLetterStore(t, 10)
		store.replayAll(dlq.ReplayOptions{Rate: 2})
		s := store.serve(q, acks)
		time.Sleep(1510 * time.Millisecond)
		stopAtOnce(t, s)
		store.expect("running succeeded=4 failed=0 stored=6", store.after(0))

		s = serveOrders(t, q, func(ctx context.Context, _ *rawMessage) error { <-ctx.Done(); return ctx.Err() },
			host.WithJournal(store.j), host.WithDrainLimit(time.Second))
		s.stop()
		s.result(t)
		store.expect("running succeeded=4 failed=0 stored=6", store.after(0))

		q.end("orders") // the host stays up for the replay alone
		store.check(store.serve(q, acks).result(t))
		store.expect("done succeeded=10 failed=0 stored=0", store.after(0))
	})
}

func TestReplayRespectsPauseWorkersAndCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newLetterStore(t, 20)
		s := newService(host.WithJournal(store.j))
		sub := attach(s.Host, "in", newQueues()).Subscription("orders")
		host.Handle(sub, func(context.Context, *rawMessage) error { time.Sleep(3 * time.Second); return nil }, host.Workers(2))
		sub.Pause()
		s.run(t)
		store.replayAll(dlq.ReplayOptions{})
		store.expect("running succeeded=0 failed=0 stored=20", store.after(5*time.Second))
		s.Crash("in")
		sub.Resume()
		store.expect("running succeeded=2 failed=0 stored=18", store.after(4*time.Second))
		store.check(store.CancelReplay(t.Context(), "1"))
		store.expect("cancelled succeeded=4 failed=0 stored=16", store.after(10*time.Second))
	})
}

func TestCollectedDeadLettersReplayWhereTheyFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, store := newQueues(), newLetterStore(t, 0)
		s := newService(host.WithJournal(store.j))
		in := attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), func(context.Context, *rawMessage) error { return errors.New("no stock") }, host.DeadLetterTo(in.To("dead")))
		host.CollectDeadLetters(in.Subscription("dead"), nil)
		q.put("dead", "from elsewhere")
		q.put("orders", "one")
		s.run(t)
		synctest.Wait()
		l := store.letters()[1]
		store.expect("orders orders [] no stock 1 1", l.Subscription, l.Message.Name, l.Message.Headers, l.Error, l.Attempts, len(l.History))
		store.replayAll(dlq.ReplayOptions{})
		store.expect("done succeeded=0 failed=1 stored=2", store.after(2*time.Second))
		store.expect("2 1", len(q.took("dead")), len(s.log.lines("replay stopped", "subscription=dead", "no handler")))
	})
}

func TestRetentionLogsWhatItDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newLetterStore(t, 3)
		s := serveOrders(t, newQueues(), acks, host.WithJournal(store.j), host.WithDeadLetterRetention(30*time.Second))
		store.expect("3", len(store.letters()))
		time.Sleep(61 * time.Second)
		store.expect("0 1", len(store.letters()), len(s.log.lines("level=WARN", "L-EXPIRED", "count=3")))
	})
}

func TestStoreDeadLettersNeedsAJournalWithAStore(t *testing.T) {
	s := newService(host.WithJournal(struct{ host.BatchJournal }{}))
	host.Handle(attach(s.Host, "in", newQueues()).Subscription("orders"), acks, host.StoreDeadLetters())
	if err := startError(t, s); !strings.Contains(err.Error(), "needs a journal with a dead-letter store") {
		t.Error(err)
	}
}
