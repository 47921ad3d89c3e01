// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"gorm.io/gorm"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/examples/database-sql/ent"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// running is a service with its own database and an in-memory broker.
type running struct {
	ledger
	broker *hosttest.Broker
	pool   *pgxpool.Pool
}

// start returns once the service is ready. The service stops when the test ends.
func start(t *testing.T, register func(*host.Host)) *running {
	url := server.Database(t)
	r := &running{broker: hosttest.NewBroker(hosttest.WaitLimit(waittest.Timeout)), pool: postgres.Pool(t, url)}
	hosts := make(chan *host.Host, 1)
	s := service.Service{Name: "ledger", Journal: url, Setup: r.setup, Options: []host.Option{r.broker.Replace(), hosttest.Logger(t)}}
	s.Register = func(h *host.Host) {
		register(h)
		hosts <- h
	}
	stopped := make(chan error, 1)
	go func() { stopped <- s.Run(t.Context()) }()
	t.Cleanup(func() { check(t, waittest.Receive(t, stopped)) })
	check(t, waittest.Receive(t, hosts).WaitReady(t.Context()))
	return r
}

// expect checks the ledger's balance and the number of rows in one of the journal's tables.
func (r *running) expect(t *testing.T, when string, wantCents int, table string, wantRows int) {
	t.Helper()
	var cents int
	check(t, r.pool.QueryRow(t.Context(), "SELECT coalesce(sum(cents), 0) FROM entries").Scan(&cents))
	if rows := count(t, r.pool, "longshore."+table); cents != wantCents || rows != wantRows {
		t.Fatalf("%s: got %d cents and %d %s rows, want %d and %d", when, cents, rows, table, wantCents, wantRows)
	}
}

// testInboxHandler tests a handler that adds 5 cents to the ledger for value.
func testInboxHandler[T any](t *testing.T, handler host.Handler[T], value T) {
	results := make(chan error, 1)
	r := start(t, func(h *host.Host) {
		host.Handle(subscribe(h, "in"), func(ctx context.Context, m *host.Message[T]) error {
			if err := handler(ctx, m); err != nil {
				t.Errorf("handler: %v", err)
			}
			return <-results
		}, host.Inbox())
	})
	results <- host.Drop(errRefused)
	close(results) // later calls return nil
	check(t, r.orm.Create(&Entry{Account: "ada"}).Error)

	m := hosttest.JSON(value).With(core.IDHeader, "1")
	r.broker.Handled(t, "in", m)
	r.expect(t, "after a rollback", 0, "inbox", 0)
	r.broker.Handled(t, "in", m)
	r.expect(t, "after a commit", 5, "inbox", 1)
	r.broker.Handled(t, "in", m)
	r.expect(t, "after a duplicate", 5, "inbox", 1)
}

func TestSqlxCommitsWithTheInboxMark(t *testing.T) {
	t.Parallel()
	testInboxHandler(t, func(ctx context.Context, m *host.Message[Transfer]) error {
		if err := depositWithSqlx(ctx, m); err != nil {
			return err
		}
		tx := inboxSqlx(ctx)
		return tx.GetContext(ctx, new(Entry), tx.Rebind("SELECT * FROM entries WHERE cents = ?"), m.Value.Cents)
	}, Transfer{Account: "ada", Cents: 5})
}

func TestEntCommitsWithTheInboxMark(t *testing.T) {
	t.Parallel()
	testInboxHandler(t, func(ctx context.Context, m *host.Message[Correction]) error {
		if err := correctWithEnt(ctx, m); err != nil {
			return err
		}
		client, err := inboxClient(ctx)
		if err != nil {
			return err
		}
		// Neither of the next two errors may roll back the correction.
		if err := client.Entry.UpdateOneID(404).AddCents(1).Exec(ctx); !ent.IsNotFound(err) {
			t.Errorf("update of a missing row: got %v, want not found", err)
		}
		if _, err := client.Tx(ctx); !errors.Is(err, ent.ErrTxStarted) {
			t.Errorf("nested transaction: got %v, want %v", err, ent.ErrTxStarted)
		}
		return client.Entry.Create().SetAccount("bob").SetCents(2).Exec(ctx)
	}, Correction{EntryID: 1, Cents: 3})
}

func TestGORMCommitsWithTheOutboxRow(t *testing.T) {
	t.Parallel()
	for _, prepare := range []bool{false, true} {
		t.Run(fmt.Sprint("PrepareStmt=", prepare), func(t *testing.T) {
			var booked *host.Publisher[Transfer]
			r := start(t, func(h *host.Host) { booked = host.To[Transfer](h, endpoint(h, "out").To("booked")) })
			r.broker.FailPublishes("booked", hosttest.Unavailable, hosttest.Always) // keeps messages in the outbox
			r.orm = r.orm.Session(&gorm.Session{PrepareStmt: prepare})
			ctx, transfer := t.Context(), Transfer{Account: "ada", Cents: 5}

			if booked.PublishTx(ctx, r.journal.SQLTx(sqlTx(r.orm.Statement.ConnPool)), transfer) == nil {
				t.Error("PublishTx succeeded outside a transaction")
			}

			outer := ledger{orm: r.orm.Begin(), journal: r.journal}
			defer outer.orm.Rollback()
			check(t, outer.bookAndPublish(ctx, booked, transfer))
			check(t, outer.orm.Rollback().Error)
			r.expect(t, "after a rollback", 0, "outbox", 0)

			check(t, r.bookAndPublish(ctx, booked, transfer))
			r.expect(t, "after a commit", 5, "outbox", 1)
			r.broker.Heal("booked")
			r.broker.WaitPublished(t, "booked", 1)
		})
	}
}
