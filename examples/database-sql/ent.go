// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"

	"entgo.io/ent/dialect"
	entsql "entgo.io/ent/dialect/sql"

	"github.com/longshore-go/longshore/examples/database-sql/ent"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
)

// inboxDriver keeps ent from beginning a transaction of its own, as it does for UpdateOne.
// On a *sql.Tx, ent's driver would panic.
type inboxDriver struct{ dialect.Driver }

func (d inboxDriver) Tx(context.Context) (dialect.Tx, error) { return dialect.NopTx(d), nil }

// inboxClient returns an ent client for the inbox's transaction. As in any ent transaction, the
// client's Tx method fails with ent.ErrTxStarted.
//
// The client is new, so repeat here any calls of Use or Intercept that your other client has.
func inboxClient(ctx context.Context) (*ent.Client, error) {
	driver := entsql.NewDriver(dialect.Postgres, entsql.Conn{ExecQuerier: pgjournal.InboxSQLTx(ctx)})
	tx, err := ent.NewClient(ent.Driver(inboxDriver{driver})).Tx(ctx)
	if err != nil {
		return nil, err
	}
	return tx.Client(), nil
}

// Correction is a message that adds an amount to an existing entry.
type Correction struct {
	EntryID int
	Cents   int64
}

func correctWithEnt(ctx context.Context, m *host.Message[Correction]) error {
	client, err := inboxClient(ctx)
	if err != nil {
		return err
	}
	return client.Entry.UpdateOneID(m.Value.EntryID).AddCents(m.Value.Cents).Exec(ctx)
}
