// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// journalRun starts a service with a journal. Its handler retries each message once,
// with a copy after delay.
func journalRun(t *testing.T, q *rig.Queues, d *rig.JournalDisk, delay time.Duration) *rig.Service {
	t.Helper()
	s := rig.NewService(t, host.WithJournal(d.Open()))
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		if m.Header("x-longshore-journal") != "" {
			t.Error("the handler sees the journal's header")
		}
		if m.Attempt() == 1 {
			return host.RetryAfter(delay, nil)
		}
		return nil
	}, viaCopies)
	s.Launch(t)
	synctest.Wait()
	return s
}

func TestJournalDeletesARetryOnceItsCopyIsConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, d := rig.NewQueues(), rig.NewJournal()
		q.Put("orders", "one")
		s := journalRun(t, q, d, 2*time.Second)
		if diff := cmp.Diff([]string{"one to orders@in"}, d.Rows()); diff != "" {
			t.Errorf("rows (-want +got):\n%s", diff)
		}
		time.Sleep(3 * time.Second)
		if rows := d.Rows(); len(rows) != 0 {
			t.Errorf("the journal still holds %v", rows)
		}
		if diff := cmp.Diff([]string{"ack one", "ack one"}, q.Verdicts("orders")); diff != "" {
			t.Errorf("verdicts (-want +got):\n%s", diff)
		}
		s.ShutDown(t)
	})
}

func TestJournalKeepsCopiesAcrossRestarts(t *testing.T) {
	for name, end := range map[string]func(s *rig.Service){
		"an abort":   func(s *rig.Service) { s.Abort() }, // leaves the journal as kill -9 would
		"a shutdown": func(s *rig.Service) { s.Stop() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, d := rig.NewQueues(), rig.NewJournal()
				q.Put("orders", "one", "two")
				first := journalRun(t, q, d, 10*time.Second)
				time.Sleep(2 * time.Second)
				end(first)
				first.Result(t)
				if diff := cmp.Diff([]string{"one to orders@in", "two to orders@in"}, d.Rows()); diff != "" {
					t.Errorf("rows after the first run (-want +got):\n%s", diff)
				}
				if got := len(q.Took("orders")); got != 2 {
					t.Errorf("%d messages, want no copy yet", got)
				}
				second := journalRun(t, q, d, 10*time.Second)
				time.Sleep(7 * time.Second) // brings the total to 9s of the 10s delay
				if got := len(q.Took("orders")); got != 2 {
					t.Errorf("%d messages, want no copy before it is due", got)
				}
				time.Sleep(2 * time.Second)
				if got := len(q.Took("orders")); got != 4 {
					t.Errorf("%d messages, want both copies when they are due", got)
				}
				if rows := d.Rows(); len(rows) != 0 {
					t.Errorf("the journal still holds %v", rows)
				}
				if left := q.Left("orders"); len(left) != 0 {
					t.Errorf("the queue still holds %v", left)
				}
				second.ShutDown(t)
			})
		})
	}
}

func TestJournalForgetsWhenTheCopyIsSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the copy exists only in this process until it is handled
		q, d := loopbackQueues(), rig.NewJournal()
		q.Put("orders", "one")
		s := rig.NewService(t, host.WithJournal(d.Open()))
		release := make(chan struct{})
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			if m.Header("x-longshore-journal") != "" {
				t.Error("the handler sees the journal's header")
			}
			if m.Attempt() == 1 {
				return host.RetryAfter(0, nil)
			}
			<-release
			return nil
		}, viaCopies)
		s.Launch(t)
		synctest.Wait()
		took := q.Took("orders")
		if len(took) != 2 || took[1].Headers.Value("x-longshore-journal") == "" {
			t.Fatalf("published %v, want a copy that names its row", took)
		}
		if diff := cmp.Diff([]string{"one to orders@in"}, d.Rows()); diff != "" {
			t.Errorf("the row must stay while the copy is in flight (-want +got):\n%s", diff)
		}
		close(release)
		synctest.Wait()
		if rows := d.Rows(); len(rows) != 0 {
			t.Errorf("the journal still holds %v", rows)
		}
		s.ShutDown(t)
	})
}

func TestJournalParksWhatCannotBePublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, d := rig.NewQueues(), rig.NewJournal()
		q.Published = rig.RefuseFor("dead")
		q.Put("orders", "one")
		s := rig.NewService(t, host.WithJournal(d.Open()), host.WithPublishLimit(10*time.Second))
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), rig.Retries, host.MaxAttempts(1), host.DeadLetterTo(in.To("dead")))
		s.Launch(t)
		time.Sleep(11 * time.Second) // past the publish limit, but before the parked copy is tried again
		if diff := cmp.Diff([]string{"one to dead@in"}, d.ParkedRows()); diff != "" {
			t.Errorf("parked (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff([]string{"ack one"}, q.Verdicts("orders")); diff != "" {
			t.Errorf("verdicts (-want +got):\n%s", diff)
		}
		if lines := s.Log.Lines("level=WARN", "code=L-COPY"); len(lines) != 1 {
			t.Errorf("got %v, want one line", lines)
		}
		s.ShutDown(t)
	})
}
