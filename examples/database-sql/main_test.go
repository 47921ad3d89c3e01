// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"gorm.io/gorm"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/examples/database-sql/queries"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var (
	server     postgres.Shared
	errRefused = errors.New("refused")
)

func TestMain(m *testing.M) {
	if os.Getenv(childEnv) != "" {
		runChild()
	}
	defer server.Close()
	m.Run() // skip the leak check, because GORM's statement cache never ends its goroutine
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// handleFailingTwice registers a handler whose first two attempts fail after it has done its work.
func handleFailingTwice(s *host.Subscription, handler host.Handler[Transfer]) {
	host.Handle(s, func(ctx context.Context, m *host.Message[Transfer]) error {
		if err := handler(ctx, m); err != nil || m.Attempt() > 2 {
			return err
		}
		return errRefused
	}, host.Inbox(), host.Workers(2), host.Backoff(host.Constant(time.Millisecond)))
}

func count(t *testing.T, pool *pgxpool.Pool, from string, args ...any) (rows int) {
	t.Helper()
	check(t, pool.QueryRow(t.Context(), "SELECT count(*) FROM "+from, args...).Scan(&rows))
	return rows
}

// usages holds handlers that use the libraries in more ways than the example. Each must insert one row.
type usages struct {
	ledger
	preparing *gorm.DB
	prepared  *queries.Queries
}

func (u *usages) setup(ctx context.Context, app *service.App) error {
	if err := u.ledger.setup(ctx, app); err != nil {
		return err
	}
	db, err := app.SQLDB()
	if err != nil {
		return err
	}
	if u.preparing, err = gorm.Open(u.orm.Dialector, &gorm.Config{PrepareStmt: true}); err != nil {
		return err
	}
	if u.prepared, err = queries.Prepare(ctx, db); err != nil {
		return err
	}
	return u.preparing.Create(&Entry{Account: "outside"}).Error // makes GORM prepare and cache the statement that the handlers use
}

func (u *usages) handlers() map[string]host.Handler[Transfer] {
	return map[string]host.Handler[Transfer]{
		"gorm":              u.bookWithGORM,
		"gorm-transactions": u.nestTransactions,
		"gorm-prepared": func(ctx context.Context, m *host.Message[Transfer]) error {
			return (&ledger{orm: u.preparing}).bookWithGORM(ctx, m)
		},
		"gorm-prepared-session": func(ctx context.Context, m *host.Message[Transfer]) error {
			return inInbox(ctx, u.preparing).Session(&gorm.Session{PrepareStmt: true}).Create(&Entry{Account: m.Value.Account}).Error
		},
		"sqlx": depositWithSqlx,
		"sqlc": refundWithSqlc,
		"sqlc-prepared": func(ctx context.Context, m *host.Message[Transfer]) error {
			return u.prepared.WithTx(pgjournal.InboxSQLTx(ctx)).AddRefund(ctx, queries.AddRefundParams(m.Value))
		},
	}
}

func inInbox(ctx context.Context, orm *gorm.DB) *gorm.DB {
	db := orm.WithContext(ctx)
	db.Statement.ConnPool = pgjournal.InboxSQLTx(ctx)
	return db
}

func (u *usages) nestTransactions(ctx context.Context, m *host.Message[Transfer]) error {
	return inInbox(ctx, u.orm).Transaction(func(tx *gorm.DB) error {
		_ = tx.Transaction(func(tx *gorm.DB) error {
			tx.Create(&Entry{Account: m.Value.Account})
			return tx.Exec("SELECT 1/0").Error
		})
		return tx.Create(&Entry{Account: m.Value.Account}).Error
	})
}

func TestHandlersThatFailTwiceLeaveOneRow(t *testing.T) {
	t.Parallel()
	for route, url := range map[string]string{"direct": server.Database(t), "PgBouncer": server.PgBouncer(t)} {
		t.Run(route, func(t *testing.T) {
			u, broker := new(usages), hosttest.NewBroker(hosttest.WaitLimit(waittest.Timeout))
			s := service.Service{Name: "ledger", Journal: url, Setup: u.setup, Options: []host.Option{broker.Replace(), hosttest.Logger(t)}}
			s.Register = func(h *host.Host) {
				for name, handler := range u.handlers() {
					handleFailingTwice(subscribe(h, name), handler)
				}
			}
			for name := range u.handlers() {
				m := hosttest.JSON(Transfer{Account: name}).With(core.IDHeader, "1")
				broker.Deliver(name, m, m)
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			stopped := make(chan error, 1)
			go func() { stopped <- s.Run(ctx) }()

			pool := postgres.Pool(t, url+"&default_query_exec_mode=exec")
			for name := range u.handlers() {
				broker.WaitVerdicts(t, name, 2)
				waittest.Until(t, name+" has committed", func() bool { return count(t, pool, "entries WHERE account = $1", name) > 0 })
			}
			stop()
			check(t, waittest.Receive(t, stopped))
			if got, want := count(t, pool, "entries WHERE account <> 'outside'"), len(u.handlers()); got != want {
				t.Errorf("got %d rows, want %d", got, want)
			}
		})
	}
}
