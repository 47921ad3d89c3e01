// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/golden"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/pluginapi"
)

// sampleRetries returns a waiting retry, and a parked dead letter for a removed endpoint.
func sampleRetries() []host.JournalEntry {
	due := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	return []host.JournalEntry{{
		Due: due, Attempt: 1,
		Copy: host.Copy{
			To: core.Destination{Endpoint: "in", Name: "orders"}, Purpose: pluginapi.PurposeRetry, Endpoint: "in", Subscription: "orders",
			Message: core.Message{Payload: []byte(`{"id":1,"address":"Pier 4","note":"leave it at the gate"}`)},
		},
	}, {
		Due: due, Attempt: 3, Failures: 2, Reason: "not\nauthorized",
		Copy: host.Copy{
			To: core.Destination{Endpoint: "old", Name: "dead\t"}, Purpose: pluginapi.PurposeDeadLetter, Endpoint: "in", Subscription: "refunds",
			History: []dlq.Attempt{{Number: 3, Time: due, Error: "card\ndeclined"}},
			Message: core.Message{Payload: []byte("\x1b[2J\xff\x00"), Headers: core.Headers{{Name: "note\a", Value: []byte("café\n")}}},
		},
	}}
}

func addRetries(t *testing.T, j *journal.Journal, entries []host.JournalEntry) {
	t.Helper()
	if _, err := j.Write(t.Context(), host.JournalBatch{Add: entries}); err != nil {
		t.Fatal(err)
	}
}

func listRetries(t *testing.T, args ...string) (page retries.Page) {
	t.Helper()
	out := expect(t, 0, "", append([]string{"retries", "list", "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(out), &page); err != nil {
		t.Fatal(err)
	}
	return page
}

func retryIDs(t *testing.T, file string) string {
	t.Helper()
	var ids []string
	for _, r := range listRetries(t, file).Retries {
		ids = append(ids, r.ID)
	}
	return strings.Join(ids, " ")
}

func TestRetriesRunAndCancelBeforeAndAfterACrash(t *testing.T) {
	file := journaled(t, journaledService)
	cmd := command(t, "run", file)
	var out, errs logtest.Log
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("[orders] a\n[orders] b\n[orders] c\n[orders] d\n"), &out, &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	errs.Await(t, "L-ERR")
	waittest.Until(t, "four retries are stored", func() bool { return retryIDs(t, file) == "1 2 3 4" })
	expect(t, 0, "Cancelled 1 retry.", "retries", "cancel", file, "1")
	expect(t, 0, "Made 1 retry due now.", "retries", "run-now", file, "2")
	waittest.Until(t, "two retries remain", func() bool { return retryIDs(t, file) == "3 4" })
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()

	expect(t, 0, "Cancelled 1 retry.", "retries", "cancel", file, "3")
	expect(t, 0, `"changed": 1`, "retries", "run-now", file, "--all", "-o", "json")
	got := append(payloadsByKey(t, out.String())["shipped"], payloadsByKey(t, expect(t, 0, "", "run", file))["shipped"]...)
	if diff := cmp.Diff([]string{"b", "d"}, got); diff != "" {
		t.Errorf("shipped (-want +got):\n%s", diff)
	}
	expect(t, 0, "The journal is empty.", "retries", "list", file)
}

func TestRetriesListStartsWithTheFailingHandlersOfTheRunningService(t *testing.T) {
	file := journaled(t, journaledService)
	cmd := command(t, "run", file)
	var errs logtest.Log
	cmd.Stdin, cmd.Stderr = strings.NewReader(strings.Repeat("[orders] a\n", 5)), &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	errs.Await(t, "L-ERR")
	waittest.Until(t, "the failures are shared", func() bool { return len(listRetries(t, file).Failing) > 0 })
	expect(t, 0, "The handler of \"orders\" is failing. 5 of its last 5 calls failed (100%). The retries wait in the journal.\nLatest error: ",
		"retries", "list", file)
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	if got := listRetries(t, file).Failing; len(got) > 0 {
		t.Errorf("a service that has crashed has the problems %+v", got)
	}
}

func TestRetriesOutputEscapesMessagesAndMarksOrphans(t *testing.T) {
	want, err := filepath.Abs("testdata/retries.golden")
	if err != nil {
		t.Fatal(err)
	}
	file := journaled(t, journaledService)
	addRetries(t, holdJournal(t), sampleRetries())
	var got string
	for _, args := range [][]string{{"list", file}, {"show", file, "2"}, {"list", file, "--limit=1", "-ojson"}, {"show", file, "2", "-ojson"}} {
		got += expect(t, 0, "", append([]string{"retries"}, args...)...) + "\n"
	}
	got = regexp.MustCompile(`\w+ ago`).ReplaceAllString(got, "TIME ago")
	got = regexp.MustCompile(`(DUE|ago) +`).ReplaceAllString(got, "$1  ") // the column's width varies with the time
	golden.Compare(t, want, []byte(got))
}

func TestRetriesListIsPagedAndFiltered(t *testing.T) {
	file := journaled(t, journaledService)
	addRetries(t, holdJournal(t), slices.Repeat(sampleRetries(), 600))
	for _, tt := range []struct {
		flags, first, next string
		count              int
	}{
		{"", "1", "50", 50},
		{"--after 50 --limit 1150", "51", "", 1150},
		{"--endpoint old", "2", "100", 50},
		{"--subscription orders", "1", "99", 50},
		{"--state parked --after 1190", "1192", "", 5},
	} {
		p := listRetries(t, append(strings.Fields(tt.flags), file)...)
		if len(p.Retries) != tt.count || p.Retries[0].ID != tt.first || p.NextAfter != tt.next {
			t.Errorf("got %d retries and next_after %q, want %+v", len(p.Retries), p.NextAfter, tt)
		}
	}
}

func TestRetriesCancelDeletesOnlyWhatWasConfirmed(t *testing.T) {
	for answer, want := range map[string]string{"y\n": "3 4", "\n": "1 2 3 4"} {
		file := journaled(t, journaledService)
		j := holdJournal(t)
		addRetries(t, j, sampleRetries())
		cmd := command(t, "retries", "cancel", file, "--all")
		var errs logtest.Log
		cmd.Stderr = &errs
		terminal, err := pty.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		defer terminal.Close()
		errs.Await(t, "Permanently delete 2 retries? [y/N]")
		addRetries(t, j, sampleRetries())
		_, _ = terminal.WriteString(answer)
		_, _ = io.Copy(io.Discard, terminal)
		err = cmd.Wait()
		if got := retryIDs(t, file); got != want || (err == nil) != (answer == "y\n") {
			t.Errorf("answer %q: got retries %q and exit %v, want %q", answer, got, err, want)
		}
	}
}

func TestRetriesCancelReportsWhatItLeaves(t *testing.T) {
	file := journaled(t, journaledService)
	j := holdJournal(t)
	addRetries(t, j, sampleRetries())
	expect(t, 2, "add --yes", "retries", "cancel", file, "--all")
	expect(t, 2, "add --yes", "retries", "cancel", file, "--endpoint", "old")
	expect(t, 2, `no such entry "9"`, "retries", "cancel", file, "1", "9")
	expect(t, 0, "Cancelled 1 retry.", "retries", "cancel", file, "--endpoint", "old", "--yes")
	if _, err := j.Claim(t.Context(), host.JournalClaim{Endpoint: "in", Now: time.Now(), Lease: time.Hour, Messages: 1}); err != nil {
		t.Fatal(err)
	}
	expect(t, 1, "Skipped 1 retry that the service is running or publishing.", "retries", "cancel", file, "1")
}

func TestRetriesNeedsOnlyTheJournal(t *testing.T) {
	const rest = `
endpoints:
  in: {transport: not-installed, settings: {password: "${env:LONGSHORE_TEST_UNSET}"}}
subscriptions:
  - {from: in, name: "${env:LONGSHORE_TEST_UNSET}", exec: {command: [not-installed]}}
`
	expect(t, 2, "the service has no journal", "retries", "list", service(t, rest))
	file := journaled(t, `journal: {path: "${env:LONGSHORE_TEST_JOURNAL}"}`+rest)
	expect(t, 2, "LONGSHORE_TEST_JOURNAL is not set", "retries", "list", file)
	t.Setenv("LONGSHORE_TEST_JOURNAL", "retries.db")
	expect(t, 3, "run this command in the service's working directory", "retries", "list", file)
	if files, _ := filepath.Glob("*"); len(files) > 0 {
		t.Errorf("retries list created %v", files)
	}
	holdJournal(t)
	expect(t, 0, "The journal is empty.", "retries", "list", file)
}

func TestRetriesOutputShowsLocalRetriesAndHeldKeys(t *testing.T) {
	want, err := filepath.Abs("testdata/retries-local.golden")
	if err != nil {
		t.Fatal(err)
	}
	file := journaled(t, journaledService)
	at := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	entry := func(subscription, key string, history ...dlq.Attempt) localretry.Entry {
		return localretry.Entry{
			Endpoint: "in", Subscription: subscription, OrderKey: key, Due: at, Attempts: uint64(len(history)), History: history,
			Message: core.Message{Name: "orders/eu", Payload: []byte("x")},
		}
	}
	const binary = "\x1b[2J\t\xff"
	first, second := dlq.Attempt{Number: 1, Time: at, Error: "busy"}, dlq.Attempt{Number: 2, Time: at, Error: "still\nbusy"}
	if err := holdJournal(t).WriteLocal(t.Context(), localretry.Batch{
		DeadLetters: []localretry.DeadLetter{{Letter: dlq.Letter{Endpoint: "in", Subscription: "orders"}, HoldKey: binary}},
		Add: []localretry.Entry{
			entry("orders", "alice", first, second), entry("orders", "alice"), entry("orders", binary), entry("orders", binary), entry("old", "", first),
		},
	}); err != nil {
		t.Fatal(err)
	}
	var got string
	for _, args := range [][]string{
		{"list"}, {"show", "1"}, {"show", "3"}, {"show", "5"}, {"show", "1", "-ojson"}, {"list", "--key", binary, "--limit=1", "-ojson"},
		{"run-now", "2"}, {"cancel", "--key", "alice", "--yes"}, {"list", "--state", "held"},
	} {
		got += expect(t, 0, "", append([]string{"retries", args[0], file}, args[1:]...)...) + "\n"
	}
	got = regexp.MustCompile(`\w+ ago`).ReplaceAllString(got, "TIME ago")
	golden.Compare(t, want, []byte(regexp.MustCompile(`(DUE|ago| -) +`).ReplaceAllString(got, "$1  ")))
}

func TestOperatorReleasesAKeyFromItsRetryAndItsDeadLetter(t *testing.T) {
	t.Setenv("LONGSHORE_ADMIN_TOKEN", "")
	t.Setenv("LONGSHORE_TEST_TOPIC", "orders")
	file := journaled(t, `journal: {path: retries.db}
endpoints:
  in: {transport: pipe, stdio: true}
subscriptions:
  - from: in
    name: ${env:LONGSHORE_TEST_TOPIC}
    exec: grep -v bad
    forward: {to: in, name: shipped}
    by_key: customer
    keep_order: {hold_on_dead_letter: true}
    dead_letter: {store: true}
    max_attempts: 2
    backoff: {delays: [1h], jitter: 0}
`)
	cmd := command(t, "run", file, "--stay-up", "--admin", "127.0.0.1:0")
	line := func(payload string) string {
		return "[orders] rs1:" + base64.StdEncoding.EncodeToString([]byte("\x00\x00\x00\x0ccustomer: a\n"+payload)) + "\n"
	}
	cmd.Stdin = strings.NewReader(line("bad") + line("good"))
	const token = adminToken
	cmd.Env = append(cmd.Env, "LONGSHORE_ADMIN_TOKEN="+token)
	url, _, output := startAdmin(t, cmd)
	awaitResponse(t, url+"api/v1/status", token, `"local_retries":1,"held_keys":1,"held":1`)
	expect(t, 0, "HELD MESSAGES  SNOOZED\norders        in        1              1          1              0\n", "status", url+"#token="+token)
	waittest.Until(t, "both messages are stored", func() bool { return retryIDs(t, file) == "1 2" })
	expect(t, 0, "Local total for orders@in: 1 waiting, 1 held behind 1 key\n", "retries", "list", file)

	expect(t, 0, "Made 1 retry due now.", "retries", "run-now", file, "1")
	awaitResponse(t, url+"api/v1/held-keys", token, `"held":1,"dead_letter":"1"`)
	expect(t, 0, "", "dlq", "delete", file, "1", "--yes")
	output.Await(t, "| shipped |")
}

func TestRetriesMoveGivesARenamedSubscriptionItsRetries(t *testing.T) {
	file := journaled(t, journaledService)
	j := holdJournal(t)
	retry := func(endpoint, payload string) localretry.Entry {
		return localretry.Entry{Endpoint: endpoint, Subscription: "old", Attempts: 1, Due: time.Now(), Message: core.Message{Name: "old", Payload: []byte(payload)}}
	}
	letter := localretry.DeadLetter{Letter: dlq.Letter{Endpoint: "gone", Subscription: "old", Time: time.Now()}}
	batch := localretry.Batch{Add: []localretry.Entry{retry("in", "a"), retry("gone", "b")}, DeadLetters: []localretry.DeadLetter{letter}}
	if err := errors.Join(j.WriteLocal(t.Context(), batch), j.Close()); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"move":                                              "the old name is missing",
		"move --subscription old":                           "the new name is missing",
		"move --endpoint gone --to orders":                  "add --subscription or --destination",
		"move --subscription old --to orders":               `add --endpoint with one of ["gone" "in"]`,
		"move --endpoint in --subscription old --to odrers": `--to "orders" --to-endpoint in`,
		"move --endpoint gone --to-endpoint ni":             `has no endpoint "ni"`,
		"move --from-service shop":                          "this journal has no outbox",
		"cancel --from-service shop":                        "add --outbox",
		"cancel --outbox":                                   "no outbox messages are selected",
		"cancel --outbox --endpoint in --state held":        "takes no IDs or filters of retries",
		"cancel outbox-1":                                   "this journal has no outbox",
		"cancel outbox-1 2":                                 `"2" is not the ID of an outbox message`,
		"cancel outbox-1 --endpoint in":                     "IDs and filters cannot be combined",
		"list --destination orders":                         "add --outbox",
		"list --outbox --after 1":                           "not the ID of an outbox message",
		"move outbox-1":                                     "the new name is missing",
		"move outbox-1 --endpoint in --to orders":           "IDs and old names cannot be combined",
		"park 1":           "holds up no publishes",
		"park outbox-1":    "this journal has no outbox",
		"run-now outbox-1": "outbox-1 is an outbox message",
		"show outbox-1":    "this journal has no outbox",
	} {
		expect(t, 2, want, slices.Concat([]string{"retries"}, slices.Insert(strings.Fields(args), 1, file))...)
	}
	expect(t, 0, "longshore retries move", "doctor", file)
	expect(t, 0, "Moved 1 retry and 1 dead letter.", "retries", "move", file, "--endpoint", "gone", "--to-endpoint", "in")
	expect(t, 0, `"retries": 2`, "retries", "move", file, "--subscription", "old", "--to", "orders", "-o", "json")
	expect(t, 0, "Moved nothing.", "retries", "move", file, "--subscription", "old", "--to", "orders")
	if diff := cmp.Diff([]string{"a", "b"}, payloadsByKey(t, expect(t, 0, "", "run", file))["shipped"]); diff != "" {
		t.Errorf("shipped (-want +got):\n%s", diff)
	}
}

func TestCommandsShowMessagesThatWaitForTheHandler(t *testing.T) {
	file := journaled(t, journaledService)
	e := localretry.Entry{
		Endpoint: "in", Subscription: "orders", Message: core.Message{Name: "orders", Payload: []byte("tea")},
		Due: time.Now(), Awaits: stored.Spool(),
	}
	if err := holdJournal(t).WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{e}}); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "\n  1 waiting for the handler\n", "retries", "list", file)
	expect(t, 0, "local  awaits the handler", "retries", "list", file)
	expect(t, 0, "once the handler has had the earlier messages", "retries", "show", file, "1")
	expect(t, 0, "it waits for the handler", "find", file, "tea")
	expect(t, 0, `"orders" that wait for the handler: 1`, "doctor", file)
}

func TestCommandsWorkOnRetriesThatAwaitADestination(t *testing.T) {
	file := journaled(t, journaledService)
	j := holdJournal(t)
	add := func(subscription, key string, awaits core.Destination) {
		m := core.Message{Name: subscription, Payload: []byte(key)}
		publish := host.Copy{To: core.Destination{Endpoint: awaits.Endpoint, Name: "shipped"}, Message: m}
		data := stored.HostData{Publishes: stored.EncodePublishes([]stored.Outgoing{{Copy: publish}})}
		e := localretry.Entry{
			Endpoint: "in", Subscription: subscription, Message: m, OrderKey: key,
			Due: time.Now().Add(-time.Hour), State: data.Encode(), Awaits: awaits,
		}
		if err := j.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{e}}); err != nil {
			t.Fatal(err)
		}
	}
	topic := core.Destination{Endpoint: "in", Name: "shipped"}
	for _, key := range []string{"alice", "bob", "carol", "dave", "erin"} {
		add("orders", key, topic)
	}
	add("orders", "frank", core.Destination{Endpoint: "uplink"})
	add("old", "grace", topic)
	run := func(command, want string) string {
		t.Helper()
		args := strings.Fields(command)
		args[slices.Index(args, "FILE")] = file
		return expect(t, 0, want, args...)
	}

	for _, tt := range []struct{ command, want string }{
		{"retries list FILE", "\n  5 waiting to publish to shipped@in\n  1 waiting to publish to uplink\n"},
		{"retries list FILE", "local  awaits uplink"},
		{"retries list FILE", "retry 1, which awaits shipped@in"},
		{"retries show FILE 1", "once shipped@in accepts publishes"},
		{"retries show FILE 6 -ojson", `"awaits": "uplink"`},
		{"find FILE --key alice", "it continues once shipped@in accepts publishes\n"},
		{"doctor FILE", `wait to publish to "shipped@in": 5`},
		{"doctor FILE", `"uplink": 1; this service lacks that endpoint`},
	} {
		if out := run(tt.command, tt.want); strings.Contains(out, " ago") {
			t.Errorf("%s shows a due time that does not apply:\n%s", tt.command, out)
		}
	}
	for _, tt := range []struct {
		command string
		left    int
	}{
		{"retries move FILE --subscription old --to orders", 6},
		{"retries cancel FILE 1", 5},
		{"retries run-now FILE 2", 4},
		{"retries park FILE 3", 3},
		{"erase FILE --key dave --yes", 2},
	} {
		run(tt.command, "")
		want := []retries.Wait{{Awaits: "shipped@in", Retries: tt.left}, {Awaits: "uplink", Retries: 1}}
		if got := listRetries(t, file).LocalTotals[0].Waits; !slices.Equal(got, want) {
			t.Errorf("after %s, got %v, want %v", tt.command, got, want)
		}
	}
}
