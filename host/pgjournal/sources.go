// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Sources lets package host record its endpoints and subscriptions. Like [Journal.Shared], it is not
// for applications.
func (j *Journal) Sources() stored.Sources { return sourceStore{j.db} }

// Sources implements operator.Builtin.
func (a admin) Sources() stored.Sources { return sourceStore{a.d} }

type sourceStore struct{ d *database }

// transact runs statements, or returns stored.ErrNoSources. A migration can add the table at any time.
func (s sourceStore) transact(ctx context.Context, queue func(*pgx.Batch)) error {
	var exists bool
	if err := s.d.pool.QueryRow(ctx, "SELECT to_regclass('longshore.sources') IS NOT NULL").Scan(&exists); err != nil {
		return s.d.wrapError(err)
	}
	if !exists {
		return stored.ErrNoSources
	}
	return s.d.wrapError(s.d.transact(ctx, 0, queue))
}

func (s sourceStore) Record(ctx context.Context, all []stored.Source) error {
	// Replicas lock the rows in the same order.
	all = slices.SortedFunc(slices.Values(all), func(a, b stored.Source) int {
		return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Subscription, b.Subscription))
	})
	return s.transact(ctx, func(b *pgx.Batch) {
		for _, source := range all {
			b.Queue(`INSERT INTO longshore.sources (service, hash, endpoint, subscription, transport, details) VALUES ($1, $2, $3, $4, $5, $6)
				ON CONFLICT (service, hash) DO UPDATE SET details = $6, recorded = now()`,
				s.d.service, hash(source.Endpoint, source.Subscription, source.Transport),
				[]byte(source.Endpoint), []byte(source.Subscription), []byte(source.Transport), source.Details())
		}
	})
}

func (s sourceStore) List(ctx context.Context) (all []stored.Source, err error) {
	var endpoint, subscription string
	var details []byte
	err = s.transact(ctx, func(b *pgx.Batch) {
		queueEach(b, "SELECT endpoint, subscription, details FROM longshore.sources WHERE service = $1 ORDER BY 1, 2, recorded DESC", []any{s.d.service},
			[]any{scanText(&endpoint), scanText(&subscription), &details}, func() { all = append(all, stored.DecodeSource(endpoint, subscription, details)) })
	})
	if errors.Is(err, stored.ErrNoSources) {
		return nil, nil
	}
	return all, err
}

// Forget implements operator.Replicated.
func (a admin) Forget(ctx context.Context, at core.Destination, keepLatest bool) (n int, err error) {
	c := a.d.newCondition("service = $1").andIf(true, "endpoint = ?", []byte(at.Endpoint)).andIf(at.Name != "", "subscription = ?", []byte(at.Name))
	const isEarlier = "transport <> (SELECT transport FROM longshore.sources WHERE service = $1 AND endpoint = ? ORDER BY recorded DESC LIMIT 1)"
	c.andIf(keepLatest, isEarlier, []byte(at.Endpoint))
	err = sourceStore{a.d}.transact(ctx, func(b *pgx.Batch) {
		queueEach(b, "DELETE FROM longshore.sources WHERE "+c.String()+" RETURNING 1", c.args, []any{new(int)}, func() { n++ })
	})
	return n, err
}
