// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/retries"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// storingService has a handler that fails until the file "fixed" exists. After that, the handler records
// each message, but blocks on order-12 while the file "stall" exists. It is lossy, so a message
// gets one attempt.
const storingService = `journal: {path: retries.db, dead_letter_retention: 720h}
endpoints:
  in: {transport: pipe, stdio: true}
subscriptions:
  - from: in
    name: orders
    exec:
      command:
        - sh
        - -c
        - |
          read m; [ -e fixed ] || exit 1
          if [ "$m" = order-12 ] && [ -e stall ]; then
            touch stalled; while [ -e stall ]; do sleep 0.02; done; exit 1
          fi
          echo "$m" >> handled
    dead_letter: {store: true}
    lossy: true
`

// dlqJSON runs a dlq command and decodes its output.
func dlqJSON[T any](t *testing.T, args ...string) (result T) {
	t.Helper()
	if err := json.Unmarshal([]byte(expect(t, 0, "", slices.Concat([]string{"dlq"}, args, []string{"-o", "json"})...)), &result); err != nil {
		t.Fatal(err)
	}
	return result
}

func TestSIGKILLDuringAReplayLosesNoDeadLetter(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file := journaled(t, storingService)
	var input, want string
	for i := range 20 {
		input, want = input+fmt.Sprintf("[orders] order-%d\n", i), want+fmt.Sprintf("order-%d\n", i)
	}
	if r := run(t, file, input); r.status != 0 {
		t.Fatal(r.err)
	}

	cmd, errs := command(t, "run", file), new(logtest.Log)
	_, err := cmd.StdinPipe() // an open standard input keeps the service running
	cmd.Stderr = errs
	check(errors.Join(err, cmd.Start()))
	errs.Await(t, "host is ready")
	expect(t, 1, "0 succeeded, 5 failed, 15 pending (stopped)", "dlq", "replay", file, "--all", "--yes")

	check(errors.Join(os.WriteFile("fixed", nil, 0o600), os.WriteFile("stall", nil, 0o600)))
	expect(t, 0, "1 succeeded, 0 failed, 0 pending (done)", "dlq", "replay", file, "1")
	expect(t, 0, "Replay 3", "dlq", "replay", file, "--group", "1", "--yes", "--no-wait")
	waittest.Until(t, "the replay reaches order-12", func() bool { _, err := os.Stat("stalled"); return err == nil })
	waittest.Until(t, "the replay's progress is recorded", func() bool { return dlqJSON[retries.LetterPage](t, "list", file).Total == 8 })
	check(cmd.Process.Kill())
	_ = cmd.Wait()
	expect(t, 0, "11 succeeded, 0 failed, 8 pending (waiting for the service to start)", "dlq", "replays", file)

	check(os.Remove("stall"))
	r := run(t, file, "")
	if got, _ := os.ReadFile("handled"); r.status != 0 || string(got) != want {
		t.Errorf("status %d, handled:\n%s%s", r.status, got, r.err)
	}
	expect(t, 0, "No dead letters found", "dlq", "list", file)
}

func TestReplayShowsWhyItWaits(t *testing.T) {
	file := journaled(t, storingService)
	if r := run(t, file, "[orders] a\n"); r.status != 0 {
		t.Fatal(r.err)
	}
	slow := service(t, storingService+"    max_attempts: 2\n    backoff: {delays: [10m], jitter: 0}\n")
	defer background(t, "host is ready", "run", slow, "--stay-up")(true)
	cmd, errs := command(t, "dlq", "replay", "retries.db", "1"), new(logtest.Log)
	cmd.Stderr = errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	errs.Await(t, "Press Ctrl-C")
	ended := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait())
	if cmd.ProcessState.ExitCode() != 130 {
		t.Errorf("got %v, want status 130", ended)
	}
	if want := `1 waiting for a retry; the first is due at \S+ \(in \d+m\d+s\) and failed with: .*status 1`; !regexp.MustCompile(want).MatchString(errs.String()) {
		t.Errorf("got %q, want %s", errs, want)
	}
	expect(t, 0, "1 pending (running)\n  1 waiting for a retry", "dlq", "replays", "retries.db")
}

func TestDLQCommandsOnAStoppedService(t *testing.T) {
	file := journaled(t, storingService)
	j, at := holdJournal(t), time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	var letters []dlq.Letter
	for i, text := range []string{"order 17 is late", "order 18 is late", "\x1b[2J\xff"} {
		letters = append(letters, dlq.Letter{
			Endpoint: "in", Subscription: "orders", Time: at.AddDate(0, 0, i), Error: text, Message: core.Message{Payload: []byte(text)},
			Details: dlq.Details{History: []dlq.Attempt{{Number: 1, Time: at, Error: text}}},
		})
	}
	if _, err := j.Write(t.Context(), host.JournalBatch{DeadLetters: letters}); err != nil || j.Close() != nil {
		t.Fatal("store letters:", err)
	}
	for _, c := range []struct {
		args   string
		status int
		want   string
	}{
		{"list", 0, "1      2      orders@in     order * is late"},
		{"list --limit 1 --error late", 0, "2 dead letters match. Continue with --after 1."},
		{"list --since yesterday", 2, "use an age such as 48h"},
		{"show 3", 0, `Attempt 1      2020-01-02T03:04:05Z \x1b[2J`},
		{"export --since 2020-01-04", 0, `"payload":{"base64":"G1sySv8="}`},
		{"replay --all --rate NaN", 2, "use a positive number"},
		{"replay --all", 2, "add --yes to replay 3 dead letters"},
		{"replay --all --dry-run", 0, "Would replay 3 dead letters"},
		{"replay 1 2", 0, "Replay 1 to orders@in: 0 succeeded, 0 failed, 2 pending (waiting for the service to start)"},
		{"replay 1", 0, "already in a replay"},
		{"cancel 1", 0, "2 pending (cancelled)"},
		{"delete --yes", 2, "no dead letters are selected"},
		{"delete 1", 2, "add --yes to permanently delete 1 dead letter"},
		{"delete 1 9 --yes", 2, "nothing was changed"},
		{"delete --all --yes --dry-run", 0, "Would permanently delete 3 dead letters"},
		{"delete --until 2020-01-03 --yes", 0, "Deleted 1 dead letter."},
		{"delete --all --yes -o json", 0, `"deleted": 2`},
	} {
		if out := expect(t, c.status, c.want, slices.Insert(strings.Fields("dlq "+c.args), 2, file)...); strings.Contains(out, "\x1b") {
			t.Errorf("%s printed a control character", c.args)
		}
	}
}

func TestCollectedDeadLettersBelongToTheNamedSubscription(t *testing.T) {
	file := journaled(t, storingService+"  - {from: in, name: dead, collect_dead_letters: {name: orders}}\n")
	r := run(t, file, "[dead] old\n")
	if l := dlqJSON[retries.Letter](t, "show", file, "1"); l.Subscription != "orders" || *l.Payload.Text != "old" {
		t.Errorf("got %+v\n%s", l, r.err)
	}
}
