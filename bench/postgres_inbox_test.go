// SPDX-License-Identifier: Apache-2.0

//go:build integration

package bench

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

func BenchmarkPostgresInbox(b *testing.B) {
	pg := newPGServer(b)
	for _, workers := range []int{1, 16} {
		url := func(s *sample) string { return withConnections(pg.reset(s), workers) }
		compare(b, fmt.Sprintf("%d-workers", workers), 2000+500*workers,
			variant{"default", func(s *sample) {
				var next atomic.Int64
				id := host.InboxID(func(core.Message) string { return strconv.FormatInt(next.Add(1), 10) })
				storeOrders(s.replica(url(s)), func(ctx context.Context, work func(pgx.Tx) error) error {
					return work(pgjournal.InboxTx(ctx))
				}, host.Workers(workers), host.Inbox(id))
			}},
			variant{"own-transaction", func(s *sample) {
				pool := postgres.Pool(s, url(s))
				storeOrders(s.synthetic(), func(ctx context.Context, work func(pgx.Tx) error) error {
					return pgx.BeginFunc(ctx, pool, work)
				}, host.Workers(workers))
			}})
	}
}

// storeOrders measures a handler that inserts one row, in a transaction from transact.
func storeOrders(s *service, transact func(context.Context, func(pgx.Tx) error) error, rules ...host.Rule) {
	var stored atomic.Int64
	host.Handle(s.generate(source.Options{Size: payloadSize}), func(ctx context.Context, m *host.Message[source.Order]) error {
		defer stored.Add(1)
		err := transact(ctx, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, insertRow, m.Value.Customer, m.Value.Amount)
			return err
		})
		if err != nil {
			s.abort(err)
		}
		return err
	}, rules...)
	s.start()
	s.measureCount("the orders to be stored", func() int { return int(stored.Load()) })
}
