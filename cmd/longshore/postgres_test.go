// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/scheduletest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// replica is a running service whose standard input stays open.
type replica struct {
	url, token string
	in         io.WriteCloser
	output     *logtest.Log
}

func startReplica(t *testing.T, file string) (r replica) {
	t.Helper()
	cmd := command(t, "run", file, "--admin", "127.0.0.1:0", "--log-level", "debug")
	r.token = adminToken
	cmd.Env = append(cmd.Env, "LONGSHORE_ADMIN_TOKEN="+r.token)
	var err error
	if r.in, err = cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	r.url, _, r.output = startAdmin(t, cmd)
	return r
}

func (r replica) post(t *testing.T, route string, want int) {
	t.Helper()
	body := strings.NewReader(`{"endpoint":"in","subscription":"orders"}`)
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, r.url+"api/v1/"+route, body)
	request.Header.Set("Authorization", "Bearer "+r.token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if response.StatusCode != want {
		t.Fatalf("%s: got %d %s, want %d", route, response.StatusCode, text, want)
	}
}

func TestTwoReplicasSharePostgres(t *testing.T) {
	t.Setenv("LONGSHORE_ADMIN_TOKEN", "")
	server := postgres.New(t, "fsync=off")
	superuser := server.Database(t)
	pool := postgres.Pool(t, superuser)
	sql := func(statement string) {
		t.Helper()
		if _, err := pool.Exec(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	sql("CREATE ROLE app LOGIN PASSWORD 'hush'")
	url := strings.Replace(superuser, "postgres@", "app:hush@", 1)
	t.Setenv("DATABASE_URL", url)

	// Create a SQLite journal to import later, with one dead letter and one retry of another subscription.
	if r := run(t, journaled(t, storingService), "[orders] old\n"); r.status != 0 {
		t.Fatal(r.err)
	}
	sqlite := holdJournal(t)
	refund := localretry.Entry{Endpoint: "in", Subscription: "refunds", Due: time.Now().Add(time.Hour), Message: core.Message{Name: "refunds"}}
	if err := errors.Join(sqlite.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{refund}}), sqlite.Close()); err != nil {
		t.Fatal(err)
	}
	text := onPostgres(storingService, "${env:DATABASE_URL}")
	file := service(t, text)
	manual := service(t, strings.Replace(text, "service: orders", "service: orders, migrate: false", 1))

	// These commands run before the schema exists.
	expect(t, 3, "lacks the CREATE privilege", "doctor", file)
	expect(t, 3, "permission denied", "run", file, "--config-exit-status", "78")
	expect(t, 3, "check the user name and password", "run", service(t, onPostgres(storingService, strings.Replace(url, "hush", "wrong", 1))))
	expect(t, 3, "does not know one of its settings", "run", service(t, onPostgres(storingService, superuser+"&password=a&hush=b")))
	sql("GRANT CREATE ON DATABASE " + pool.Config().ConnConfig.Database + " TO app")
	expect(t, 0, "will be created", "doctor", file)
	for _, args := range [][]string{{"doctor", manual}, {"run", manual}, {"dlq", "list", file}, {"retries", "list", url}} {
		expect(t, 3, "longshore journal migrate", args...)
	}
	expect(t, 0, "Created the schema", "journal", "migrate", manual)
	expect(t, 0, `"from": 8`, "journal", "migrate", url, "-o", "json")

	expect(t, 3, "missing.db", "journal", "import", file, "missing.db")
	expect(t, 0, "Imported 1 retry and 1 dead letter.", "journal", "import", file, "retries.db")
	expect(t, 0, "0 dead letters.\nSkipped 2 already imported", "journal", "import", file, "retries.db")
	expect(t, 0, `"skipped": 2`, "journal", "import", url, "retries.db", "--service", "orders", "-o", "json")
	expect(t, 0, "(orphaned)", "retries", "list", file)

	// Commands accept a database URL in place of the service file.
	if out := expect(t, 0, "refunds", "retries", "list", url); strings.Contains(out, "orphaned") {
		t.Errorf("a retry is called orphaned without a service file:\n%s", out)
	}
	filetest.Write(t, "export", expect(t, 0, `"text":"old"`, "dlq", "export", url))
	expect(t, 2, "use --service with one of orders", "dlq", "list", url, "--service", "billing")
	expect(t, 0, "is new to this database", "dlq", "import", url, "export", "--service", "billing")
	expect(t, 2, "add --service with one of billing, orders", "dlq", "list", url)

	// LONGSHORE_SERVICE applies only together with LONGSHORE_JOURNAL, and --service overrides it.
	t.Setenv("LONGSHORE_JOURNAL", url)
	t.Setenv("LONGSHORE_SERVICE", "billing")
	expect(t, 2, "add --service with one of billing, orders", "dlq", "list", url)
	expect(t, 0, "refunds", "retries", "list", "--service", "orders")
	expect(t, 0, "up to date", "journal", "migrate")
	expect(t, 0, "Deleted 1 dead letter", "dlq", "delete", "--all", "--yes")

	a, b := startReplica(t, file), startReplica(t, manual)
	if out := expect(t, 0, "refunds", "retries", "list", file); strings.Contains(out, "orphaned") {
		t.Errorf("a retry that a replica may serve is called orphaned:\n%s", out)
	}
	expect(t, 2, "still uses the old name", "retries", "move", url, "--service", "orders", "--subscription", "orders", "--to", "refunds")
	expect(t, 0, `No running replica has the subscription "returns"`, "retries", "move", url, "--service", "orders", "--subscription", "refunds", "--to", "returns")
	fmt.Fprintln(a.in, "[orders] new")
	waittest.Until(t, "both dead letters are listed", func() bool { return dlqJSON[retries.LetterPage](t, "list", file).Total == 2 })
	awaitResponse(t, b.url+"api/v1/dead-letters/groups", b.token, `"total":2`)
	filetest.Write(t, "fixed", "")
	expect(t, 0, "2 succeeded, 0 failed, 0 pending (done)", "dlq", "replay", file, "--all", "--yes")
	if got, _ := os.ReadFile("handled"); string(got) != "old\nnew\n" {
		t.Errorf("handled %q, want each dead letter once", got)
	}

	machine, _ := os.Hostname()
	status := expect(t, 0, "(this one)", "status", b.url+"#token="+b.token)
	report := expect(t, 0, "service orders in PostgreSQL", "doctor", file)
	if strings.Count(status, machine+":") != 2 || strings.Count(report, machine+":") != 2 {
		t.Errorf("want two replicas in each of:\n%s%s", status, report)
	}

	expect(t, 0, "Paused orders@in on all replicas", "pause", a.url+"#token="+a.token, "orders")
	awaitResponse(t, b.url+"api/v1/status", b.token, `"state":"paused"`)
	expect(t, 0, "Resumed orders@in on all replicas", "resume", b.url+"#token="+b.token, "orders")
	awaitResponse(t, a.url+"api/v1/status", a.token, `"state":"open"`)

	server.Stop() // cleanup also checks that both replicas shut down cleanly without the database
	awaitResponse(t, a.url+"readyz", "", `"ready":false`)
	a.post(t, "subscriptions/pause", http.StatusServiceUnavailable)
	expect(t, 1, "perhaps not on the others", "pause", a.url+"#token="+a.token, "orders", "--timeout", "1m")
	outage := expect(t, 1, "journal", "status", a.url+"#token="+a.token, "-o", "json")
	if all := status + report + outage + a.output.String() + b.output.String(); strings.Contains(all, "hush") {
		t.Errorf("the password is shown:\n%s", all)
	}
}

func TestMistypedOutboxMessagesAreShownMovedAndCancelled(t *testing.T) {
	ctx, url := t.Context(), postgres.New(t, "fsync=off").Database(t)
	pool := postgres.Pool(t, url)
	publish := func(service, endpoint, payload string) {
		t.Helper()
		j, err := pgjournal.Open(ctx, pool, service)
		if err != nil {
			t.Fatal(err)
		}
		defer j.Close(ctx)
		if err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			return host.PublishTx(ctx, j.Tx(tx), core.Destination{Endpoint: endpoint, Name: "events"}, []byte(payload))
		}); err != nil {
			t.Fatal(err)
		}
	}
	file := journaled(t, onPostgres(storingService, url))
	publish("orders", "ni", "first")
	expect(t, 0, "first", "retries", "list", url)
	publish("odrers", "in", "second")
	publish("orders", "junk", "third")

	for _, want := range []string{"ni (orphaned)", "odrers (unknown)", `move JOURNAL --from-service "odrers"`} {
		expect(t, 0, want, "retries", "list", file)
	}
	expect(t, 0, "--from-service odrers", "doctor", file)
	expect(t, 3, `lacks the endpoint "ni", so it never publishes`, "doctor", file, "--strict")

	expect(t, 0, "Moved 1 outbox message.", "retries", "move", file, "--endpoint", "ni", "--to-endpoint", "in")
	expect(t, 0, "Moved 1 outbox message.", "retries", "move", url, "--service", "orders", "--from-service", "odrers")
	expect(t, 2, "already have that name", "retries", "move", file, "--from-service", "orders")
	cancel := []string{"retries", "cancel", file, "--outbox", "--endpoint", "junk"}
	expect(t, 2, "add --yes", cancel...)
	expect(t, 0, "Would cancel 1 outbox message.", append(cancel, "--dry-run")...)
	expect(t, 0, "Cancelled 1 outbox message.", append(cancel, "--yes")...)
	if got := listRetries(t, file).Outbox; len(got) != 1 || got[0].Endpoint != "in" || got[0].Waiting != 2 || got[0].Orphaned {
		t.Errorf("got the outbox %+v, want 2 messages for the endpoint in", got)
	}
}

func TestScheduledMessagesAreImportedAndSkippedWhileLocked(t *testing.T) {
	ctx, url := t.Context(), postgres.New(t, "fsync=off").Database(t)
	file := journaled(t, onPostgres(storingService, url))
	sqlite := holdJournal(t)
	addScheduled(t, sqlite)
	if err := sqlite.Close(); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "Imported 4 waiting messages and", "journal", "import", file, "retries.db")

	pool := postgres.Pool(t, url)
	j, err := pgjournal.Open(ctx, pool, "orders")
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close(ctx)
	tx, err := pool.Begin(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback(ctx)
	if _, err := host.CancelScheduledTx(ctx, j.Tx(tx), "reminder"); err != nil {
		t.Fatal(err)
	}
	expect(t, 1, "Cancelled 3 scheduled messages.\nSkipped 1 scheduled message", "scheduled", "cancel", file, "--all", "--yes")
	checkScheduled(t, url, "name:reminder") // the CLI must find the service, although this message is its only data
}

func TestStoppedServiceIsFoundByItsScheduledMessages(t *testing.T) {
	url := postgres.New(t, "fsync=off").Database(t)
	pool := postgres.Pool(t, url)
	j, err := pgjournal.Open(t.Context(), pool, "orders")
	if err != nil {
		t.Fatal(err)
	}
	scheduletest.Add(t, j, core.Destination{Endpoint: "in", Name: "events"}, map[string]string{"reminder-7": "pay"})
	if err := j.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Simulate a service that has never relayed an outbox, and so has no row in longshore.relays.
	if _, err := pool.Exec(t.Context(), "DELETE FROM longshore.relays"); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "reminder-7", "scheduled", "list", url)
}
