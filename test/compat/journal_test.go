// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// journaledService is a service file without a broker. Its argument is the journal's settings.
const journaledService = `
journal: {%s}
endpoints:
  bus: {transport: pipe, stdio: true}
subscriptions:
  - {from: bus, name: input, forward: {to: bus, name: output}}
`

func TestSQLiteJournalsListAndRunTheirStoredWork(t *testing.T) {
	t.Parallel()
	each(t, "releases/*/sqlite.db", func(t *testing.T, path string) {
		t.Parallel()
		checkSQLite(t, filepath.Dir(path))
	})
	each(t, "releases/*/named-sqlite.db", func(t *testing.T, path string) {
		t.Parallel()
		checkNamedSQLite(t, filepath.Dir(path))
	})
}

func TestToolsLeaveAnOldSQLiteFormatToJournalMigrate(t *testing.T) {
	t.Parallel()
	const recorded = "testdata/releases/2fb84b73/sqlite.db"
	path := copySQLite(t, recorded)
	service := filetest.Temp(t, "service.yaml", fmt.Appendf(nil, journaledService, fmt.Sprintf("path: %q", path)))
	const advice = `run "longshore journal migrate"`
	wantExit(t, 3, advice, "retries", "list", path)
	wantExit(t, 3, advice, "find", service, "alice")
	wantExit(t, 3, advice, "erase", path, "--key", "alice", "--yes")
	wantExit(t, 0, "will be migrated", "doctor", service)
	if !bytes.Equal(read(t, path), read(t, recorded)) {
		t.Error("a tool has changed the file")
	}
	wantExit(t, 0, "Migrated the schema from version 5 to", "journal", "migrate", service)
	wantExit(t, 0, "up to date", "journal", "migrate", path)
}

// wantExit runs the CLI, and checks its exit status and a part of its output.
func wantExit(t *testing.T, status int, text string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "longshore"), args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), text) {
		t.Errorf("longshore %s: got %v, want status %d and %q:\n%s", strings.Join(args, " "), err, status, text, out)
	}
}

func checkNamedSQLite(t *testing.T, release string) {
	path := copySQLite(t, filepath.Join(release, "named-sqlite.db"))
	j, admin := openSQLite(t, path)
	wantListing(t, path, filepath.Join(release, "named-sqlite.json"))
	newShop(t, j, admin).resumeNamed()
}

func checkSQLite(t *testing.T, release string) {
	path := migratedSQLite(t, filepath.Join(release, "sqlite.db"))
	wantListing(t, path, filepath.Join(release, "sqlite.json"))

	j, admin := openSQLite(t, path)
	s := newShop(t, j, admin)
	s.resume()
	s.wantEmptyJournal()
}

func copySQLite(t *testing.T, stored string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "sqlite.db")
	check(t, os.WriteFile(path, read(t, stored), 0o600))
	return path
}

// migratedSQLite returns a copy of a recorded journal, which the CLI has migrated.
func migratedSQLite(t *testing.T, stored string) string {
	t.Helper()
	path := copySQLite(t, stored)
	longshore(t, "", "", "journal", "migrate", path)
	return path
}

func openSQLite(t *testing.T, path string) (*journal.Journal, *journal.Admin) {
	t.Helper()
	j, err := journal.Open(path)
	check(t, err)
	t.Cleanup(func() { j.Close() })
	admin, err := journal.OpenAdmin(path)
	check(t, err)
	t.Cleanup(func() { admin.Close() })
	return j, admin
}

// resume starts the shop on a recorded journal, and checks that it finishes the work that
// [shop.leaveWork] stored there.
func (s *shop) resume() {
	t := s.t
	_, err := s.admin.RunNow(t.Context(), journal.Filter{})
	check(t, err)
	if got := s.entries(scheduled); len(got) != 1 || time.Until(got[0].Due) < century/2 {
		t.Fatalf("after running all retries, got the scheduled messages %v, want the reminder at its time", got)
	}
	_, err = s.admin.RunNow(t.Context(), scheduled)
	check(t, err)
	hosttest.Start(t, s.host)

	retry := s.wantPublished("emails/retry", "email")[0]
	wantSampleHeaders(t, retry.Headers)
	if got := retry.Header(core.CountHeader); got != "1" {
		t.Errorf("got the retry count %q, want 1", got)
	}
	parked := s.wantPublished("audits/dead", "audit")[0]
	wantSampleHeaders(t, parked.Headers)
	if got := parked.Header(core.ReasonHeader); got != errOutOfStock.Error() {
		t.Errorf("got the dead letter's reason %q, want %q", got, errOutOfStock)
	}
	s.wantPublished("reminders", "reminder")
	s.wantCalls("invoices", "invoice \x00\xff, attempt 2")
	s.wantCalls("alice", "alice 1, attempt 2", "alice 2, attempt 1", "alice 3, attempt 1")
	s.wantCalls("orders", "order 3, attempt 1") // this dead letter's replay was requested while no host was running

	// The key bob is blocked by a stored dead letter, so a new message must wait too.
	s.deliver("accounts", sample("bob 4").With("partition-key", "bob"))
	s.wantCalls("bob")

	_, err = s.admin.RequestReplay(t.Context(), journal.DeadLetterFilter{}, dlq.ReplayOptions{})
	check(t, err)
	s.wantCalls("bob", "bob 1, attempt 1", "bob 2, attempt 1", "bob 3, attempt 1", "bob 4, attempt 1")
	s.wantCalls("orders", "order 3, attempt 1", "order 1, attempt 1", "order 2 edited, attempt 1")
}

// resumeNamed starts the shop on a stored journal, and cancels, replaces and sends its named messages.
func (s *shop) resumeNamed() {
	t := s.t
	hosttest.Start(t, s.host)
	cancelled, err := s.host.CancelScheduled(t.Context(), "to-cancel")
	check(t, err)
	if !cancelled {
		t.Error("the cancel found nothing")
	}
	_, err = s.reminders.Publish(t.Context(), []byte("replacement"), host.WithScheduleName("to-replace"), host.WithSendAt(time.Now()))
	check(t, err)
	s.wantPublished("reminders", "replacement")

	_, err = s.admin.RunNow(t.Context(), scheduled)
	check(t, err)
	s.wantEmptyJournal()
	kept := s.wantPublished("reminders", "replacement", "for-zoë")[1]
	if got, want := kept.Header("Signature"), "\x00\xff"; got != want {
		t.Errorf("got the signature %q, want %q", got, want)
	}
}

func (s *shop) wantEmptyJournal() {
	s.t.Helper()
	waittest.Until(s.t, "the journal is empty", func() bool {
		keys, err := s.admin.HeldKeys(s.t.Context(), journal.Filter{}, 1)
		check(s.t, err)
		return len(keys) == 0 && len(s.entries(retries))+len(s.entries(scheduled)) == 0 && len(s.deadLetters()) == 0
	})
}

// wantListing checks a journal, given by its path or URL, against a file that maps
// commands to the JSON that the release printed for them.
func wantListing(t *testing.T, location, file string) {
	t.Helper()
	var listing map[string]any
	check(t, json.Unmarshal(read(t, file), &listing))
	if len(listing) == 0 {
		t.Fatalf("%s has no commands", file)
	}
	for command, want := range listing {
		separateScheduled(want)
		var got any
		check(t, json.Unmarshal(inspect(t, location, command), &got))
		dropNewFields(got, want)
		if diff := cmp.Diff(got, want); diff != "" {
			t.Errorf("longshore %s (-got +want):\n%s", command, diff)
		}
	}
}

// separateScheduled corrects the output of releases up to 0885b0ed, which showed a delayed publish
// as a waiting retry. It sets such a message's state to "scheduled", and removes it from the retry list and totals.
func separateScheduled(output any) {
	isScheduled := func(entry any) bool {
		fields, _ := entry.(map[string]any)
		return fields["kind"] == "publish" && fields["subscription"] == "" && fields["state"] == "waiting"
	}
	fields, _ := output.(map[string]any)
	if isScheduled(fields) {
		fields["state"] = "scheduled"
	}
	if all, ok := fields["retries"].([]any); ok {
		others := slices.DeleteFunc(all, isScheduled)
		totals := fields["totals"].([]any)[0].(map[string]any) // the shop has one endpoint
		fields["retries"], totals["waiting"] = others, totals["waiting"].(float64)-float64(len(all)-len(others))
	}
}

// inspect runs a command such as "dlq show 3" on a journal, and returns its JSON output.
func inspect(t *testing.T, location, command string) []byte {
	t.Helper()
	args := slices.Insert(strings.Fields(command), 2, location, "-o", "json")
	return longshore(t, "", "", args...)
}

// dropNewFields deletes the fields of got that want lacks, because JSON output may grow.
func dropNewFields(got, want any) {
	switch got := got.(type) {
	case map[string]any:
		fields, _ := want.(map[string]any)
		for name, value := range got {
			if old, ok := fields[name]; ok {
				dropNewFields(value, old)
			} else {
				delete(got, name)
			}
		}
	case []any:
		items, _ := want.([]any)
		for i := range min(len(got), len(items)) {
			dropNewFields(got[i], items[i])
		}
	}
}
