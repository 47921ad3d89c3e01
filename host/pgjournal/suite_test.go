// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/journaltest"
)

// Each subtest uses its own service name in one shared database, which also checks that services are isolated.
func TestSuite(t *testing.T) {
	t.Parallel()
	config, err := pgxpool.ParseConfig(server.Database(t))
	if err != nil {
		t.Fatal(err)
	}
	// Fail on any server warning. One warning per transaction would flood the server's log.
	var warned sync.Map
	config.ConnConfig.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if _, again := warned.LoadOrStore(n.Message, true); !again && n.SeverityUnlocalized == "WARNING" {
			t.Errorf("got the server's warning %q, want none", n.Message)
		}
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	services := 0
	journaltest.Run(t, func(t *testing.T) func() (journaltest.Store, error) {
		services++
		service := fmt.Sprint("service-", services)
		t.Parallel()
		return func() (journaltest.Store, error) {
			j, err := Open(t.Context(), pool, service)
			if err != nil {
				return journaltest.Store{}, err
			}
			return journaltest.Store{Journal: j, Inspector: j.Admin(), Close: func() error { return j.Close(context.Background()) }}, nil
		}
	})
}
