// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"

	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/localretry"
)

// localStore returns the journal if it can keep local retries, or nil.
func (r *run) localStore() localretry.Store {
	store, ok := r.opts.journal.(interface {
		deadLetterJournal
		localretry.Store
	})
	if !ok {
		return nil
	}
	return guardedLocalStore{store}
}

// retryStatus adds up the waiting copies and local retries.
func (r *run) retryStatus() copies.Status {
	status, local := r.retries.Status(), r.localRetries.Status()
	status.Waiting += local.Waiting
	status.Orphaned += local.Orphaned
	status.NextDue = clock.Earliest(status.NextDue, local.NextDue)
	status.Err = cmp.Or(r.relay.Err(), status.Err, local.Err)
	for _, s := range r.subs {
		status.Waiting += s.consumer.Retrying()
	}
	return status
}

// guardedLocalStore turns a store's panics into errors.
type guardedLocalStore struct{ store localretry.Store }

func (g guardedLocalStore) WriteLocal(ctx context.Context, b localretry.Batch) error {
	_, err := callJournal(func() (any, error) { return nil, g.store.WriteLocal(ctx, b) })
	return err
}

func (g guardedLocalStore) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	return callJournal(func() ([]localretry.Entry, error) { return g.store.ClaimLocal(ctx, c) })
}

func (g guardedLocalStore) LocalStats(ctx context.Context) ([]localretry.Stats, error) {
	return callJournal(func() ([]localretry.Stats, error) { return g.store.LocalStats(ctx) })
}

func (g guardedLocalStore) HeldKeys(ctx context.Context, endpoint, subscription string, each func(string, int)) error {
	_, err := callJournal(func() (any, error) { return nil, g.store.HeldKeys(ctx, endpoint, subscription, each) })
	return err
}

func (g guardedLocalStore) CrashMarks(ctx context.Context) (map[string]int, error) {
	return callJournal(func() (map[string]int, error) { return g.store.CrashMarks(ctx) })
}

func (g guardedLocalStore) SetCrashMark(ctx context.Context, key string, count int) error {
	_, err := callJournal(func() (any, error) { return nil, g.store.SetCrashMark(ctx, key, count) })
	return err
}
