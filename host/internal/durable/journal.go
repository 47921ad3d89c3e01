// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/internal/diagnosis"
	"github.com/longshore-go/longshore/host/internal/schedule"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/host/localretry"
)

// Journal is a user's journal, resolved into what it can do. A nil field is an ability that the
// journal lacks, so the zero value stands for a host without a journal.
type Journal struct {
	plain    copies.Journal
	batches  copies.BatchJournal
	letters  dlq.Store
	counter  dlq.Counter
	local    localretry.Store
	shared   shared.Store
	schedule schedule.Store
	board    diagnosis.Board
	calls    *calls
}

// Resolve finds the abilities of j, a host.Journal. The interfaces for copies use types of package
// host, so the caller adapts them. batches is nil unless j is a host.BatchJournal.
func Resolve(j any, plain copies.Journal, batches copies.BatchJournal) Journal {
	resolved := Journal{plain: plain, calls: newCalls()}
	if batches != nil {
		resolved.batches = watchedBatches{batches, resolved.calls}
	}
	resolved.counter, _ = j.(dlq.Counter)
	resolved.board, _ = j.(diagnosis.Board)
	if replicated, ok := j.(shared.Journal); ok {
		resolved.shared = watchedShared{replicated.Shared(), resolved.calls}
	}
	if named, ok := j.(schedule.Journal); ok && batches != nil {
		resolved.schedule = watchedSchedule{named.Schedule(), resolved.calls}
	}
	// Dead letters are written in batches, and a local retry can end as a dead letter.
	if letters, ok := j.(dlq.Store); ok && batches != nil {
		resolved.letters = guardedLetters{letters, resolved.calls}
		if local, ok := j.(localretry.Store); ok {
			resolved.local = guardedLocal{local, resolved.calls}
		}
	}
	return resolved
}

// Exists reports whether the host has a journal.
func (j *Journal) Exists() bool { return j.plain != nil }

// Offloads reports whether waiting copies stay on disk instead of in memory.
func (j *Journal) Offloads() bool { return j.batches != nil }

// StoresDeadLetters reports whether the journal has a dead-letter store.
func (j *Journal) StoresDeadLetters() bool { return j.letters != nil }

// StoresLocalRetries reports whether local retries can wait in the journal.
func (j *Journal) StoresLocalRetries() bool { return j.local != nil }

// KeepsNames reports whether the journal keeps scheduled messages by name.
func (j *Journal) KeepsNames() bool { return j.schedule != nil }

// IsShared reports whether replicas share the journal. Only then does it have an outbox and an inbox.
func (j *Journal) IsShared() bool { return j.shared != nil }

// SetPaused pauses or resumes a subscription on the other replicas, if there can be any.
func (j *Journal) SetPaused(ctx context.Context, at core.Destination, paused bool) error {
	if !j.IsShared() {
		return nil
	}
	return j.shared.SetPaused(ctx, at, paused)
}

// BeginInbox calls shared.Store.BeginInbox. The journal must be shared.
func (j *Journal) BeginInbox(ctx context.Context, marks [][]byte, lookUp []byte, opts shared.InboxOptions) (shared.InboxTx, error) {
	return j.shared.BeginInbox(ctx, marks, lookUp, opts)
}

// InboxLimit calls shared.Store.InboxLimit. The journal must be shared.
func (j *Journal) InboxLimit() int { return j.shared.InboxLimit() }

// ClockLag implements shared.Clock. Only a shared journal has a clock of its own.
func (j *Journal) ClockLag() time.Duration {
	if !j.IsShared() {
		return 0
	}
	return j.shared.ClockLag()
}

// UseKeyLanes calls shared.Outbox.UseKeyLanes, if the journal has an outbox.
func (j *Journal) UseKeyLanes() {
	if j.IsShared() {
		j.shared.UseKeyLanes()
	}
}
