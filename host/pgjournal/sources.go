// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Sources lets package host record its endpoints and subscriptions. Like [Journal.Shared], it is not
// for applications.
func (j *Journal) Sources() sources.Store { return sourceStore{j.db} }

// Sources implements operator.Builtin.
func (a admin) Sources() sources.Store { return sourceStore{a.d} }

type sourceStore struct{ d *database }

func (s sourceStore) Read(ctx context.Context) (record []byte, facts sources.Facts, err error) {
	d := s.d
	var (
		replicas []shared.Replica
		endpoint string
		count    int
	)
	facts.Stored = make(map[string]int)
	err = d.transact(ctx, 0, func(b *pgx.Batch) {
		b.Queue("SELECT (SELECT record FROM longshore.sources WHERE service = $1)", d.service).QueryRow(scanInto(&record))
		d.readReplicas(b, &replicas)
		queueEach(b, "SELECT endpoint, entries FROM longshore.queues WHERE service = $1 AND local", []any{d.service},
			[]any{scanText(&endpoint), &count}, func() { facts.Stored[endpoint] += count })
	})
	facts.Live, facts.Skew = shared.Live(replicas), time.Duration(d.skew.Load())
	return record, facts, d.wrapError(err)
}

func (s sourceStore) Swap(ctx context.Context, old, record []byte) (swapped bool, err error) {
	err = s.d.transactDurably(ctx, 0, func(b *pgx.Batch) {
		queueEach(b, `INSERT INTO longshore.sources AS s VALUES ($1, $2) ON CONFLICT (service) DO UPDATE SET record = $2 WHERE s.record = $3
			RETURNING true`, []any{s.d.service, record, old}, []any{&swapped}, func() {})
	})
	return swapped, s.d.wrapError(err)
}

// recordCache holds the record of the service's sources that the heartbeat last read.
type recordCache struct {
	record *sources.Record
	digest [sha256.Size]byte
}

// refresh adds a query to the batch that reads the record if it has changed.
func (c *recordCache) refresh(b *pgx.Batch, service string) {
	var encoded []byte
	queueEach(b, `SELECT record FROM (SELECT coalesce((SELECT record FROM longshore.sources WHERE service = $1), '{}') AS record) r
		WHERE sha256(record) <> $2`, []any{service, slices.Clone(c.digest[:])}, []any{&encoded}, func() {
		c.digest = sha256.Sum256(encoded)
		if record, err := sources.Decode(encoded); err == nil { // a damaged record must not stop the heartbeats
			c.record = record
		}
	})
}

var _ shared.Mover = sharedStore{}

// EachStored implements shared.Mover.
func (s sharedStore) EachStored(ctx context.Context, visit func([]*stored.Message) error) error {
	return operator.Of(s.j.Admin()).EachStored(ctx, visit)
}

// Adopt implements shared.Mover.
func (s sharedStore) Adopt(ctx context.Context, entries []localretry.Entry, copies []string) error {
	d := s.j.db
	return s.j.writeUnfenced(ctx, func(b *pgx.Batch) {
		b.Queue("DELETE FROM longshore.entries WHERE service = $1 AND id = ANY($2) AND NOT local", d.service, stored.ParseIDs(copies))
		d.insertLocal(b, localRows(entries))
		if deadline, ok := ctx.Deadline(); ok {
			d.failAfter(b, deadline)
		}
	})
}
