// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/certtest"
	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
)

func TestFailoverLosesNoConfirmedMessage(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*pgtest.Server, testing.TB){
		"killed": func(s *pgtest.Server, _ testing.TB) { s.Stop() },
		"frozen": (*pgtest.Server).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			primary, standby := pgtest.NewPair(t)
			f := fixtureAt(t, pgtest.PairURL(primary, standby))
			conn := f.connect()
			sub := f.subscribe(conn, options{Group: "g", Lease: core.Duration(time.Second)})
			f.publish(conn, message("acked"), message("leased"), message("unread"))
			sub.ack(sub.expect("acked"))
			sub.take(1)
			missing := map[string]bool{"leased": true, "unread": true}

			racing := f.startPublish(conn, message("racing"))
			fail(primary, t)
			standby.Promote(t)
			if waittest.Receive(t, racing).Status == pluginapi.ReceiptConfirmed {
				missing["racing"] = true
			}
			waittest.Until(t, "a publish is confirmed", func() bool {
				return servicetest.Publish(t.Context(), t, conn, message("after"))[0].Status == pluginapi.ReceiptConfirmed
			})
			missing["after"] = true
			for len(missing) > 0 {
				deliveries := sub.receive(servicetest.AmpleRoom).Deliveries
				for _, d := range deliveries {
					delete(missing, string(d.Message.Payload))
				}
				sub.ack(deliveries)
			}
		})
	}
}

func TestMessageRunsAgainIfItsAckReachesAnotherServer(t *testing.T) {
	t.Parallel()
	for _, keepOrder := range []bool{false, true} {
		primary, standby := pgtest.NewPair(t)
		f := fixtureAt(t, pgtest.PairURL(primary, standby))
		var rules []host.Rule
		if keepOrder {
			rules = []host.Rule{host.ByKey(), host.KeepOrder()}
		}
		promoted := make(chan struct{})
		s := f.serve(options{Group: "g", Lease: longLease}, func(*host.Message[[]byte]) error {
			<-promoted
			return nil
		}, rules...)
		f.produce("1")
		s.AwaitStarted(1)
		primary.Stop()
		standby.Promote(t)
		close(promoted)
		servicetest.Expect(t, "second run", s.AwaitRuns(1), "t 1 1")
		fixtureAt(t, standby.URL("postgres")).awaitRows("SELECT count(*) FROM messages", "(0)")
	}
}

func TestCancelledWaitForTheStandbyIsNotConfirmed(t *testing.T) {
	t.Parallel()
	// Only the plugin's commits wait for the missing standby, because the plugin overrides synchronous_commit=off.
	s := pgtest.New(t, "fsync=off", "synchronous_standby_names=*", "synchronous_commit=off", "client_min_messages=error")
	f := fixtureAt(t, s.URL("postgres"))
	f.db.exec(postgres.MigrationSQL())
	receipt := f.startPublish(f.connect(), message("1"))
	f.awaitRows("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'", "(t)")
	expectReceipt(t, receipt, pluginapi.ReceiptUnknown, "no standby has confirmed it")
}

func TestRestoredDumpKeepsUnackedMessages(t *testing.T) {
	f := newFixture(t)
	q := newQueue(f.db, "t")
	slow := newQueue(f.newClient(), "t")
	slow.exec("BEGIN")
	slow.publish(1, []string{"late"}, 0)
	q.publish(2, []string{"leased", "acked"}, 0)
	q.claim(true, 1, time.Hour)
	q.expectDrained(10, "[3]")
	slow.exec("COMMIT")
	q.publish(4, []string{"unread"}, 0)
	dump, err := pgtest.Client(t, "", "pg_dump", f.url())
	check(t, err)

	f = fixtureAt(t, pgtest.New(t, "fsync=off").URL("postgres"))
	check(t, f.psql(dump))
	q, slow = newQueue(f.db, "t"), newQueue(f.newClient(), "t")
	q.expectDrained(10, "[1 4]")

	// Simulate the new server reusing the transaction ID that is stored in the restored messages.
	slow.exec("BEGIN")
	q.exec("UPDATE messages SET xid = $1::text::xid8", value[string](slow.client, "SELECT pg_current_xact_id()::text"))
	q.publish(5, []string{"new"}, 0)
	q.expectDrained(10, "[5]")
	q.advance(time.Hour)
	q.expectDrained(10, "[2]")
}

func TestWorksThroughPgBouncer(t *testing.T) {
	t.Parallel()
	f := fixtureAt(t, server.PgBouncer(t)+"&default_query_exec_mode=cache_describe") // the parameter is for the test's own connections
	// Two open transactions make PgBouncer open a second server connection, so that queries can use either one.
	other := f.newClient()
	other.exec("BEGIN")
	f.db.exec("BEGIN; COMMIT")
	other.exec("COMMIT")
	f.roundTrip(f.connect())
	f.awaitLog("poll without notifications")
}

func TestWorksWithUnusualDefaultsOfTheDatabase(t *testing.T) {
	f := emptyFixture(t)
	for _, setting := range []string{
		"default_transaction_isolation = serializable", "search_path = ''", "standard_conforming_strings = off",
		"bytea_output = escape", "intervalstyle = sql_standard", "datestyle = 'SQL, DMY'", "timezone = 'Asia/Kolkata'",
	} {
		f.db.exec(fmt.Sprintf("ALTER DATABASE %s SET %s", f.db.conn.Config().Database, setting))
	}
	f.publish(f.connect(), message("migrates"))
	f.db.exec("DELETE FROM messages; ALTER TABLE cursors ADD CHECK (current_setting('transaction_isolation') = 'read committed')")
	f.roundTrip(f.connect())
	check(t, postgres.Sweep(t.Context(), f.settings))
}

func TestConnectErrorsGiveTheFixAndHideThePassword(t *testing.T) {
	f := newFixture(t)
	role := f.useNewRole()
	valid := f.settings
	for _, c := range []struct {
		edit func(*url.URL)
		code core.FaultCode
		text string
	}{
		{func(u *url.URL) { u.User = url.UserPassword(role, "hunter3") }, core.FaultDenied, "check the user name, the password"},
		{func(u *url.URL) { u.Path = "missing" }, core.FaultNotFound, "create the database"},
		{func(u *url.URL) { u.RawQuery += "&typo=1" }, core.FaultInvalid, "remove that parameter from the URL"},
	} {
		f.settings = valid
		f.editURL(c.edit)
		if text := f.expectDialFault(c.code, c.text); strings.Contains(text, "hunter") || strings.Contains(text, "\n") {
			t.Errorf("%q has the password or several lines", text)
		}
	}
}

func TestURLFormsOfTheJournalWork(t *testing.T) {
	f := newFixture(t)
	f.settings.URL = core.NewSecret(`DATABASE_URL="` + f.url() + `&description_cache_capacity=0&keepalives_idle=30"` + "\n")
	f.roundTrip(f.connect())
}

func TestConnectErrorsHideAPasswordThatWasSplit(t *testing.T) {
	f := newFixture(t)
	u, err := url.Parse(f.url())
	check(t, err)
	for typed, want := range map[string]string{
		"postgres://app:a@" + u.Host + "/hunter2@db/shop":                                    "ambiguous @",
		f.url() + "&password=" + url.QueryEscape(f.db.conn.Config().Password) + "&hunter2=x": "does not know one of its settings",
	} {
		f.settings.URL = core.NewSecret(typed)
		if _, err := f.dial(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q without the password", err, want)
		}
	}
}

func TestReadOnlyServerIsRefused(t *testing.T) {
	f := newFixture(t)
	f.editURL(func(u *url.URL) { u.RawQuery += "&default_transaction_read_only=on" })
	if _, err := f.dial(); err == nil || !strings.HasSuffix(err.Error(), "connect to the primary, or check default_transaction_read_only") {
		t.Errorf("got %v, want advice about the primary", err)
	}
}

func TestTLSVerifiesTheServer(t *testing.T) {
	t.Parallel()
	s := pgtest.New(t, "fsync=off")
	dir, authority := t.TempDir(), certtest.NewAuthority()
	path := func(name string) string { return filepath.Join(dir, name) }
	check(t, authority.Write(path("trusted"), ""))
	check(t, certtest.NewAuthority().Write(path("other"), ""))
	check(t, authority.Issue("127.0.0.1").Write(path("server.crt"), path("server.key")))
	for _, name := range []string{"server.crt", "server.key"} { // write the files through the server, which must own them
		pem, err := os.ReadFile(path(name))
		check(t, err)
		s.Exec(t, fmt.Sprintf(`COPY (SELECT string_to_table('%s', E'\n')) TO PROGRAM 'umask 077; cat > %s'`, pem, name))
	}
	s.Set(t, "ssl", "on")
	f := fixtureAt(t, s.URL("postgres"))
	trust := func(name string) {
		f.editURL(func(u *url.URL) {
			u.RawQuery = "connect_timeout=60&sslmode=verify-full&keepalives=1&sslrootcert=" + url.QueryEscape(path(name))
		})
	}
	trust("other")
	if _, err := f.dial(); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("got %v, want an unknown authority", err)
	}
	trust("trusted")
	f.roundTrip(f.connect())
}
