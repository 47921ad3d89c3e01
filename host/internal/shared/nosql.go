// SPDX-License-Identifier: Apache-2.0

package shared

import (
	"context"
	"errors"
)

// ErrNoSQL is the result of a query in an inbox transaction that has no database.
var ErrNoSQL = errors.New("the in-memory journal cannot run SQL on pgjournal.InboxTx; " +
	"open a PostgreSQL journal, and pass it to hosttest.StartService with host.WithJournal")

type noSQLKey struct{}

// WithoutSQL marks the context of an inbox transaction that has no database. Each query calls report.
func WithoutSQL(ctx context.Context, report func()) context.Context {
	return context.WithValue(ctx, noSQLKey{}, report)
}

// SQLReporter returns the function that was passed to WithoutSQL, or nil.
func SQLReporter(ctx context.Context) func() {
	report, _ := ctx.Value(noSQLKey{}).(func())
	return report
}
