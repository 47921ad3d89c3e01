// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// LetterStore is a SQLite journal with an Admin for inspecting its dead letters.
type LetterStore struct {
	*journal.Admin
	T *testing.T
	J *journal.Journal
}

func (s *LetterStore) Check(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

func (s *LetterStore) Expect(want string, got ...any) {
	s.T.Helper()
	if fmt.Sprintln(got...) != want+"\n" {
		s.T.Fatalf("\ngot  %swant %s", fmt.Sprintln(got...), want)
	}
}

func (s *LetterStore) Letters() []journal.DeadLetter {
	letters, err := s.DeadLetters(s.T.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 1000})
	s.Check(err)
	return letters
}

func (s *LetterStore) ReplayAll(o dlq.ReplayOptions) {
	_, err := s.RequestReplay(s.T.Context(), journal.DeadLetterFilter{}, o)
	s.Check(err)
}

// After lets fake time pass and describes the latest replay.
func (s *LetterStore) After(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	r, err := s.Replays(s.T.Context(), 1)
	s.Check(err)
	return fmt.Sprintf("%s succeeded=%d failed=%d stored=%d", r[0].State, r[0].Succeeded, r[0].Failed, len(s.Letters()))
}

func (s *LetterStore) Serve(q *Queues, h host.Handler[[]byte], rules ...host.Rule) *Service {
	return ServeOrders(s.T, q, h, host.WithJournal(s.J), host.WithDefaults(append(rules, host.StoreDeadLetters())...))
}

type RawMessage = host.Message[[]byte]

// BreakableJournal fails its writes while Broken is set.
type BreakableJournal struct {
	host.Journal
	Broken atomic.Bool
}

func (j *BreakableJournal) Write(ctx context.Context, b host.JournalBatch) ([]string, error) {
	if j.Broken.Load() {
		return nil, ErrBroken
	}
	return j.Journal.Write(ctx, b)
}

// UngroupedJournal is a journal that ignores Entry.Awaits, as a third party's may.
type UngroupedJournal struct{ *journal.Journal }

func (j UngroupedJournal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	for _, entries := range [][]localretry.Entry{b.Add, b.Reschedule} {
		for i := range entries {
			entries[i].Awaits = core.Destination{}
		}
	}
	return j.Journal.WriteLocal(ctx, b)
}

// FullDiskJournal fails its writes of local retries while Full is on.
type FullDiskJournal struct {
	*journal.Journal
	Full *Blocker
}

func (j FullDiskJournal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	if j.Full.Load() {
		return ErrBroken
	}
	return j.Journal.WriteLocal(ctx, b)
}

// NewLetterStore returns a journal with n dead letters from the subscription "orders".
func NewLetterStore(t *testing.T, n int) *LetterStore {
	s, path := &LetterStore{T: t}, newJournalFile(t)
	var err error
	s.J, err = journal.Open(path)
	s.Check(err)
	s.Admin, err = journal.OpenAdmin(path)
	s.Check(err)
	t.Cleanup(func() { s.Check(errors.Join(s.Close(), s.J.Close())) })
	_, err = s.J.Write(t.Context(), host.JournalBatch{DeadLetters: slices.Repeat([]dlq.Letter{{Endpoint: "in", Subscription: "orders", Time: time.Now()}}, n)})
	s.Check(err)
	return s
}

// emptyJournal returns the bytes of a new journal. Copying them is much faster than running the migrations.
var emptyJournal = sync.OnceValues(func() ([]byte, error) {
	dir, err := os.MkdirTemp("", "journal")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "empty.db")
	j, err := journal.Open(path)
	if err != nil {
		return nil, err
	}
	if err := j.Close(); err != nil {
		return nil, err
	}
	return os.ReadFile(path)
})

// newJournalFile returns the path of an empty SQLite journal.
func newJournalFile(t *testing.T) string {
	t.Helper()
	data, err := emptyJournal()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "journal.db")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// OpenSQLite opens a journal that closes after the test's hosts have stopped.
func OpenSQLite(t *testing.T) *journal.Journal {
	t.Helper()
	j, err := journal.Open(newJournalFile(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Close() })
	return j
}

func RetryOnceAfter(delay time.Duration) host.Handler[[]byte] {
	return func(_ context.Context, m *RawMessage) error {
		if m.Attempt() == 1 {
			return host.RetryAfter(delay, nil)
		}
		return nil
	}
}

// ServeOrders starts a host with the subscription "orders".
func ServeOrders(t *testing.T, q *Queues, h host.Handler[[]byte], opts ...host.Option) *Service {
	t.Helper()
	s := NewService(t, opts...)
	host.Handle(Attach(s.Host, "in", q).Subscription("orders"), h)
	s.Launch(t)
	synctest.Wait()
	return s
}

// StopAtOnce checks that shutdown neither waits nor fails.
func StopAtOnce(t *testing.T, s *Service) {
	t.Helper()
	began := time.Now()
	s.Stop()
	if err := s.Result(t); err != nil || s.StopTook(began) > time.Second {
		t.Errorf("shutdown returned %v after %v", err, s.StopTook(began))
	}
}

func NewBreakableJournal(t *testing.T) *BreakableJournal {
	t.Helper()
	return &BreakableJournal{Journal: OpenSQLite(t)}
}

// ServeDelaying starts a host whose handler republishes each message from "orders" to "later",
// with the options in send.
func ServeDelaying(t *testing.T, q *Queues, send []host.SendOption, opts ...host.Option) (*Service, *host.Publisher[[]byte]) {
	t.Helper()
	s := NewService(t, opts...)
	in := Attach(s.Host, "in", q)
	p := host.To[[]byte](s.Host, in.To("later"))
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		return p.PublishWith(m, m.Value, send...)
	}, host.Publishes(p))
	s.Serve(t)
	return s, p
}
