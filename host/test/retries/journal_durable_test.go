// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

func storedRows(t *testing.T, j host.Journal) (n int) {
	t.Helper()
	stats, err := j.Stats(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range stats {
		n += s.Waiting + s.Scheduled + s.Parked
	}
	return n
}

func loopbackQueues() *rig.Queues {
	q := rig.NewQueues()
	q.Source, q.Publishing.Retains = core.Capabilities{Address: "own"}, core.RetainProcess
	return q
}

func TestStoredRetriesAreNotBoundByTheWaitingLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 1500 // more retries than fit in the window, or in one claim from the journal
		q, j := rig.NewQueues(), rig.OpenSQLite(t)
		for i := range n {
			q.Put("orders", strconv.Itoa(i))
		}
		opts := []host.Option{host.WithJournal(j), host.WithWaitingLimits(10, 1<<20)}
		s := serveWithCopies(t, q, rig.RetryOnceAfter(time.Minute), opts...)
		if h := s.Health(); h.Waiting != n || h.Reason != "" || len(q.Left("orders")) != 0 {
			t.Errorf("%d unacked, health %+v", len(q.Left("orders")), h)
		}
		rig.StopAtOnce(t, s)
		serveWithCopies(t, q, rig.Acks, opts...)
		time.Sleep(58 * time.Second)
		if len(q.Took("orders")) != n {
			t.Error("copies were published before they were due")
		}
		time.Sleep(3 * time.Second)
		if len(q.Took("orders")) != 2*n || storedRows(t, j) != 0 {
			t.Errorf("%d copies and %d rows, want %d and 0", len(q.Took("orders"))-n, storedRows(t, j), n)
		}
	})
}

func TestFullWaitingLimitsAreReportedWithoutAJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "1", "2", "3", "4")
		q.Source = core.Capabilities{Address: "own"} // a source with acks would keep the messages unacked instead
		s := rig.NewServiceWithoutJournal(host.WithWaitingLimits(2, 1<<20))
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), rig.RetryOnceAfter(time.Minute), host.MaxAttempts(2), host.DeadLetterTo(in.To("dead")))
		s.Launch(t)
		synctest.Wait()
		if got := s.Health().Reason; !strings.Contains(got, "orders: too many retries") {
			t.Errorf("reason = %q", got)
		}
		if got := s.Log.Lines("level=WARN", "code=L-FULL", "journal"); len(got) != 1 {
			t.Errorf("got %q, want one warning", got)
		}
		time.Sleep(3 * time.Minute)
		if s.Health().Reason != "" {
			t.Errorf("reason = %q with room again", s.Health().Reason)
		}
	})
}

func TestFailingJournalMakesTheHostUnready(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := rig.NewQueues(), rig.NewBreakableJournal(t)
		j.Broken.Store(true)
		q.Put("orders", "one")
		s := serveWithCopies(t, q, rig.RetryOnceAfter(time.Hour), host.WithJournal(j))
		if h := s.Health(); h.Ready || !strings.Contains(h.Reason, rig.ErrBroken.Error()) || len(q.Verdicts("orders")) > 0 {
			t.Errorf("verdicts %v, health %+v", q.Verdicts("orders"), h)
		}
		if got := s.Log.Lines("level=ERROR", "code=L-JOURNAL"); len(got) != 1 {
			t.Errorf("got %q, want one error", got)
		}
		j.Broken.Store(false)
		time.Sleep(time.Second) // the failed write is tried again
		synctest.Wait()
		if !s.Health().Ready {
			t.Error("not ready after a successful write")
		}
	})
}

func TestForeignJournalHeaderDeletesNoRow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, d := loopbackQueues(), rig.NewJournal()
		q.Put("orders", "one")
		s, finish := rig.NewService(t, host.WithJournal(d.Open())), make(chan struct{})
		defer close(finish)
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("other"), rig.Acks)
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			if m.Attempt() > 1 {
				<-finish
			} else if string(m.Value) == "one" {
				return host.RetryAfter(0, nil)
			}
			return nil
		}, viaCopies, host.Workers(2))
		s.Launch(t)
		synctest.Wait()
		// Forge the header twice: with the row's ID on the right queue, and with the real token on the wrong queue.
		for name, value := range map[string]string{"orders": d.Contents().Copies[0].ID, "other": q.Took("orders")[1].Headers.Value(core.JournalHeader)} {
			q.Take(core.Message{Name: name, Payload: []byte("foreign"), Headers: core.Headers{{Name: core.JournalHeader, Value: []byte(value)}}}, nil)
		}
		synctest.Wait()
		subs := s.Health().Endpoints[0].Subscriptions
		if acked := subs[0].Counters.Acked + subs[1].Counters.Acked; acked != 2 || len(d.Rows()) != 1 {
			t.Errorf("%d foreign messages acked, rows %v; want 2 and the retry's row", acked, d.Rows())
		}
	})
}

func TestRestoredRetryKeepsItsDedupIDAndPublishLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := rig.NewQueues(), rig.OpenSQLite(t)
		var ids sync.Map
		q.Publishing.Dedups = true
		q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
			ids.Store(strings.Clone(m.DedupID), true)
			return rig.RefuseFor("orders")(m)
		}
		q.Put("orders", "one")
		rig.StopAtOnce(t, serveWithCopies(t, q, rig.RetryOnceAfter(time.Second), host.WithJournal(j)))
		s := serveWithCopies(t, q, rig.Acks, host.WithJournal(j), host.WithPublishLimit(3*time.Second))
		time.Sleep(5 * time.Second)
		if s.Health().Parked != 1 {
			t.Errorf("not parked at the publish limit: %+v", s.Health())
		}
		if _, empty := ids.Load(""); empty {
			t.Error("the copy was published without a dedup id")
		}
	})
}

func TestFailedPublishesAreKeptAndTriedAgain(t *testing.T) {
	refused := pluginapi.Receipt{Status: pluginapi.ReceiptRefused, Fault: &core.Fault{Code: core.FaultDenied, Message: "denied"}}
	for name, c := range map[string]struct {
		result  error
		receipt pluginapi.Receipt
	}{
		"delayed retry":                {host.RetryAfter(time.Second, nil), refused},
		"immediate retry":              {host.RetryAfter(0, nil), refused},
		"dead letter":                  {host.DeadLetter(nil), refused},
		"dead letter without a reader": {host.DeadLetter(nil), pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed, Unrouted: true}},
		"retry without a reader":       {host.RetryAfter(time.Second, nil), pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed, Unrouted: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, j, heals := rig.NewQueues(), rig.OpenSQLite(t), time.Now().Add(20*time.Second)
				q.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
					if time.Now().Before(heals) {
						return &c.receipt
					}
					return nil
				}
				q.Put("orders", "one")
				s := rig.NewService(t, host.WithJournal(j))
				in := rig.Attach(s.Host, "in", q)
				host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
					if m.Attempt() == 1 {
						return c.result
					}
					return nil
				}, viaCopies, host.DeadLetterTo(in.To("dead")))
				s.Launch(t)
				time.Sleep(10 * time.Second)
				if s.Health().Parked != 1 || len(q.Left("orders")) != 0 {
					t.Errorf("want the original acked and the copy parked: %+v", s.Health())
				}
				time.Sleep(time.Minute)
				if copies := len(q.Took("orders")) + len(q.Took("dead")) - 1; copies != 1 || storedRows(t, j) != 0 {
					t.Errorf("%d copies and %d rows, want 1 and 0", copies, storedRows(t, j))
				}
			})
		})
	}
}

func TestRedeliveryAfterALostAckStartsNoSecondChain(t *testing.T) {
	for name, after := range map[string]time.Duration{"retry still waits": time.Second, "retry already published": 15 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, j, handler := rig.NewQueues(), rig.OpenSQLite(t), rig.RetryOnceAfter(10*time.Second)
				q.Put("orders", "one")
				rig.StopAtOnce(t, serveWithCopies(t, q, handler, host.WithJournal(j)))
				serveWithCopies(t, q, handler, host.WithJournal(j))
				time.Sleep(after)
				q.Put("orders", "one") // simulates a redelivery, because this transport identifies messages by payload
				time.Sleep(30 * time.Second)
				if copies := len(q.Took("orders")) - 2; copies != 1 || len(q.Left("orders")) != 0 {
					t.Errorf("%d copies with %v unacked, want 1 and none", copies, q.Left("orders"))
				}
			})
		})
	}
}

func TestLoopbackRowStaysUntilItsCopyIsSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := loopbackQueues(), rig.OpenSQLite(t)
		var swallowed atomic.Bool
		q.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
			if swallowed.Swap(true) {
				return nil
			}
			return &pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed} // confirms the first copy, but never delivers it
		}
		q.Put("orders", "one")
		var copies atomic.Int32
		s := serveWithCopies(t, q, func(_ context.Context, m *rig.RawMessage) error {
			if m.Attempt() == 1 {
				return host.RetryAfter(time.Second, nil)
			}
			if copies.Add(1) == 1 {
				return host.Leave()
			}
			return nil
		}, host.WithJournal(j))
		time.Sleep(3 * time.Minute)
		if copies.Load() != 0 || storedRows(t, j) != 1 {
			t.Errorf("after the lease: %d copies and %d rows, want 0 and 1", copies.Load(), storedRows(t, j))
		}
		crashLoopback(s, q)
		time.Sleep(30 * time.Second)
		if copies.Load() != 2 || storedRows(t, j) != 0 {
			t.Errorf("after the crash: %d copies and %d rows, want 2 and 0", copies.Load(), storedRows(t, j))
		}
	})
}

func TestFiniteRunWaitsForStoredRetriesButNotForOrphans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := rig.NewQueues(), rig.OpenSQLite(t)
		orphan := host.JournalEntry{Copy: host.Copy{To: rig.Dest("removed", "orders"), Subscription: "orders"}, Due: time.Now()}
		if _, err := j.Write(t.Context(), host.JournalBatch{Add: []host.JournalEntry{orphan}}); err != nil {
			t.Fatal(err)
		}
		q.Put("orders", "one")
		q.Replay("orders")
		s := serveWithCopies(t, q, rig.RetryOnceAfter(5*time.Second), host.WithJournal(j))
		if got := s.Log.Lines("level=WARN", "code=L-JOURNAL", "endpoint=removed", "count=1"); len(got) != 1 || s.Health().Orphaned != 1 {
			t.Errorf("log %q, health %+v", got, s.Health())
		}
		if err := s.Result(t); err != nil || len(q.Verdicts("orders")) != 2 || storedRows(t, j) != 1 {
			t.Errorf("Run = %v with verdicts %v and %d rows, want both attempts and the orphan", err, q.Verdicts("orders"), storedRows(t, j))
		}
	})
}

// failingJournal refuses writes until a given time.
type failingJournal struct {
	host.Journal
	until time.Time
	added atomic.Int64
}

func (j *failingJournal) Write(ctx context.Context, b host.JournalBatch) ([]string, error) {
	if time.Now().Before(j.until) {
		return nil, rig.ErrBroken
	}
	j.added.Add(int64(len(b.Add)))
	return j.Journal.Write(ctx, b)
}

func TestRedeliveriesDoNotPileUpBehindAFailingJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := rig.NewQueues(), &failingJournal{Journal: rig.OpenSQLite(t), until: time.Now().Add(30 * time.Second)}
		q.Put("orders", "one")
		s := serveWithCopies(t, q, rig.RetryOnceAfter(time.Hour), host.WithJournal(j))
		for range 2 {
			s.Crash("in")
			time.Sleep(10 * time.Second)
		}
		time.Sleep(15 * time.Second)
		if j.added.Load() != 1 || len(q.Left("orders")) != 0 {
			t.Errorf("%d entries written with %v unacked, want 1 and none", j.added.Load(), q.Left("orders"))
		}
	})
}

func TestParkedRowsDoNotKeepAFiniteRunAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := rig.NewQueues(), rig.OpenSQLite(t)
		q.Published = rig.RefuseFor("dead")
		var batch host.JournalBatch
		for i := range 100 { // stagger the messages, so that some row is always being retried
			batch.Add = append(batch.Add, host.JournalEntry{Copy: host.Copy{To: rig.Dest("in", "dead"), Purpose: pluginapi.PurposeDeadLetter}, Failures: 1, Due: time.Now().Add(time.Duration(i) * time.Second)})
		}
		if _, err := j.Write(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
		q.Replay("orders")
		began, s := time.Now(), rig.ServeOrders(t, q, rig.Acks, host.WithJournal(j), host.WithPublishLimit(5*time.Second))
		if err := s.Result(t); err != nil || s.StopTook(began) > 6*time.Second || storedRows(t, j) != 100 {
			t.Errorf("Run = %v after %v with %d rows", err, s.StopTook(began), storedRows(t, j))
		}
	})
}

func TestPluginRestartDoesNotResendLoopbackCopiesThatTheHostHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := loopbackQueues(), rig.OpenSQLite(t)
		q.Put("orders", "one", "two")
		s := serveWithCopies(t, q, func(_ context.Context, m *rig.RawMessage) error {
			if m.Attempt() == 1 {
				return host.RetryAfter(time.Second, nil)
			}
			time.Sleep(20 * time.Second) // meanwhile, the second message's copy waits in the host's queue
			return nil
		}, host.WithJournal(j))
		time.Sleep(2 * time.Second)
		crashLoopback(s, q)
		time.Sleep(time.Minute)
		if len(q.Took("orders")) != 4 || storedRows(t, j) != 0 {
			t.Errorf("%d copies and %d rows, want 2 and 0", len(q.Took("orders"))-2, storedRows(t, j))
		}
	})
}

// crashLoopback kills the plugin of a transport that redelivers nothing.
func crashLoopback(s *rig.Service, q *rig.Queues) {
	q.Mu.Lock()
	clear(q.Queue("orders").Subs[0].Mine)
	q.Mu.Unlock()
	s.Crash("in")
}

func TestInconclusiveForwardIsRetriedWithAJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, far := loopbackQueues(), rig.NewQueues()
		var dropped atomic.Bool
		far.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
			if dropped.Swap(true) {
				return nil
			}
			return &pluginapi.Receipt{Status: pluginapi.ReceiptUnknown}
		}
		q.Put("orders", "one")
		s := rig.NewService(t)
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks, host.Forward(rig.Attach(s.Host, "out", far).To("done")))
		s.Launch(t)
		time.Sleep(2 * time.Second)
		if len(far.Took("done")) != 1 {
			t.Errorf("forwarded %v, want the message once", far.Took("done"))
		}
	})
}

func TestShutdownWithAFailingJournalAcksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, j := rig.NewQueues(), &failingJournal{Journal: rig.OpenSQLite(t), until: time.Now().Add(time.Hour)}
		q.Source = core.Capabilities{Ack: core.AckCumulative, Unsettled: core.UnsettledOnResume, Address: "own"}
		q.Published = rig.RefuseFor("orders")
		q.Put("orders", "one")
		s := serveWithCopies(t, q, rig.RetryOnceAfter(0), host.WithJournal(j), host.WithPublishLimit(time.Second))
		time.Sleep(5 * time.Second)
		s.Stop()
		if err := s.Result(t); err != nil || slices.Contains(q.Verdicts("orders"), "ack one") {
			t.Errorf("Run = %v with verdicts %v", err, q.Verdicts("orders"))
		}
	})
}
