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
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/host/internal/stored"
)

// maxEndpointBytes limits the length of an endpoint name in the outbox, so that it fits
// in an index entry.
const maxEndpointBytes = 1024

const insertOutbox = "INSERT INTO longshore.outbox (service, endpoint, lane, due, message) VALUES ($1, $2, $3, $4, $5)"

var errNoTx = errors.New("the transaction is nil; begin one first")

// Tx returns the service's outbox within tx, for [host.PublishTx] and [host.Publisher.PublishTx].
// The transaction must be on the journal's database.
func (j *Journal) Tx(tx pgx.Tx) host.Tx {
	return outboxTx{j.db, func(ctx context.Context, args []any) error {
		if tx == nil {
			return errNoTx
		}
		_, err := tx.Exec(ctx, insertOutbox, args...)
		return err
	}}
}

// SQLTx is like [Journal.Tx] for package database/sql, with any PostgreSQL driver.
func (j *Journal) SQLTx(tx *sql.Tx) host.Tx {
	return outboxTx{j.db, func(ctx context.Context, args []any) error {
		if tx == nil {
			return errNoTx
		}
		_, err := tx.ExecContext(ctx, insertOutbox, args...)
		return err
	}}
}

type outboxTx struct {
	db     *database
	insert func(ctx context.Context, args []any) error
}

// Enqueue implements host.Tx.
func (t outboxTx) Enqueue(ctx context.Context, c host.Copy, delay time.Duration) error {
	if len(c.To.Endpoint) > maxEndpointBytes {
		return fmt.Errorf("the endpoint's name exceeds %d bytes; use a shorter one", maxEndpointBytes)
	}
	var due time.Time
	if delay > 0 {
		due = time.Now().Add(delay)
	}
	return t.db.wrapError(t.insert(ctx, t.db.outboxRow(&c, due)))
}

// outboxRow returns the parameters of insertOutbox. They have only types that every SQL
// driver accepts.
func (d *database) outboxRow(c *host.Copy, due time.Time) []any {
	var nanos any
	if !due.IsZero() {
		nanos = d.toDBNanos(due)
	}
	// The outbox has no other use for Endpoint, and older relays ignore it. They must not send the
	// token, because their NATS plugin can take a refused message for a duplicate.
	withToken := *c
	withToken.Endpoint = rand.Text()
	return []any{d.service, []byte(c.To.Endpoint), d.laneOf(c), nanos, stored.AppendCopy(nil, &withToken)}
}

// UseKeyLanes implements shared.Outbox.
func (s sharedStore) UseKeyLanes() { s.j.db.keyLanes.Store(true) }

// laneOf returns the lane of a new message. Relays of all releases keep the order within a lane.
func (d *database) laneOf(c *host.Copy) int64 {
	if key := shared.KeyOf(&c.Message); d.keyLanes.Load() && key != "" {
		return hash(key) % shared.KeyLanes
	}
	return hash(c.To.Name)
}
