// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package compat_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestPostgreSQLJournalsListAndRunTheirStoredWork(t *testing.T) {
	t.Parallel()
	server := postgres.New(t, "fsync=off")
	each(t, "releases/*/postgres.sql", func(t *testing.T, path string) {
		t.Parallel()
		checkPostgres(t, server, filepath.Dir(path))
	})
	each(t, "releases/*/named-postgres.sql", func(t *testing.T, path string) {
		t.Parallel()
		checkNamedPostgres(t, server, filepath.Dir(path))
	})
}

func TestDoctorSaysWhoCanMigrateAnOldPostgreSQLJournal(t *testing.T) {
	t.Parallel()
	url := restore(t, postgres.New(t, "fsync=off"), "testdata/releases/2fb84b73/postgres.sql")
	otherRole := addRole(t, url, "GRANT ALL ON SCHEMA longshore TO %[1]s; GRANT ALL ON ALL TABLES IN SCHEMA longshore TO %[1]s")
	service := func(url string) string {
		return filetest.Temp(t, "service.yaml", fmt.Appendf(nil, journaledService, fmt.Sprintf("postgres: %q, service: shop", url)))
	}
	wantExit(t, 0, "updated at startup", "doctor", service(url))
	wantExit(t, 3, `run "longshore journal migrate" as that role`, "doctor", service(otherRole))
}

func TestPostgreSQLGatewaysForwardTheirBacklog(t *testing.T) {
	t.Parallel()
	server := postgres.New(t, "fsync=off")
	each(t, "releases/*/gateway-postgres.sql", func(t *testing.T, path string) { checkGatewayPostgres(t, server, filepath.Dir(path)) })
}

func checkGatewayPostgres(t *testing.T, server *postgres.Server, release string) {
	url := restore(t, server, filepath.Join(release, "gateway-postgres.sql"))
	j := openPostgres(t, postgres.Pool(t, url))
	forwardBacklog(t, j, j.Admin())
}

func checkNamedPostgres(t *testing.T, server *postgres.Server, release string) {
	url := restore(t, server, filepath.Join(release, "named-postgres.sql"))
	j := openPostgres(t, postgres.Pool(t, url))
	wantListing(t, url, filepath.Join(release, "named-postgres.json"))
	newShop(t, j, j.Admin()).resumeNamed()
}

func checkPostgres(t *testing.T, server *postgres.Server, release string) {
	url := restore(t, server, filepath.Join(release, "postgres.sql"))
	// Privileges granted before the migration must still be enough after it.
	writerURL := addWriter(t, url)
	_, _, err := pgjournal.Migrate(t.Context(), postgres.Pool(t, url))
	check(t, err)
	j := openPostgres(t, postgres.Pool(t, writerURL))
	wantListing(t, url, filepath.Join(release, "postgres.json"))

	s := newShop(t, j, j.Admin())
	payments := s.handlePayments()
	s.resume()

	for _, m := range s.wantPublished("shipments", "shipment 1", "shipment 2") {
		if got := m.Header(core.IDHeader); got != m.Text() {
			t.Errorf("got the message ID %q, want %q", got, m.Text())
		}
	}
	// The relay turns a delayed outbox message into a stored copy.
	waittest.Until(t, "the delayed outbox message is a stored copy", func() bool {
		entries := s.entries(scheduled)
		return len(entries) == 1 && entries[0].Copy.To.Name == "surveys"
	})
	_, err = s.admin.RunNow(t.Context(), scheduled)
	check(t, err)
	s.wantPublished("surveys", "survey")

	if !payments.Paused() {
		t.Error("the stored pause was lost")
	}
	check(t, payments.ResumeAll(t.Context()))
	s.deliver("payments", sample("duplicate").With(core.IDHeader, "payment 1"))
	s.deliver("payments", sample("payment 2").With(core.IDHeader, "payment 2"))
	s.wantCalls("payments", "payment 2, attempt 1")
	s.wantEmptyJournal()
}

// handlePayments adds the subscription that has an inbox.
func (s *shop) handlePayments() *host.Subscription {
	payments := s.bus.Subscription("payments")
	host.Handle(payments, s.handle, host.Inbox(host.InboxRetention(century)), host.MaxAttempts(1), host.StoreDeadLetters())
	return payments
}

// restore loads a release's dump into a new database, and returns its URL.
func restore(t *testing.T, server *postgres.Server, dump string) string {
	t.Helper()
	url := server.Database(t)
	conn, err := pgx.Connect(t.Context(), url)
	check(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), string(read(t, dump)))
	check(t, err)
	return url
}

// addWriter creates a role that may only read and write the journal's current tables, and returns its URL.
func addWriter(t *testing.T, url string) string {
	t.Helper()
	return addRole(t, url, `GRANT USAGE ON SCHEMA longshore TO %[1]s;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA longshore TO %[1]s`)
}

// addRole creates a role, and returns its URL. In grants, %[1]s stands for its name.
func addRole(t *testing.T, url, grants string) string {
	t.Helper()
	role := "role_" + strings.ToLower(rand.Text())
	_, err := postgres.Pool(t, url).Exec(t.Context(), fmt.Sprintf("CREATE ROLE %[1]s LOGIN PASSWORD 'x'; "+grants, role))
	check(t, err)
	return strings.Replace(url, "postgres@", role+":x@", 1)
}

func openPostgres(t *testing.T, pool *pgxpool.Pool) *pgjournal.Journal {
	t.Helper()
	j, err := pgjournal.Open(t.Context(), pool, "shop")
	check(t, err)
	t.Cleanup(func() { j.Close(context.Background()) })
	return j
}
