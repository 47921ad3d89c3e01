// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
)

// journaledService fails each first attempt and waits an hour for the second. It is lossy, so
// its journal stores copies instead of local retries.
const journaledService = `journal: {path: retries.db}
endpoints:
  in: {transport: pipe, stdio: true, settings: {loopback: true}}
subscriptions:
  - from: in
    name: orders
    exec: {command: [sh, -c, '[ "$LONGSHORE_ATTEMPT" = 2 ] && cat']}
    forward: {to: in, name: shipped}
    max_attempts: 2
    backoff: {delays: [1h], jitter: 0}
    lossy: true
`

// journaled writes a service file, and changes to an empty working directory for its journal.
func journaled(t *testing.T, text string) string {
	t.Helper()
	t.Chdir(t.TempDir())
	return service(t, text)
}

// holdJournal opens the journal as a running service does.
func holdJournal(t *testing.T) *journal.Journal {
	t.Helper()
	j, err := journal.Open("retries.db")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = j.Close() })
	return j
}

// expect runs longshore, checks its status and a part of its output, and returns stdout.
func expect(t *testing.T, status int, text string, args ...string) string {
	t.Helper()
	r := call(t, args...)
	if r.status != status || !strings.Contains(r.out+r.err, text) {
		t.Fatalf("%v: got status %d, want %d and %q:\n%s%s", args, r.status, status, text, r.out, r.err)
	}
	return r.out
}

func TestExplainReflectsTheJournalWithoutOpeningIt(t *testing.T) {
	file := journaled(t, journaledService)
	out := expect(t, 0, "Retries wait on disk", "explain", file)
	if files, _ := filepath.Glob("*"); len(files) > 0 {
		t.Errorf("explain created %v", files)
	}
	holdJournal(t)
	expect(t, 0, out, "explain", file)
}

// onPostgres returns the service file text with its journal replaced by the PostgreSQL database at url.
func onPostgres(text, url string) string {
	_, rest, _ := strings.Cut(text, "\n")
	return fmt.Sprintf("journal: {postgres: %q, service: orders}\n%s", url, rest)
}

func TestJournalMigratePrintsSQLWithoutADatabase(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		args   string
		status int
		want   string
	}{
		{"--sql", 0, "CREATE SCHEMA longshore"},
		{"--sql --from 1 --to 2 -o json", 0, `"sql": "-- Migrates the schema \"longshore\" from version 1 to 2.`},
		{"--sql --from -1", 2, "cannot migrate from version -1: use 0"},
		{"--sql --from 99", 2, "cannot migrate from version 99"},
		{"--sql --to 0", 2, "cannot migrate to version 0: use a version from 1"},
		{"--sql --to 99", 2, "cannot migrate to version 99"},
		{"--sql --from 2 --to 1", 2, "from version 2 back to 1"},
		{"--sql service.yaml", 2, "remove JOURNAL"},
		{"--to 2 service.yaml", 2, "add --sql"},
	} {
		expect(t, tt.status, tt.want, strings.Fields("journal migrate "+tt.args)...)
	}
}

func TestUnusablePostgresIsNamedWithoutThePassword(t *testing.T) {
	t.Parallel()
	port, release, err := freeport.Reserve() // no server listens on this port
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	for url, want := range map[string]string{
		fmt.Sprintf("postgres://u:hush@127.0.0.1:%d/d", port):       "check that PostgreSQL is running",
		fmt.Sprintf("host=127.0.0.1 port=%d password=hush", port):   "check that PostgreSQL is running",
		fmt.Sprintf("host=127.0.0.1 password=a hush port=%d", port): "invalid connection string",
	} {
		file := service(t, onPostgres(journaledService, url))
		expect(t, 0, "STORE(local,", "explain", file, "-o", "json")
		for _, args := range [][]string{
			{"run", "--config-exit-status=78", "--log-level=debug"}, {"doctor", "-o=json"}, {"dlq", "list"}, {"journal", "migrate"},
		} {
			r := finish(t, command(t, append(args, file)...))
			all := r.out + r.err
			if r.status != 3 || !strings.Contains(all, want) || strings.Contains(all, "hush") || args[0] != "doctor" && !strings.Contains(all, "service.yaml:1:11: ") {
				t.Errorf("%v with %s: got status %d, want 3, the position and %q, without the password:\n%s", args, url, r.status, want, all)
			}
		}
	}
	expect(t, 78, "is not a PostgreSQL URL", "run", "--config-exit-status=78", service(t, onPostgres(journaledService, "mysql://db")))
}

func TestRunRefusesAnUnusableJournal(t *testing.T) {
	t.Run("in use", func(t *testing.T) {
		file := journaled(t, journaledService)
		holdJournal(t)
		expect(t, 3, "service.yaml:1:11: journal retries.db: in use by another host", "run", file)
	})
	t.Run("missing directory", func(t *testing.T) {
		file := journaled(t, strings.Replace(journaledService, "retries.db", "state/retries.db", 1))
		expect(t, 3, "create the directory state", "run", file)
	})
	t.Run("another file", func(t *testing.T) {
		file := journaled(t, journaledService)
		filetest.Write(t, "retries.db", "notes")
		expect(t, 3, "is not a journal", "run", file)
		if got, _ := os.ReadFile("retries.db"); string(got) != "notes" {
			t.Errorf("the file now holds %q", got)
		}
	})
}
