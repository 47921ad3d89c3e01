// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// The test uses a restart to simulate a failover in which all old connections hang on the frozen primary.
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

func TestSessionLeasesNothingOnAnotherServer(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, "fsync=off").URL("postgres")
	db, err := openDatabase(&settings.Settings{URL: core.NewSecret(url), MaxConnections: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.close()
	schema, err := checkSchema(t.Context(), db, false, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	r := &reader{db: db, failed: new(failedClaim), sub: new(driver.Subscription), lease: time.Hour}
	if err := errors.Join(
		schema.ensure(t.Context()),
		db.call(t.Context(), "SELECT longshore_queue.create_group('t', 'g')", nil, nil),
		db.call(t.Context(), "SELECT longshore_queue.publish('t', 'x')", nil, nil),
		db.call(t.Context(), "SELECT id FROM longshore_queue.groups", nil, &r.group),
	); err != nil {
		t.Fatal(err)
	}

	db.server = 1 // pretend that the first ping reached a different server
	if _, _, err := r.claim(t.Context(), pluginapi.Room{Messages: 1, Bytes: 100}); err == nil || !strings.Contains(err.Error(), "failed over") {
		t.Errorf("the claim returned %v", err)
	}
	var leased int
	if err := db.call(t.Context(), "SELECT count(*) FROM longshore_queue.deliveries", nil, &leased); err != nil || leased != 0 {
		t.Errorf("got %d leases and the error %v, want none", leased, err)
	}
}
