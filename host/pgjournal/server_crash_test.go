// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// forgetfulServer starts a server that keeps commits in memory for as long as it can.
func forgetfulServer(t *testing.T) *pgxpool.Pool {
	pg := postgres.New(t, "synchronous_commit=off", "wal_writer_delay=10s", "autovacuum=off")
	return postgres.Pool(t, pg.URL("postgres"))
}

// crashBackend kills one of the server's processes, as the kernel does when memory runs out. The server then
// recovers from its log, but keeps its start time.
func crashBackend(t *testing.T, pool *pgxpool.Pool, j *Journal) {
	ctx := t.Context()
	conn := must(pool.Acquire(ctx)).Hijack()
	defer conn.Close(ctx)
	witness := must(pool.Acquire(ctx)).Hijack()
	defer witness.Close(ctx)
	succeed(t, programtest.Kill(int(conn.PgConn().PID())))
	waittest.Until(t, "the server has ended its other processes", func() bool { return witness.Ping(ctx) != nil })
	waittest.Until(t, "the server has recovered", func() bool { return pool.Ping(ctx) == nil })
	j.db.pool.Reset()
}

func TestServerCrashBringsBackNoRetryOfAFreedKey(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), forgetfulServer(t)
	j := open(t, pool, "shop")
	succeed(t, j.WriteLocal(ctx, localretry.Batch{Add: []localretry.Entry{{OrderKey: "bread", Due: epoch}}}))
	claimed := must(j.ClaimLocal(ctx, localretry.Claim{Now: time.Now(), Messages: 1, Bytes: 1}))
	succeed(t, j.WriteLocal(ctx, localretry.Batch{Remove: []string{claimed[0].ID}}))
	crashBackend(t, pool, j)
	equal(t, countRows(t, pool, "entries"), 0)
}

func TestServerCrashBringsBackNoOutboxMessageBehindANewerOne(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), forgetfulServer(t)
	j := open(t, pool, "shop")
	outbox := j.Shared()
	succeed(t, outbox.Join(ctx, shared.Member{Endpoints: []string{"bus"}, Connected: func(string) bool { return true }}))
	commit(t, j, "prices:old", "prices:new")
	waittest.Until(t, "the replica is the relay", func() bool { return len(outbox.View().Relays) > 0 })
	var lanes [][]stored.Outgoing
	waittest.Until(t, "the relay has read the messages", func() bool {
		var err error
		lanes, _, err = outbox.ReadOutbox(ctx, "bus", nil, 2)
		succeed(t, err)
		return len(lanes) > 0
	})
	execute(t, pool, "CHECKPOINT")

	succeed(t, outbox.SettleOutbox(ctx, lanes[0][:1]))
	crashBackend(t, pool, j)
	succeed(t, outbox.SettleOutbox(ctx, lanes[0][1:]))
	equal(t, countRows(t, pool, "outbox"), 0)
}
