// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	apppostgres "github.com/longshore-go/longshore/internal/app/postgres"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// BenchmarkPostgresInbox runs one insert for each message, and nothing fails. A batch handler sends
// its inserts together.
func BenchmarkPostgresInbox(b *testing.B) {
	pg := newPGServer(b)
	near := pg.URL("postgres")
	far := distantURL(b, near, time.Millisecond)
	for _, c := range []struct {
		name, url  string
		workers, n int
	}{
		{"1-workers", near, 1, 2500},
		{"16-workers", near, 16, 5000},
		{"1-workers-1ms", far, 1, 350},
		{"16-workers-1ms", far, 16, 3500},
	} {
		url := func(s *sample) string {
			pg.reset(s)
			return withConnections(c.url, c.workers)
		}
		workers := host.Workers(c.workers)
		compare(b, c.name, c.n,
			variant{"default", func(s *sample) {
				storeOrders(s.serviceReplica(url(s)), func(ctx context.Context, work func(pgx.Tx) error) error {
					return work(pgjournal.InboxTx(ctx))
				}, workers, numberedInbox())
			}},
			variant{"database-sql", func(s *sample) {
				handleOrders(s.serviceReplica(url(s)), func(ctx context.Context, order *source.Order) error {
					_, err := pgjournal.InboxSQLTx(ctx).ExecContext(ctx, insertRow, order.Customer, order.Amount)
					return err
				}, workers, numberedInbox())
			}},
			variant{"hand-written", func(s *sample) { storeOrdersWithOwnMarks(s, url(s), workers) }},
			variant{"batches-of-32", func(s *sample) {
				s.n *= 10
				storeOrderBatches(s.serviceReplica(url(s)), workers, numberedInbox())
			}})
	}
}

// serviceReplica returns a synthetic service whose PostgreSQL journal is opened as package service opens it.
func (s *sample) serviceReplica(url string) *service {
	j, err := apppostgres.Open(s.ctx, storage.Config{Postgres: url, Service: "bench", Migrate: true})
	s.check(err)
	s.Cleanup(func() { s.checkClosed(j.Close()) })
	return s.synthetic(host.WithJournal(j.Journal))
}

// numberedInbox gives each message a new ID.
func numberedInbox() host.Rule {
	var next atomic.Int64
	return host.Inbox(host.InboxID(func(core.Message) string { return strconv.FormatInt(next.Add(1), 10) }))
}

// storeOrdersWithOwnMarks measures a minimal hand-written inbox in plain pgx. Its rows never expire.
func storeOrdersWithOwnMarks(s *sample, url string, rules ...host.Rule) {
	pool := postgres.Pool(s, url)
	_, err := pool.Exec(s.ctx, "CREATE TABLE handled (id text PRIMARY KEY)")
	s.check(err)
	var next atomic.Int64
	storeOrders(s.synthetic(), func(ctx context.Context, work func(pgx.Tx) error) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			tag, err := tx.Exec(ctx, "INSERT INTO handled VALUES ($1) ON CONFLICT DO NOTHING", strconv.FormatInt(next.Add(1), 10))
			if err != nil || tag.RowsAffected() == 0 {
				return err
			}
			return work(tx)
		})
	}, rules...)
}

// storeOrderBatches measures a handler that sends the statements of storeOrders in one round trip.
func storeOrderBatches(s *service, rules ...host.Rule) {
	var stored atomic.Int64
	host.HandleBatch(s.generate(source.Options{Size: payloadSize}), 32, 10*time.Millisecond, func(ctx context.Context, ms []*host.Message[source.Order]) []error {
		var batch pgx.Batch
		for _, m := range ms {
			batch.Queue(insertRow, m.Value.Customer, m.Value.Amount)
		}
		if err := pgjournal.InboxTx(ctx).SendBatch(ctx, &batch).Close(); err != nil {
			s.abort(err)
		}
		stored.Add(int64(len(ms)))
		return nil
	}, rules...)
	s.start()
	s.measureCount("the orders to be stored", func() int { return int(stored.Load()) })
}

// storeOrders measures a handler that inserts one row, in a transaction from transact.
func storeOrders(s *service, transact func(context.Context, func(pgx.Tx) error) error, rules ...host.Rule) {
	handleOrders(s, func(ctx context.Context, order *source.Order) error {
		return transact(ctx, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, insertRow, order.Customer, order.Amount)
			return err
		})
	}, rules...)
}

// handleOrders measures a handler that calls store.
func handleOrders(s *service, store func(context.Context, *source.Order) error, rules ...host.Rule) {
	var stored atomic.Int64
	host.Handle(s.generate(source.Options{Size: payloadSize}), func(ctx context.Context, m *host.Message[source.Order]) error {
		defer stored.Add(1)
		err := store(ctx, &m.Value)
		if err != nil {
			s.abort(err)
		}
		return err
	}, rules...)
	s.start()
	s.measureCount("the orders to be stored", func() int { return int(stored.Load()) })
}
