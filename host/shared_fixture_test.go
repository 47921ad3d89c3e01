// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// sharedJournal makes a SQLite journal look like one that replicas share, so that a test can use
// it in a synctest bubble. Its host is the only replica. Its outbox is a single lane in memory.
type sharedJournal struct {
	*journal.Journal
	writesFail, lookupsFail atomic.Bool

	mu        sync.Mutex
	endpoints []string
	lastID    int64
	outgoing  []shared.Outgoing
	parked    []string // payloads
}

func (j *sharedJournal) Shared() shared.Store { return j }

func (j *sharedJournal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	if j.writesFail.Load() {
		return errBroken
	}
	return j.Journal.WriteLocal(ctx, b)
}

func (j *sharedJournal) BlockedAmong(ctx context.Context, at core.Destination, keys []string) ([]string, error) {
	if j.lookupsFail.Load() {
		return nil, errBroken
	}
	var held []string
	err := j.HeldKeys(ctx, at.Endpoint, at.Name, func(key string, _ int) {
		if slices.Contains(keys, key) {
			held = append(held, key)
		}
	})
	return held, err
}

func (j *sharedJournal) Join(_ context.Context, m shared.Member) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.endpoints = m.Endpoints
	return nil
}

func (j *sharedJournal) Leave(context.Context) {}

func (j *sharedJournal) View() *shared.View {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := time.Now()
	return &shared.View{At: now, Lease: shared.Lease{Owner: 1, Until: now.Add(time.Hour)}, Relays: j.endpoints}
}

func (j *sharedJournal) SetPaused(context.Context, core.Destination, bool) error {
	return errors.ErrUnsupported
}

func (j *sharedJournal) BeginInbox(context.Context, []byte, time.Duration) (shared.InboxTx, error) {
	return nil, errors.ErrUnsupported
}

func (j *sharedJournal) ReadOutbox(_ context.Context, endpoint string, busy []int64, _ int) ([][]shared.Outgoing, bool, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(busy) > 0 || len(j.outgoing) == 0 || j.outgoing[0].Endpoint != endpoint {
		return nil, false, nil
	}
	return [][]shared.Outgoing{slices.Clone(j.outgoing)}, false, nil
}

func (j *sharedJournal) SettleOutbox(_ context.Context, done []shared.Outgoing) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, d := range done {
		j.outgoing = slices.DeleteFunc(j.outgoing, func(o shared.Outgoing) bool { return o.ID == d.ID })
		if !d.Due.IsZero() {
			j.parked = append(j.parked, string(d.Out.Message.Payload))
		}
	}
	return nil
}

// commitToOutbox adds messages to the outbox, as an application's transaction does.
func (j *sharedJournal) commitToOutbox(to core.Destination, payloads ...string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, p := range payloads {
		j.lastID++
		out := frame.Outgoing{Message: core.Message{Name: to.Name, Payload: []byte(p)}}
		j.outgoing = append(j.outgoing, shared.Outgoing{ID: j.lastID, Endpoint: to.Endpoint, Out: out})
	}
}

func (j *sharedJournal) outboxState() (waiting int, parked []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.outgoing), slices.Clone(j.parked)
}
