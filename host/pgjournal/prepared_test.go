// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/client/pgprepare"
)

// preparingPool returns a pool of one connection that prepares statements as package service's pool does.
func preparingPool(t *testing.T) *pgxpool.Pool {
	pool := configuredPool(t, server.Database(t)+bouncerSetting, func(c *pgxpool.Config) {
		c.MaxConns = 1
		c.ConnConfig.Tracer = new(pgprepare.Tracer)
	})
	execute(t, pool, "CREATE TABLE ledger (entry text)")
	return pool
}

func TestPreparedStatementsOfAHandlerCostNoAttempt(t *testing.T) {
	t.Parallel()
	pool := preparingPool(t)
	n := newNode(t, pool)
	var seen calls
	n.start(func(ctx context.Context, m *rawMessage) error {
		tx := InboxTx(ctx)
		if string(m.Value) == "c" {
			tx.Exec(ctx, "DEALLOCATE ALL")
		}
		err := book(ctx, m)
		used, countErr := tx.Exec(ctx, "SELECT FROM pg_prepared_statements WHERE generic_plans + custom_plans > 0")
		seen.add("%s:%d", m.Value, used.RowsAffected())
		return errors.Join(err, countErr)
	}, host.Inbox(), host.ByKey(), host.KeepOrder(), host.MaxAttempts(1), host.StoreDeadLetters())
	for i, payload := range []string{"a", "b", "c", "d"} {
		n.broker.Handled(t, "orders", identified(fmt.Sprint(i), payload))
	}
	seen.await(t, "a:2", "b:3", "c:0", "d:2") // payload:prepared statements used; the inbox itself uses two, until DEALLOCATE
	wantLedger(t, pool, "a b c d")
}

func TestJournalPlansItsOwnStatementsEachTime(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	conn := must(open(t, preparingPool(t), "shop").db.pool.Acquire(ctx))
	defer conn.Release()
	succeed(t, errorOf(conn.Exec(ctx, "DELETE FROM longshore.outbox WHERE service = $1", "shop")))
	equal(t, must(conn.Exec(ctx, "SELECT FROM pg_prepared_statements")).RowsAffected(), 0)
}
