// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package compat_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	pgqueue "github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

func TestMoveOfAnEarlierReleaseCanFinish(t *testing.T) {
	t.Parallel()
	server := postgres.New(t, "fsync=off")
	each(t, "releases/*/move.sql", func(t *testing.T, path string) { checkMove(t, server, filepath.Dir(path)) })
}

// recordMove records a move between consumer groups, after the old group is drained and before the deploy.
func recordMove(t *testing.T, server *postgres.Server, release string) {
	url := server.Database(t)
	q := openQueue(t, url)
	j := openPostgres(t, q.pool)
	s, orders := newQueueShop(t, j, url, "old")
	orders.Pause()
	service := hosttest.Start(t, s.host)
	later := order("delayed", "bob")
	later.DeliverAfter = century
	q.publish(order("alice 1", "alice"), order("alice 2 \x00\xff", "alice"), later)

	longshore(t, "", "", "move", "begin", url, "--max-messages", "500")
	longshore(t, "", "", "move", "status", url, "--wait", waittest.Timeout.String())
	check(t, pgx.BeginFunc(t.Context(), q.pool, func(tx pgx.Tx) error {
		return host.PublishTx(t.Context(), j.Tx(tx), s.bus.To("shipments"), []byte("shipment"))
	}))
	check(t, service.Stop())
	s.wantCalls("alice")

	writeJSON(t, filepath.Join(release, "move.json"), readSources(t, j.Sources()))
	check(t, j.Close(t.Context()))
	recordDump(t, url, filepath.Join(release, "move.sql"))
}

func checkMove(t *testing.T, server *postgres.Server, release string) {
	url := restore(t, server, filepath.Join(release, "move.sql"))
	q := openQueue(t, url)
	j := openPostgres(t, q.pool)
	wantFields(t, readSources(t, j.Sources()), filepath.Join(release, "move.json"))

	s, _ := newQueueShop(t, j, url, "new")
	hosttest.Start(t, s.host)
	awaitProblem(t, s.host, "move")
	q.publish(order("alice 3", "alice"))
	shipments := q.join("shipments", "test")
	s.wantCalls("alice")

	longshore(t, "", "", "move", "finish", url, "--yes", "--wait", waittest.Timeout.String())
	s.wantCalls("alice", "alice 1, attempt 1", "alice 2 \x00\xff, attempt 1", "alice 3, attempt 1")
	q.consume(shipments, "shipment, attempt 1")
	waittest.Until(t, "only the delayed order remains, at its time", func() bool {
		entries := s.entries(scheduled)
		return len(s.entries(retries)) == 0 && len(entries) == 1 && time.Until(entries[0].Due) > century/2
	})
}

// newQueueShop returns a shop that reads only orders, from a PostgreSQL queue.
func newQueueShop(t *testing.T, j *pgjournal.Journal, url, group string) (*shop, *host.Subscription) {
	s := newEmptyShop(t, j, j.Admin())
	s.bus = s.host.Endpoint("bus", host.Plugin{InProcess: pgqueue.New()}, settings.Settings{URL: core.NewSecret(url)})
	orders := s.bus.Subscription("orders", host.Options(settings.SubscribeOptions{Group: group}))
	host.Handle(orders, s.handle, host.ByKey(), host.KeepOrder(), host.MaxAttempts(3), host.StoreDeadLetters())
	return s, orders
}
