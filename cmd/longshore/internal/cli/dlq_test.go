// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"database/sql"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/pluginapi"
)

// step is a command line with its expected exit status and a substring of its expected output.
type step struct {
	args   string
	status int
	want   string
}

func runSteps(t *testing.T, steps ...step) {
	t.Helper()
	for _, s := range steps {
		status, out, errs := call(t, strings.Fields(s.args)...)
		// Ignore the width of columns.
		got := regexp.MustCompile(` +`).ReplaceAllString(errs+out, " ")
		if status != s.status || !strings.Contains(got, s.want) || strings.Contains(got, "hush") {
			t.Errorf("%s: got status %d, want %d and %q without a secret:\n%s", s.args, status, s.status, s.want, got)
		}
	}
}

func writeJournal(t *testing.T, path string, b host.JournalBatch) {
	t.Helper()
	j, err := journal.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err = j.Write(t.Context(), b); errors.Join(err, j.Close()) != nil {
		t.Fatal("write the journal:", err)
	}
}

// stoppedService creates service.yaml and its journal "store" in a new working directory. The
// journal has a dead letter of orders, one of a removed subscription, and a parked copy.
func stoppedService(t *testing.T) {
	t.Chdir(t.TempDir())
	filetest.Write(t, "service.yaml", `journal: {path: store}
endpoints: {in: {transport: pipe}}
subscriptions: [{from: in, name: orders, exec: cat}, {from: in, name: a@b/c, exec: cat}]
`)
	at := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	history := dlq.Details{History: []dlq.Attempt{{Number: 1, Time: at, Error: "late"}}}
	headers := core.Headers{{Name: "Tenant", Value: []byte("north")}, {Name: "trace", Value: []byte("t")}, {Name: "authorization", Value: []byte("hush")}}
	writeJournal(t, "store", host.JournalBatch{
		DeadLetters: []dlq.Letter{
			{MessageID: "m1", Endpoint: "in", Subscription: "orders", Time: at, Error: "late", Details: history, Message: core.Message{Headers: headers, Payload: []byte("alice")}},
			{MessageID: "m2", Endpoint: "in", Subscription: "gone", Time: at, Error: "odd", Message: core.Message{Payload: []byte{0xff, 0}}},
		},
		Add: []host.JournalEntry{{Due: at, Attempt: 1, Failures: 1, Reason: "refused", Copy: host.Copy{
			To: core.Destination{Endpoint: "old", Name: "x"}, Purpose: pluginapi.PurposeRetry, Endpoint: "in", Subscription: "refunds",
			Message: core.Message{Headers: core.Headers{{Name: core.IDHeader, Value: []byte("m3")}}},
		}}},
	})
}

func TestJournalPathStandsInForTheServiceFile(t *testing.T) {
	stoppedService(t)
	runSteps(t,
		step{"dlq list store", 0, "orders@in"},
		step{"retries list service.yaml -o json", 0, `"orphaned": true`},
		step{"retries list store", 0, "Total for old: 0 waiting, 1 parked\n"},
		step{"journal import store other.db", 2, "the first argument is a SQLite file"},
		step{"dlq list store --service orders", 2, "applies only to a PostgreSQL URL"},
	)
}

func TestWrongJournalIsRefusedAndNothingIsCreated(t *testing.T) {
	t.Chdir(t.TempDir())
	filetest.Write(t, "empty.db", "")
	filetest.Write(t, "zeros.db", strings.Repeat("\x00", 4096))
	db, err := sql.Open("sqlite", "other.db")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := db.Exec("PRAGMA journal_mode = WAL; CREATE TABLE t (x)"); errors.Join(err, db.Close()) != nil {
		t.Fatal("create a database:", err)
	}
	runSteps(t,
		step{"dlq list missing.db", 2, `there is no file "missing.db"`},
		step{"dlq import empty.db -", 2, `"empty.db" is empty`},
		step{"retries list zeros.db", 2, "is damaged or is not a journal"},
		step{"retries list other.db", 3, "another application's SQLite database"},
	)
	if files, _ := filepath.Glob("*"); !slices.Equal(files, []string{"empty.db", "other.db", "zeros.db"}) {
		t.Errorf("got the files %v", files)
	}
}

func TestMisplacedPasswordIsNotPrinted(t *testing.T) {
	stoppedService(t)
	runSteps(t,
		step{"dlq list postgres://app:hush@x@127.0.0.1/db", 2, "ambiguous @"},
		step{"dlq list postgres://app:hush@127.0.0.1:port/db", 3, "invalid connection string"},
		step{"dlq list mysql://app:hush@127.0.0.1/db", 2, "is not a PostgreSQL URL"},
		step{"dlq list app:hush@127.0.0.1/db", 2, "is not a PostgreSQL URL"},
		step{"explain postgres://app:hush@127.0.0.1/db", 2, "a database address instead of a file"},
		step{"dlq postgres://app:hush@127.0.0.1/db", 2, "unknown command"},
		step{"dlq show 17 postgres://app:hush@127.0.0.1/db", 2, "JOURNAL is missing: give it first"},
		step{"dlq show store postgres://app:hush@127.0.0.1/db", 2, "invalid ID"},
		step{"dlq delete dbname=db password=hush", 2, "invalid ID"},
		step{"dlq import store postgres://app:hush@127.0.0.1/db", 2, "expected JOURNAL and then FILE"},
		step{"dlq list store --service postgres://app:hush@127.0.0.1/db", 2, "--service"},
	)
}

func TestSearchSelectsOnlyMatches(t *testing.T) {
	stoppedService(t)
	runSteps(t,
		step{"dlq list store --text alice -o json", 0, `"total": 1`},
		step{"dlq list store --text nobody -o json", 0, "\"total\": 0,\n \"groups\": []"},
		step{"dlq list store --after 1 -o json", 0, `"total": 2`},
		step{"dlq delete store --text north --dry-run", 0, "Would permanently delete 1 dead letter."},
		step{"retries cancel store --message-id m1 --dry-run", 0, "Would cancel 0 retries."},
		step{"retries cancel store --message-id m3 --dry-run", 0, "Would cancel 1 retry."},
		step{"retries show store 1", 0, "Message ID m3"},
	)
}

func TestListContinuesAfterAPageThatWasCutBySize(t *testing.T) {
	t.Chdir(t.TempDir())
	large := dlq.Letter{Endpoint: "in", Subscription: "orders", Message: core.Message{Payload: make([]byte, 16<<20)}}
	writeJournal(t, "store", host.JournalBatch{DeadLetters: []dlq.Letter{large, {Endpoint: "in", Subscription: "orders"}}})
	runSteps(t, step{"dlq list store -o json", 0, `"total": 2`})
}

func TestMistypedNameListsTheKnownOnesOnStandardError(t *testing.T) {
	stoppedService(t)
	for args, want := range map[string]string{
		"dlq list store --subscription order":                   `subscription "order". Known subscriptions: ["gone" "orders" "refunds"]`,
		"dlq export service.yaml --subscription order":          `["a@b/c" "gone" "orders" "refunds"]`,
		"retries cancel store --endpoint inn --yes":             `endpoint "inn". Known endpoints: ["in" "old"]`,
		"dlq list service.yaml --subscription a@b/c":            "",
		"retries list store --subscription refunds":             "",
		"retries list store --subscription gone --endpoint old": "",
	} {
		status, out, errs := call(t, strings.Fields(args)...)
		if status != 0 || !strings.Contains(errs, want) || want == "" && errs != "" || strings.Contains(out, "Known") {
			t.Errorf("%s: got status %d, %q and %q, want 0 and %q", args, status, out, errs, want)
		}
	}
}

func TestEditChangesTheMessageAndKeepsTheOriginal(t *testing.T) {
	stoppedService(t)
	filetest.Write(t, "payload", "carol")
	filetest.Write(t, "nothing", "")
	runSteps(t,
		step{"dlq edit store 1", 2, "nothing to change"},
		step{"dlq edit store 1 --payload x --payload-file payload", 2, "cannot be combined"},
		step{"dlq edit store 1 --payload-file nothing", 2, "--payload-file is empty"},
		step{"dlq edit store 1 --remove-header tennant", 2, `no header "tennant"`},
		step{"dlq edit store 1 --set-header \xff:1", 2, "invalid header"},
		step{"dlq edit store 9 --payload x", 2, "no such entry"},
		step{"dlq edit store 1 --payload bob --set-header tenant:south", 0, "Edited dead letter 1."},
		step{"dlq edit store 1 --remove-header trace", 0, "Edited dead letter 1."},
		step{"dlq show store 1", 0, "late\nHeader authorization: (redacted; use --output json)\nHeader tenant: south\nPayload bytes 3\nPayload bob\nEdited "},
		step{"dlq edit store 1 --payload-file payload --replay", 0, "Edited dead letter 1.\nReplay 1 to orders@in: 0 succeeded, 0 failed, 1 pending"},
		step{"dlq show store 1", 0, "Payload carol\n"},
		step{"dlq show store 1", 0, "Original payload alice\n"},
		step{"dlq edit store 1 --payload=", 2, "replay"},
	)
}

func TestReplayChecksItsTargetAgainstTheServiceFile(t *testing.T) {
	stoppedService(t)
	runSteps(t,
		step{"dlq replay service.yaml 2 --to order", 2, `no subscription "order" on the endpoint "in"`},
		step{"dlq replay service.yaml 1 --to-endpoint out", 2, `--to "a@b/c" --to-endpoint in`},
		step{"dlq replay service.yaml --all --dry-run", 0, `no subscription "gone" on the endpoint "in". Use dlq replay with one of:` + "\n --to"},
		step{"dlq replay service.yaml 2 --to a@b/c", 0, "Replay 1 to a@b/c@in: 0 succeeded"},
	)
	if _, _, errs := call(t, "dlq", "replay", "service.yaml", "1"); errs != "" {
		t.Errorf("got the note %q, want none because the subscription exists", errs)
	}
}

func TestImportRestoresAnExportOnce(t *testing.T) {
	stoppedService(t)
	writeJournal(t, "new", host.JournalBatch{})
	runSteps(t, step{"dlq edit store 1 --payload bob", 0, "Edited"})
	_, exported, _ := call(t, "dlq", "export", "store")
	filetest.Write(t, "good", exported)
	filetest.Write(t, "bad", exported+"oops\n")
	runSteps(t,
		step{"dlq import good new", 2, "is an export"},
		step{"dlq import new bad", 2, "import bad: line 3: "},
		step{"dlq import new good", 0, "Imported 2 dead letters.\n"},
		step{"dlq import new good", 0, "Imported 0 dead letters.\nSkipped 2 already stored."},
		step{"dlq import store good -o json", 0, `"added": 0`},
	)
	if _, got, _ := call(t, "dlq", "export", "new"); got != exported {
		t.Errorf("got\n%swant\n%s", got, exported)
	}
}
