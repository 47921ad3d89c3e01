// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"

	"github.com/jmoiron/sqlx"
	"github.com/jmoiron/sqlx/reflectx"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
)

// mapper is sqlx's default mapping from fields to columns. If you have a *sqlx.DB, use its Mapper.
var mapper = reflectx.NewMapperFunc("db", sqlx.NameMapper)

// inboxSqlx returns the inbox's transaction as a *sqlx.Tx.
func inboxSqlx(ctx context.Context) *sqlx.Tx {
	// A Tx that sqlx did not begin has an empty driver name. Without this line, NamedExec and Rebind
	// would write ? instead of $1. The setting is global, but does not affect drivers with a name.
	sqlx.BindDriver("", sqlx.DOLLAR)
	return &sqlx.Tx{Tx: pgjournal.InboxSQLTx(ctx), Mapper: mapper}
}

func depositWithSqlx(ctx context.Context, m *host.Message[Transfer]) error {
	_, err := inboxSqlx(ctx).NamedExecContext(ctx, "INSERT INTO entries (account, cents) VALUES (:account, :cents)", m.Value)
	return err
}
