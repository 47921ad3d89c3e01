// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/golden"
	"github.com/longshore-go/longshore/internal/testkit/scheduletest"
)

const oddName = "a/b, 'c' $(d)\t\x1b[2J"

// addScheduled stores an unnamed scheduled message with ID 1, and three named ones. The last one's endpoint
// is not in the service file.
func addScheduled(t *testing.T, j *journal.Journal) {
	t.Helper()
	to := core.Destination{Endpoint: "in", Name: "shipped"}
	unnamed := host.Copy{To: to, Message: core.Message{Name: to.Name, Payload: []byte("unnamed")}}
	addRetries(t, j, []host.JournalEntry{{Due: time.Date(2098, 1, 2, 3, 4, 5, 0, time.UTC), Copy: unnamed}})
	scheduletest.Add(t, j, to, map[string]string{oddName: "odd", "reminder": "remind"})
	scheduletest.Add(t, j, core.Destination{Endpoint: "old", Name: "shipped"}, map[string]string{"timeout": "expire"})
}

func checkScheduled(t *testing.T, file string, want ...string) {
	t.Helper()
	var page retries.ScheduledPage
	if err := json.Unmarshal([]byte(expect(t, 0, "", "scheduled", "list", file, "-ojson")), &page); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range page.Messages {
		got = append(got, m.ID)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("scheduled (-want +got):\n%s", diff)
	}
}

func TestScheduledOutputEscapesNamesAndMarksOrphans(t *testing.T) {
	want, err := filepath.Abs("testdata/scheduled.golden")
	if err != nil {
		t.Fatal(err)
	}
	file := journaled(t, journaledService)
	addScheduled(t, holdJournal(t))
	var got string
	for _, args := range [][]string{
		{"scheduled", "list", "--limit=2"}, {"scheduled", "list", "--after", "name:" + oddName}, {"scheduled", "show", "--name", oddName},
		{"scheduled", "list", "--name", "reminder", "-ojson"}, {"retries", "list"}, {"retries", "list", "--message-id", "timer", "--limit=1"},
	} {
		got += expect(t, 0, "", slices.Insert(args, 2, file)...) + "\n"
	}
	got = regexp.MustCompile(`in \d+h\w+`).ReplaceAllString(got, "in TIME")
	golden.Compare(t, want, []byte(regexp.MustCompile(`(DUE|TIME\)?) +`).ReplaceAllString(got, "$1  ")))
}

func TestRetriesCommandsLeaveScheduledMessagesAloneUnlessAsked(t *testing.T) {
	file := journaled(t, journaledService)
	j := holdJournal(t)
	addScheduled(t, j)
	addRetries(t, j, sampleRetries())
	expect(t, 0, "Made 2 retries due now.\nLeft out 4 scheduled messages.", "retries", "run-now", file, "--all")
	expect(t, 0, "Cancelled 1 retry.\nLeft out 1 scheduled message.", "retries", "cancel", file, "--endpoint", "old", "--yes")
	expect(t, 0, "Cancelled 1 retry.\nLeft out 4", "retries", "cancel", file, "--all", "--yes")
	checkScheduled(t, file, "1", "name:"+oddName, "name:reminder", "name:timeout")

	expect(t, 0, "Would cancel 3 messages.", "retries", "cancel", file, "--message-id", "timer", "--dry-run")
	expect(t, 0, "Cancelled 2 messages.", "retries", "cancel", file, "1", "name:reminder")
	expect(t, 0, "Cancelled 2 scheduled messages.", "retries", "cancel", file, "--state", "scheduled", "--yes")
	checkScheduled(t, file)
}

func TestScheduledCommandsRefuseRetriesAndUnclearSelections(t *testing.T) {
	file := journaled(t, journaledService)
	j := holdJournal(t)
	addScheduled(t, j)
	addRetries(t, j, sampleRetries())
	for args, want := range map[string]string{
		"cancel --yes":                   "no scheduled messages are selected",
		"cancel --all":                   "add --yes to delete the scheduled messages",
		"cancel --all --name=":           "give a name",
		"cancel --all --name reminder":   "cannot be combined",
		"cancel reminder":                "give a name with --name",
		"cancel 1 --name remind":         `"name:remind" among the scheduled messages`,
		"send-now --all":                 "add --yes to send the scheduled messages",
		"send-now 2":                     `"2" among the scheduled messages`,
		"show 1 --name reminder":         "expected JOURNAL and one ID",
		"cancel --endpoint in --name in": "cannot be combined",
	} {
		expect(t, 2, want, slices.Concat([]string{"scheduled"}, slices.Insert(strings.Fields(args), 1, file))...)
	}
	expect(t, 0, "Cancelled 4 scheduled messages.", "scheduled", "cancel", file, "--all", "--yes")
	if got := retryIDs(t, file); got != "2 3" {
		t.Errorf("got the retries %q, want 2 and 3", got)
	}
}

func TestScheduledMessagesAreMovedCancelledAndSentNow(t *testing.T) {
	file := journaled(t, journaledService)
	j := holdJournal(t)
	addScheduled(t, j)
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	report := expect(t, 0, `lacks the endpoint "old", so it cannot send its scheduled messages (1)`, "doctor", file)
	if !strings.Contains(report, "messages that wait for their time: 3") || strings.Contains(report, "stored messages") {
		t.Errorf("want 3 more scheduled messages and no other orphans:\n%s", report)
	}
	expect(t, 0, "Moved 1 scheduled message.", "retries", "move", file, "--endpoint", "old", "--to-endpoint", "in")
	expect(t, 0, "Cancelled 1 scheduled message.", "scheduled", "cancel", file, "--name", oddName, "name:"+oddName)
	expect(t, 0, "Made 3 scheduled messages due now.", "scheduled", "send-now", file, "--endpoint", "in", "--yes")
	checkScheduled(t, file, "1", "name:reminder", "name:timeout")
	if got := payloadsByKey(t, expect(t, 0, "", "run", file))["shipped"]; len(got) != 3 {
		t.Errorf("shipped %q, want 3 messages", got)
	}
}
