// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"os"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

var server postgres.Shared

func TestMain(m *testing.M) {
	paralleltest.AtMost(6) // the failover tests mostly wait for timeouts
	os.Exit(leaktest.Run(m, server.Close))
}

// newPool returns a pool on an empty database.
func newPool(t *testing.T) *pgxpool.Pool { return postgres.Pool(t, server.Database(t)) }

// open opens a journal, and closes it when the test ends.
func open(t *testing.T, pool *pgxpool.Pool, service string, opts ...Option) *Journal {
	t.Helper()
	j, err := Open(t.Context(), pool, service, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Close(context.Background()) })
	return j
}

// expire backdates j's last heartbeat, so that other replicas consider it dead. j sends no more heartbeats
// until thaw is called.
func expire(t *testing.T, j *Journal) (thaw func()) {
	t.Helper()
	j.replica.heartbeatLock <- struct{}{}
	thaw = sync.OnceFunc(func() { <-j.replica.heartbeatLock })
	t.Cleanup(thaw)
	if _, err := j.db.inbox.Exec(t.Context(), "UPDATE longshore.replicas SET seen = seen - interval '1 minute' WHERE id = $1", j.replica.view.Load().Lease.Owner); err != nil {
		t.Fatal(err)
	}
	return thaw
}
