// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestInboxTransactionThatTheServerStillHoldsIsEnded(t *testing.T) {
	t.Parallel()
	for route, url := range map[string]string{"direct": server.Database(t), "PgBouncer": server.PgBouncer(t)} {
		t.Run(route, func(t *testing.T) {
			direct := postgres.Pool(t, url+bouncerSetting)
			network, lossy := lossyPool(t, direct)
			j := newNode(t, lossy).start(nil).journal
			healthy, _ := beginMarked(t, j, "healthy")
			lost, handler := beginMarked(t, j, "lost")
			succeed(t, errorOf(handler.Exec(t.Context(), lockSeven)))
			if _, err := handler.Exec(network.dropAt(t, "never arrives"), "SELECT 'never arrives'"); err == nil {
				t.Fatal("the connection was not dropped")
			}
			lost.Rollback()
			succeed(t, errorOf(direct.Exec(patiently(t), lockSeven)), healthy.Commit(t.Context(), nil))
		})
	}
}

func TestJournalTransactionThatTheServerStillHoldsIsEnded(t *testing.T) {
	t.Parallel()
	direct := newPool(t)
	network, lossy := lossyPool(t, direct)
	j := newNode(t, lossy).start(nil).journal
	err := j.db.transact(network.dropAt(t, "never arrives"), j.Shared().View().Lease.Owner, func(b *pgx.Batch) {
		b.Queue(lockSeven)
		b.Queue("SELECT $1::text", "never arrives")
	})
	if err == nil {
		t.Fatal("the connection was not dropped")
	}
	succeed(t, errorOf(direct.Exec(patiently(t), lockSeven)))
}

const lockSeven = "SELECT pg_advisory_xact_lock(7)"

// dropAt silently drops the next connection that sends marker. The returned context is cancelled right
// afterwards, to simulate the caller's timeout.
func (n *lossyNetwork) dropAt(t *testing.T, marker string) context.Context {
	n.marker.Store(&marker)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		waittest.Within(waittest.Timeout, func() bool { return n.marker.Load() == nil })
	}()
	return ctx
}

func patiently(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	t.Cleanup(cancel)
	return ctx
}
