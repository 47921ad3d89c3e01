// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

// memoryJournal is the default journal of StartService.
type memoryJournal struct {
	db      *memjournal.Database
	replica *memjournal.Journal
	used    atomic.Bool // true once the host has called this journal; an option can give the host another
}

func newMemoryJournal(tb testing.TB) *memoryJournal {
	j := &memoryJournal{db: memjournal.New()}
	j.db.OnSQL(sync.OnceFunc(func() { tb.Errorf("hosttest: %v", shared.ErrNoSQL) }))
	tb.Cleanup(j.closeReplica)
	return j
}

// openReplica returns the journal for a new host. The previous host must have stopped.
func (j *memoryJournal) openReplica(name string) *memjournal.Journal {
	j.closeReplica()
	j.replica = j.db.Open(name, func(_ context.Context, _ memjournal.Call, transact func()) error {
		j.used.Store(true)
		transact()
		return nil
	})
	return j.replica
}

func (j *memoryJournal) closeReplica() {
	if j.replica != nil {
		_ = j.replica.Close(context.Background()) // cannot fail, because openReplica injects no faults
	}
}

// DeadLetters returns the stored dead letters, oldest first. Call [Service.Wait] before it. It needs
// the in-memory journal of [StartService].
func (s *Service) DeadLetters() []dlq.Letter {
	s.tb.Helper()
	s.requireJournal("DeadLetters")
	return s.journal.Contents().DeadLetters
}

// Transact calls f with a transaction for PublishTx, and returns its error. The messages are
// committed to the outbox if f returns nil, and discarded otherwise. It needs the in-memory journal
// of [StartService].
func (s *Service) Transact(f func(host.Tx) error) error {
	s.tb.Helper()
	s.requireJournal("Transact")
	return s.journal.Transact(f)
}

func (s *Service) requireJournal(method string) {
	s.tb.Helper()
	if s.journal == nil {
		s.tb.Fatalf("hosttest: %s needs the in-memory journal; call StartService without host.WithJournal, or use your own journal's methods", method)
	}
}
