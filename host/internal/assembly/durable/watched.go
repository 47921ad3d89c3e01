// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// watchedShared records the progress of those calls to a shared journal that can delay messages.
type watchedShared struct {
	shared.Store
	calls *calls
}

func (w watchedShared) BlockedAmong(ctx context.Context, at core.Destination, keys []string) ([]string, error) {
	return query(w.calls.lookUpKeys, func() ([]string, error) { return w.Store.BlockedAmong(ctx, at, keys) })
}

func (w watchedShared) CrashCount(ctx context.Context, key string, within time.Duration) (int, bool, error) {
	w.calls.readMarks.begin()
	count, certain, err := w.Store.CrashCount(ctx, key, within)
	w.calls.readMarks.end(err)
	return count, certain, err
}

func (w watchedShared) TakeTokens(ctx context.Context, b shared.Bucket, n int) (float64, bool, error) {
	w.calls.takeTokens.begin()
	balance, taken, err := w.Store.TakeTokens(ctx, b, n)
	w.calls.takeTokens.end(err)
	return balance, taken, err
}

func (w watchedShared) ReadOutbox(ctx context.Context, endpoint string, busy []int64, n int) ([][]stored.Outgoing, bool, error) {
	w.calls.readOutbox.begin()
	lanes, more, err := w.Store.ReadOutbox(ctx, endpoint, busy, n)
	w.calls.readOutbox.end(err)
	return lanes, more, err
}

func (w watchedShared) ReadOutboxLanes(ctx context.Context, endpoint string, lanes []int64) ([][]stored.Outgoing, error) {
	return query(w.calls.readOutbox, func() ([][]stored.Outgoing, error) { return w.Store.ReadOutboxLanes(ctx, endpoint, lanes) })
}

func (w watchedShared) SettleOutbox(ctx context.Context, done []stored.Outgoing) error {
	err := w.calls.settleOutbox.do(func() error { return w.Store.SettleOutbox(ctx, done) })
	if err == nil {
		w.calls.addRelayed(done)
	}
	return err
}

func (w watchedShared) BeginInbox(ctx context.Context, marks [][]byte, lookUp []byte, opts shared.InboxOptions) (shared.InboxTx, error) {
	w.calls.beginInbox.begin()
	tx, err := w.Store.BeginInbox(ctx, marks, lookUp, opts)
	w.calls.beginInbox.end(outageOnly(err))
	if tx == nil {
		return nil, err
	}
	return watchedTx{tx, w.calls.commitInbox}, err
}

type watchedTx struct {
	shared.InboxTx
	commit *call
}

func (w watchedTx) Commit(ctx context.Context, messages []stored.Outgoing) error {
	w.commit.begin()
	err := w.InboxTx.Commit(ctx, messages)
	w.commit.end(outageOnly(err))
	return err
}

// outageOnly returns err, or nil if the message or its handler caused the error.
func outageOnly(err error) error {
	if errors.Is(err, shared.ErrUnavailable) || errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// watchedSchedule records the calls to a store of named messages.
type watchedSchedule struct {
	schedule.Store
	calls *calls
}

func (w watchedSchedule) Write(ctx context.Context, changes []schedule.Change) ([]bool, error) {
	return query(w.calls.writeNamed, func() ([]bool, error) { return w.Store.Write(ctx, changes) })
}

func (w watchedSchedule) NextDue(ctx context.Context, endpoints []string) (map[string]time.Time, error) {
	return query(w.calls.readNamed, func() (map[string]time.Time, error) { return w.Store.NextDue(ctx, endpoints) })
}

func (w watchedSchedule) Claim(ctx context.Context, c journaltype.JournalClaim) ([]journaltype.JournalEntry, error) {
	return query(w.calls.claimNamed, func() ([]journaltype.JournalEntry, error) { return w.Store.Claim(ctx, c) })
}
