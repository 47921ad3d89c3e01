// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"encoding/json"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Journal wraps the interfaces of a user's journal. The zero value stands for a host without a
// journal.
type Journal struct {
	parts Parts
	calls *calls
}

// NewJournal wraps the parts of j, so that their calls are recorded and their panics become errors.
func NewJournal(j journaltype.Journal) Journal {
	c, p := newCalls(), PartsOf(j)
	p.Batches = guardedBatches{j, c}
	p.Letters = guardedLetters{j, c}
	p.Local = guardedLocal{j, c}
	if p.Named != nil {
		p.Named = watchedSchedule{p.Named, c}
	}
	if p.Shared != nil {
		p.Shared = watchedShared{p.Shared, c}
	}
	return Journal{p, c}
}

// Exists reports whether the host has a journal.
func (j *Journal) Exists() bool { return j.parts.Batches != nil }

// KeepsNames reports whether the journal keeps scheduled messages by name.
func (j *Journal) KeepsNames() bool { return j.parts.Named != nil }

// IsShared reports whether replicas share the journal. Only then does it have an outbox and an inbox.
func (j *Journal) IsShared() bool { return j.parts.Shared != nil }

// SetPaused pauses or resumes a subscription on the other replicas, if there can be any.
func (j *Journal) SetPaused(ctx context.Context, at core.Destination, paused bool) error {
	if !j.IsShared() {
		return nil
	}
	return j.parts.Shared.SetPaused(ctx, at, paused)
}

// BeginInbox calls shared.Store.BeginInbox. The journal must be shared.
func (j *Journal) BeginInbox(ctx context.Context, marks [][]byte, lookUp []byte, opts shared.InboxOptions) (shared.InboxTx, error) {
	return j.parts.Shared.BeginInbox(ctx, marks, lookUp, opts)
}

// InboxLimit calls shared.Store.InboxLimit. The journal must be shared.
func (j *Journal) InboxLimit() int { return j.parts.Shared.InboxLimit() }

// SharesServer reports whether an endpoint's settings, which are a JSON object, have a connection
// string for the journal's database server.
func (j *Journal) SharesServer(settings []byte) bool {
	var values map[string]any
	if !j.IsShared() || json.Unmarshal(settings, &values) != nil {
		return false
	}
	for _, value := range values {
		if text, ok := value.(string); ok && stored.IsAddress(text) && j.parts.Shared.IsServer(text) {
			return true
		}
	}
	return false
}

// ClockLag implements shared.Clock. Only a shared journal has a clock of its own.
func (j *Journal) ClockLag() time.Duration {
	if !j.IsShared() {
		return 0
	}
	return j.parts.Shared.ClockLag()
}

// UseKeyLanes calls shared.Outbox.UseKeyLanes, if the journal has an outbox.
func (j *Journal) UseKeyLanes() {
	if j.IsShared() {
		j.parts.Shared.UseKeyLanes()
	}
}
