// SPDX-License-Identifier: Apache-2.0

package shared

import (
	"context"
	"errors"
)

// ErrNoSQL is the result of a query in an inbox transaction that has no database.
var ErrNoSQL = errors.New("the in-memory journal cannot run SQL on pgjournal.InboxTx or InboxSQLTx; " +
	"open a PostgreSQL journal, and pass it to hosttest.StartService with host.WithJournal")

type noSQLKey struct{}

// NoSQL is an inbox transaction that has no database.
type NoSQL struct {
	Report func()          // called for each query
	Ended  <-chan struct{} // closed when the transaction has ended
}

// WithoutSQL marks the context of such a transaction.
func WithoutSQL(ctx context.Context, tx *NoSQL) context.Context {
	return context.WithValue(ctx, noSQLKey{}, tx)
}

// NoSQLFrom returns the transaction that was passed to WithoutSQL, or nil.
func NoSQLFrom(ctx context.Context) *NoSQL {
	tx, _ := ctx.Value(noSQLKey{}).(*NoSQL)
	return tx
}
