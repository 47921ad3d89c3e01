// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
)

const latestVersion = 5

// expectDialFault checks that connecting fails permanently, and returns the fault's text.
func (f *fixture) expectDialFault(code core.FaultCode, text string) string {
	f.Helper()
	_, err := f.dial()
	if fault, _ := errors.AsType[*core.Fault](err); fault == nil || fault.Code != code || fault.Transient || !strings.Contains(err.Error(), text) {
		f.Fatalf("got %v, want a permanent %v fault with %q", err, code, text)
	}
	return err.Error()
}

// useNewRole makes later connections use a role without privileges, and returns its name.
func (f *fixture) useNewRole() string {
	role := value[string](f.db, "SELECT current_database()")
	f.db.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'hunter2'")
	f.editURL(func(u *url.URL) { u.User = url.UserPassword(role, "hunter2") })
	return role
}

func TestPrintedMigrationCanBeRepeatedAndRunConcurrently(t *testing.T) {
	f := emptyFixture(t)
	f.settings.SkipMigration = true
	f.expectDialFault(core.FaultNotFound, `has no schema longshore_queue: run the SQL from "longshore-transport-postgres --migrations"`)
	var running sync.WaitGroup
	for range 3 {
		running.Go(func() {
			if err := f.psql(postgres.MigrationSQL()); err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	f.produce("kept")
	check(t, f.psql(postgres.MigrationSQL()))
	f.subscribe(f.connect(), options{Group: "g"}).expect("kept")
}

func TestMigrationKeepsTheCallersSearchPath(t *testing.T) {
	f := emptyFixture(t)
	f.db.exec("BEGIN; SET LOCAL search_path = public;" + postgres.MigrationSQL())
	f.db.expectRows("SELECT current_setting('search_path')", "(public)")
}

func TestSchemaIsCreatedAtFirstUseAndNotByADial(t *testing.T) {
	f := emptyFixture(t)
	conn := f.connect()
	check(t, conn.(pluginapi.DestinationFinder).FindDestination(t.Context(), pluginapi.Target{Name: "t", Subscribed: true}))
	check(t, conn.(pluginapi.SourceFinder).FindSource(t.Context(), pluginapi.Registration{Name: "t"}))
	f.db.expectRows("SELECT to_regnamespace('longshore_queue') IS NULL", "(t)")
	f.publish(conn, message("1"))
	f.expectStored("1")
}

func TestNewerSchemaWorksUnlessItNeedsANewerPlugin(t *testing.T) {
	f := newFixture(t)
	f.db.exec("INSERT INTO migrations (version, oldest) VALUES (98, 1)")
	f.roundTrip(f.connect())
	f.db.exec("INSERT INTO migrations (version, oldest) VALUES (99, 99)")
	f.expectDialFault(core.FaultUnsupported, fmt.Sprintf("has version 99, but this plugin has version %d: upgrade the plugin", latestVersion))
}

// createVersion creates the schema of an earlier release.
func (f *fixture) createVersion(version int) {
	f.db.exec("CREATE SCHEMA longshore_queue")
	for v := 1; v <= version; v++ {
		f.db.exec(stepSQL(v))
	}
}

// stepSQL returns the statements of one version, without the rest of the migration script.
func stepSQL(version int) string {
	return strings.Split(postgres.MigrationSQL(), "$step$")[2*version-1]
}

// forEachOldVersion runs a subtest for each version before the latest.
func forEachOldVersion(t *testing.T, test func(t *testing.T, version int)) {
	t.Parallel()
	for version := 1; version < latestVersion; version++ {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { test(t, version) })
	}
}

func TestOldSchemaIsRefusedIfThePluginMayNotMigrateIt(t *testing.T) {
	for name, prevent := range map[string]func(*fixture){
		"skip_migration": func(f *fixture) { f.settings.SkipMigration = true },
		"another owner": func(f *fixture) {
			role := f.useNewRole()
			f.db.exec("GRANT ALL ON SCHEMA longshore_queue TO " + role + "; GRANT ALL ON ALL TABLES IN SCHEMA longshore_queue TO " + role)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := emptyFixture(t)
			f.createVersion(latestVersion - 1)
			prevent(f)
			f.expectDialFault(core.FaultUnsupported, `run the SQL from "longshore-transport-postgres --migrations"`)
			f.db.exec(postgres.MigrationSQL())
			f.roundTrip(f.connect())
		})
	}
}

// The host repeats a subscribe that fails with a transient fault, until its connect timeout.
func TestBlockedMigrationIsATransientFault(t *testing.T) {
	f := emptyFixture(t)
	f.createVersion(latestVersion - 1)
	conn := f.connect()
	f.db.exec("BEGIN;" + postgres.MigrationSQL())
	encoded, err := pluginapi.EncodeOptions(options{Group: "g"})
	check(t, err)
	_, err = conn.Subscribe(t.Context(), pluginapi.Registration{Name: "t", Options: encoded})
	if fault, _ := errors.AsType[*core.Fault](err); fault == nil || !fault.Transient || !strings.Contains(err.Error(), "end the transaction") {
		t.Errorf("got %v, want a transient fault with its fix", err)
	}
	f.db.exec("ROLLBACK")
	f.roundTrip(conn)
	f.db.expectRows("SELECT max(version) FROM migrations", fmt.Sprintf("(%d)", latestVersion))
}

func TestToolsNeitherReadNorMigrateAnOldSchema(t *testing.T) {
	f := emptyFixture(t)
	f.createVersion(latestVersion - 1)
	f.produce("kept")
	tool := f.connect()
	check(t, tool.(pluginapi.DestinationFinder).FindDestination(t.Context(), pluginapi.Target{Name: "t"}))
	check(t, tool.(pluginapi.SourceFinder).FindSource(t.Context(), pluginapi.Registration{Name: "t"}))
	_, listErr := tool.(pluginapi.QueueLister).Queues(t.Context())
	_, deleteErr := tool.(pluginapi.QueueChanger).DeleteQueued(t.Context(), pluginapi.Queue{Name: "t"}, []string{"1"})
	for _, err := range []error{listErr, deleteErr} {
		if err == nil || !strings.Contains(err.Error(), "--migrations") {
			t.Errorf("got %v, want an error that asks for the migration", err)
		}
	}
	f.db.expectRows("SELECT max(version) FROM migrations", fmt.Sprintf("(%d)", latestVersion-1))

	f.publish(f.connect(), message("migrates"))
	got, _ := f.list(tool, pluginapi.QueueQuery{Queue: pluginapi.Queue{Name: "t"}})
	servicetest.Expect(t, "messages", got, "migra", "kept")
}

// The upgrade runs while an open transaction holds the locks of a backup, a publisher and a consumer.
func TestUpgradeWaitsForNoTransactionAndKeepsLeases(t *testing.T) {
	f := emptyFixture(t)
	f.createVersion(1)
	q := newQueue(f.newClient(), "t")
	q.publish(1, []string{"a", "a", "b"}, 0)
	q.exec("BEGIN")
	first, _ := q.claim(true, 1, time.Hour)
	q.publish(4, []string{"a"}, 0)
	q.exec("LOCK migrations, groups, messages, deliveries, cursors, dedup_ids IN ACCESS SHARE MODE")
	f.db.exec("SET lock_timeout = '1ms';" + postgres.MigrationSQL())
	q.exec("COMMIT")
	q.expectDrained(1, "[3]")
	q.settle(acks(first)...)
	q.expectDrained(1, "[2 4]")
}

func TestSchemaWithoutItsRowsIsNamedWithTheFix(t *testing.T) {
	f := newFixture(t)
	f.db.exec("TRUNCATE migrations")
	const want = "longshore_queue.migrations is empty, as after pg_dump --schema-only: copy its rows"
	f.expectDialFault(core.FaultInvalid, want)
	f.db.expectError(postgres.MigrationSQL(), "P0001", want)
}

func TestEndpointsWithDifferentSchemasShareNothing(t *testing.T) {
	f := newFixture(t)
	production := f.subscribe(f.connect(), options{Group: "g"})
	f.settings.Schema = "staging"
	conn := f.connect()
	staging := f.subscribe(conn, options{Group: "g"})
	f.publish(conn, message("from Go"))
	f.db.exec("SELECT staging.publish_bytes('t', 'from SQL'), longshore_queue.publish('t', 'production')")
	production.ack(production.expect("production"))
	check(t, production.Close(t.Context()))
	f.db.exec("ALTER SCHEMA longshore_queue RENAME TO unreachable")
	staging.ack(staging.expect("from Go", "from SQL"))
	check(t, conn.(pluginapi.SourceFinder).FindSource(t.Context(), pluginapi.Registration{Name: "t"}))
	check(t, postgres.Sweep(t.Context(), f.settings))
	f.db.expectRows("SELECT messages FROM staging.status", "(0)")
}

func TestUnusableSchemaIsRefused(t *testing.T) {
	f := emptyFixture(t)
	f.settings.Schema = "order"
	f.expectDialFault(core.FaultInvalid, "is a keyword of SQL")
	f.db.exec("CREATE SCHEMA shop CREATE TABLE migrations (version integer)")
	f.settings.Schema = "shop"
	f.expectDialFault(core.FaultInvalid, "a schema of its own")
	f.settings.Schema, f.settings.SkipMigration = "staging", true
	f.expectDialFault(core.FaultNotFound, `--migrations staging"`)
	script, err := postgres.MigrationSQLFor("staging")
	check(t, err)
	f.db.exec(script)
	f.connect()
}

func TestServiceRunsWithTheDocumentedGrants(t *testing.T) {
	f := emptyFixture(t)
	role := f.useNewRole()
	f.expectDialFault(core.FaultNotFound, "as a role that may create it")
	f.db.exec(postgres.MigrationSQL())
	f.expectDialFault(core.FaultDenied, "grant the privileges")
	f.db.exec("GRANT USAGE ON SCHEMA longshore_queue TO " + role)
	f.db.exec("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA longshore_queue TO " + role)
	f.roundTrip(f.connect())
	f.newClient().exec(maintenanceCalls)
}

// maintenanceCalls uses the functions and views that roundTrip does not reach.
const maintenanceCalls = `SELECT backlog(1), sweep('epoch'), create_group('t', 'h', true); SELECT remove_group('t', 'h');
	TABLE status; TABLE abandoned; UPDATE dedup_ids SET expires_at = now(); SELECT sweep('epoch')`

func TestProgramPublishesWithTheDocumentedGrants(t *testing.T) {
	f := newFixture(t)
	role := f.useNewRole()
	f.db.exec(strings.ReplaceAll(`GRANT USAGE ON SCHEMA longshore_queue TO app;
		GRANT SELECT ON longshore_queue.groups TO app;
		GRANT INSERT ON longshore_queue.messages TO app;
		GRANT SELECT, INSERT, UPDATE ON longshore_queue.dedup_ids TO app`, "app", role))
	program := f.newClient()
	program.exec("SELECT publish_bytes('t', '1', key => 7)")
	f.db.exec("SELECT create_group('t', 'g')")
	program.exec("SELECT publish('t', '2', 'k', dedup_id => 'a'), publish('t', 'duplicate', dedup_id => 'a')")
	program.expectError("SELECT remove_group('t', 'g')", "42501", "permission denied")
	f.expectStored("1", "2")
}

// PostgreSQL refuses updates and deletes on a table in a publication unless it has a replica identity.
func TestWorksUnderAPublicationOfAllTables(t *testing.T) {
	f := newFixture(t)
	f.db.exec("CREATE PUBLICATION everything FOR ALL TABLES")
	f.roundTrip(f.connect())
	f.db.exec(maintenanceCalls)
}

func TestRunningServiceCreatesADroppedSchemaAgain(t *testing.T) {
	f := newFixture(t)
	s := f.serve(options{Group: "g"}, servicetest.Always(nil))
	f.produce("1")
	s.AwaitRuns(1)
	f.awaitRows(statusQuery, "(t,g,0)")
	s.Eventually("the schema is dropped", func() bool { // retry, because DROP can deadlock with the service's queries
		_, err := f.db.conn.Exec(t.Context(), "DROP SCHEMA longshore_queue CASCADE")
		return err == nil
	})
	s.Eventually("the loss is logged", func() bool { return len(s.Log.Lines("WARN", "removed with its unacked messages")) > 0 })
	f.produce("2")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "t 1 2")
}
