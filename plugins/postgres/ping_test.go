// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// A restart stands in for a failover from a frozen primary, whose connections are all in use.
func TestPingFailsIfANewConnectionReachesAnotherServer(t *testing.T) {
	t.Parallel()
	pg := pgtest.New(t, "fsync=off")
	db, err := openDatabase(&settings.Settings{URL: core.NewSecret(pg.URL("postgres")), MaxConnections: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.close()
	if err := db.ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	db.pool.Reset()
	pg.ShutDown(t)
	pg.Start(t)
	if err := db.ping(t.Context()); err == nil || !strings.Contains(err.Error(), "failed over") {
		t.Errorf("the ping returned %v", err)
	}
}
