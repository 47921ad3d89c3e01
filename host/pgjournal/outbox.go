// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// maxEndpointBytes limits the length of an endpoint name in the outbox, so that it fits
// in an index entry.
const maxEndpointBytes = 1024

const insertOutbox = "INSERT INTO longshore.outbox (service, endpoint, lane, due, message) VALUES ($1, $2, $3, $4, $5)"

var errNoTx = errors.New("the transaction is nil; begin one first")

// Tx returns the service's outbox within tx, for [host.PublishTx], [host.Publisher.PublishTx] and
// [host.CancelScheduledTx]. The transaction must be on the journal's database.
func (j *Journal) Tx(tx pgx.Tx) host.Tx {
	return outboxTx{j.db, func(ctx context.Context, statement string, args []any, result any) error {
		switch {
		case tx == nil:
			return errNoTx
		case result != nil:
			return tx.QueryRow(ctx, statement, args...).Scan(result)
		}
		_, err := tx.Exec(ctx, statement, args...)
		return err
	}}
}

// SQLTx is like [Journal.Tx] for package database/sql, with any PostgreSQL driver.
func (j *Journal) SQLTx(tx *sql.Tx) host.Tx {
	return outboxTx{j.db, func(ctx context.Context, statement string, args []any, result any) error {
		switch {
		case tx == nil:
			return errNoTx
		case result != nil:
			return tx.QueryRowContext(ctx, statement, args...).Scan(result)
		}
		_, err := tx.ExecContext(ctx, statement, args...)
		return err
	}}
}

// outboxTx is an application's transaction.
type outboxTx struct {
	db *database
	// run runs a statement, and scans its single value into result unless that is nil.
	run func(ctx context.Context, statement string, args []any, result any) error
}

var _ durable.Tx = outboxTx{}

// Enqueue implements host.Tx.
func (t outboxTx) Enqueue(ctx context.Context, c host.Copy, delay time.Duration) error {
	if err := checkEndpointName(c.To.Endpoint); err != nil {
		return err
	}
	var due time.Time
	if delay > 0 {
		due = time.Now().Add(delay)
	}
	if err := t.run(ctx, insertOutbox, t.db.outboxRow(&c, due), nil); err != nil {
		return t.db.wrapError(err)
	}
	t.db.writes.Report(c.To.Endpoint)
	return nil
}

// ClockLag implements shared.Clock.
func (t outboxTx) ClockLag() time.Duration { return t.db.clockLag() }

// Schedule implements durable.Tx.
func (t outboxTx) Schedule(ctx context.Context, m *stored.Outgoing) error {
	if err := checkEndpointName(m.Copy.To.Endpoint); err != nil {
		return err
	}
	return t.db.wrapError(t.run(ctx, upsertScheduled, t.db.scheduledRow(m), nil))
}

// CancelScheduled implements durable.Tx.
func (t outboxTx) CancelScheduled(ctx context.Context, name string) (found bool, err error) {
	err = t.run(ctx, cancelScheduled, []any{t.db.service, []byte(name)}, &found)
	return found, t.db.wrapError(err)
}

func checkEndpointName(name string) error {
	if len(name) > maxEndpointBytes {
		return fmt.Errorf("the endpoint's name exceeds %d bytes; use a shorter one", maxEndpointBytes)
	}
	return nil
}

// outboxRow returns the parameters of insertOutbox. They have only types that every SQL
// driver accepts.
func (d *database) outboxRow(c *host.Copy, due time.Time) []any {
	var nanos any
	if !due.IsZero() {
		nanos = d.toDBNanos(due)
	}
	// The stored format keeps a random dedup token in the otherwise unused Endpoint field.
	withToken := *c
	withToken.Endpoint = rand.Text()
	return []any{d.service, []byte(c.To.Endpoint), d.laneOf(c), nanos, stored.AppendCopy(nil, &withToken)}
}

// WatchOutbox implements shared.Outbox.
func (s sharedStore) WatchOutbox(endpoint string, written func()) {
	s.j.db.writes.Watch(endpoint, written)
}

// UseKeyLanes implements shared.Outbox.
func (s sharedStore) UseKeyLanes() { s.j.db.keyLanes.Store(true) }

// laneOf returns a new message's lane: a hash of its key or destination. The relay publishes each lane in order.
func (d *database) laneOf(c *host.Copy) int64 {
	if key := stored.KeyOf(&c.Message); d.keyLanes.Load() && key != "" {
		return hash(key) % shared.KeyLanes
	}
	return hash(c.To.Name)
}
