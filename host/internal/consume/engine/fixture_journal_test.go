// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/journaltype"
)

var errDisk = errors.New("the disk fails")

// journal is the in-memory journal of one host.
type journal struct {
	journaltype.Journal
	db *memjournal.Database
}

// newJournal returns an empty journal. link may be nil.
func newJournal(link memjournal.Link) *journal {
	db := memjournal.New()
	return &journal{Journal: db.Open("host", link).Alone(), db: db}
}

// failWrites is a memjournal.Link that fails every write of copies.
func failWrites(_ context.Context, call memjournal.Call, transact func()) error {
	if call == memjournal.CallWrite {
		return errDisk
	}
	transact()
	return nil
}

// counts returns the number of waiting and of parked copies.
func (j *journal) counts() (waiting, parked int) {
	for _, e := range j.db.Contents().Copies {
		if e.Failures > 0 {
			parked++
		} else {
			waiting++
		}
	}
	return waiting, parked
}

// seed adds a copy, as if an earlier run had stored it.
func (j *journal) seed(t *testing.T, payload string, delay time.Duration) {
	t.Helper()
	m := message(payload, core.CountHeader, "2").Message
	c := journaltype.Copy{To: core.Destination{Endpoint: "in", Name: m.Name}, Message: m, Endpoint: "in", Subscription: "former"}
	entries := []journaltype.JournalEntry{{Copy: c, Due: time.Now().Add(delay)}}
	if _, err := j.Write(t.Context(), journaltype.JournalBatch{Add: entries}); err != nil {
		t.Fatal(err)
	}
}

// addJournal creates the components that use the journal, as package durable does.
func (b *fixture) addJournal(s *setup, log *slog.Logger) {
	s.waiting.Store = copies.NewStore(copies.StoreOptions{
		Journal: s.journal, Logger: log, PublishTimeout: s.o.PublishTimeout,
		Configured: func(endpoint string) bool { return s.o.PublishWindows(endpoint) != nil },
	})
	b.feeder = local.NewFeeder(s.journal, nil, log)
	b.guard = crash.NewGuard(s.journal, nil, log)
	at := core.Destination{Endpoint: s.o.Endpoint, Name: s.o.Subscription}
	s.o.Local = b.feeder.Queue(at, s.o.KeepOrder, s.o.LetterReservesKey, nil)
	s.o.Crashes = b.guard.Watch(at)
}

// loadJournal starts the components that addJournal has created.
func (b *fixture) loadJournal() {
	ctx := b.t.Context()
	if err := errors.Join(b.feeder.Load(ctx), b.guard.Load(ctx), b.waiting.Store().Load(ctx, b.waiting)); err != nil {
		b.t.Fatal(err)
	}
	b.feeder.Start()
}
