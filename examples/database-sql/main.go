// SPDX-License-Identifier: Apache-2.0

// Command database-sql keeps a ledger in the inbox's transactions. It books payments with GORM,
// refunds with sqlc, deposits with sqlx and corrections with ent. The file gorm_outbox.go shows
// GORM with the outbox. To try the service, leave "make servers" running and enter this in
// another terminal:
//
//	make build
//	. bin/servers.env
//	export PATH="$PWD/bin:$PATH"
//	cd examples/database-sql
//	longshore pub -t file -s path=ledger.ss payments '{"Account": "ada", "Cents": 500}'
//	go run .
//
// After changing schema.sql or queries.sql, run "sqlc generate" in this directory. After changing
// ent/schema, see ent/generate.go.
package main

import (
	"context"
	_ "embed"
	"os"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"

	"github.com/longshore-go/longshore/examples/database-sql/queries"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

//go:embed schema.sql
var schema string

// Transfer is the message of a payment or a refund.
type Transfer struct {
	Account string
	Cents   int64
}

// Entry is GORM's model of a row of the ledger.
type Entry struct {
	ID      int64
	Account string
	Cents   int64
}

type ledger struct {
	orm     *gorm.DB
	journal *pgjournal.Journal
}

func main() {
	l := new(ledger)
	service.Service{Name: "ledger", Journal: os.Getenv("DATABASE_URL"), Setup: l.setup, Register: l.register}.Main()
}

func (l *ledger) setup(ctx context.Context, app *service.App) error {
	db, err := app.SQLDB()
	if err != nil {
		return err
	}
	if _, err := db.ExecContext(ctx, schema); err != nil {
		return err
	}
	if _, l.journal, err = app.Postgres(); err != nil {
		return err
	}
	l.orm, err = gorm.Open(postgres.New(postgres.Config{Conn: db}))
	return err
}

func (l *ledger) register(h *host.Host) {
	host.Handle(subscribe(h, "payments"), l.bookWithGORM, host.Inbox())
	host.Handle(subscribe(h, "refunds"), refundWithSqlc, host.Inbox())
	host.Handle(subscribe(h, "deposits"), depositWithSqlx, host.Inbox())
	host.Handle(subscribe(h, "corrections"), correctWithEnt, host.Inbox())
}

func endpoint(h *host.Host, name string) *host.Endpoint {
	return h.Endpoint(name, host.Plugin{InProcess: file.New()}, settings.Settings{Path: "ledger.ss"})
}

func subscribe(h *host.Host, name string) *host.Subscription {
	return endpoint(h, name).Subscription(name, host.Options(settings.Subscription{Group: name}))
}

func (l *ledger) bookWithGORM(ctx context.Context, m *host.Message[Transfer]) error {
	db := l.orm.WithContext(ctx) // a copy of your *gorm.DB
	db.Statement.ConnPool = pgjournal.InboxSQLTx(ctx)
	return db.Create(&Entry{Account: m.Value.Account, Cents: m.Value.Cents}).Error
}

func refundWithSqlc(ctx context.Context, m *host.Message[Transfer]) error {
	return queries.New(pgjournal.InboxSQLTx(ctx)).AddRefund(ctx, queries.AddRefundParams(m.Value))
}
