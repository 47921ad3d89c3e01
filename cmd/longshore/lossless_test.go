// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// offeredLine matches a line that a refusal offers, and captures it and its field.
var offeredLine = regexp.MustCompile(`(?m)^    (([a-z_]+): .* # .*)$`)

// paste adds an offered line to a service file that ends with its subscription.
func paste(file, line string) string {
	if strings.Contains(line, "# at the top level") {
		return line + "\n" + file
	}
	return file + "    " + line + "\n"
}

// wantRefusal checks that a file is refused with lines for the given fields, and that each line fixes it.
// The refusal must end with a journal for replicas.
func wantRefusal(t *testing.T, file, problem string, fields ...string) {
	t.Helper()
	r := run(t, service(t, file), "")
	_, offer, refused := strings.Cut(r.err, problem)
	if r.status != 3 || !refused {
		t.Fatalf("got status %d, want 3 and %q:\n%s", r.status, problem, r.err)
	}
	offer, forReplicas, _ := strings.Cut(offer, "replicas must share a PostgreSQL journal:\n")
	shared := offeredLine.FindStringSubmatch(forReplicas)
	if shared == nil || !strings.HasPrefix(shared[1], "journal: {postgres: ") {
		t.Errorf("got no journal for replicas:\n%s", r.err)
	}
	var got []string
	for _, m := range offeredLine.FindAllStringSubmatch(offer, -1) {
		got = append(got, m[2])
		fixed := call(t, "explain", service(t, paste(file, m[1])))
		// A lossy subscription can still lack a destination for its copies.
		if fixed.status != 0 && (m[2] != "lossy" || strings.Contains(fixed.err, problem)) {
			t.Errorf("the line %q does not fix the file:\n%s", m[1], fixed.err)
		}
	}
	if !slices.Equal(got, fields) {
		t.Errorf("got lines for %v, want %v:\n%s", got, fields, r.err)
	}
}

func (s transportSetup) shortestFile(transport string) string {
	return fmt.Sprintf(`endpoints:
  in: {transport: %s, settings: %s}
subscriptions:
  - from: in
    name: orders%s
    options: %s
    exec: {command: [cat]}
`, transport, cmp.Or(s.settings, "{}"), s.suffix, cmp.Or(s.options, "{}"))
}

// A pipe stops at a failed line instead, and SQS shows its dead-letter queue only on connecting.
func TestShortestServiceFileIsRefusedWithLinesThatFixIt(t *testing.T) {
	t.Parallel()
	for _, transport := range transports {
		if transport == "pipe" || transport == "sqs" {
			continue
		}
		problem, fields := "there is no place for dead letters", []string{"journal", "dead_letter", "lossy"}
		if transport == "mqtt" {
			problem = "this broker drops messages that wait"
		}
		if transport == "mqtt" || transport == "zmq" { // their topics keep nothing for a later reader
			fields = []string{"journal", "lossy"}
		}
		for _, s := range transportSetups[transport] {
			t.Run(transport+"/"+s.label, func(t *testing.T) {
				wantRefusal(t, s.shortestFile(transport), problem, fields...)
			})
		}
	}
}

func TestBackoffThatWouldAckEarlyIsRefusedWithLinesThatFixIt(t *testing.T) {
	t.Parallel()
	file := transportSetups["kafka"][0].shortestFile("kafka") + `    max_attempts: 3
    retry_to: {to: in, name: again}
    backoff: {first: 1s, max: 5s}
    dead_letter: {to: in, name: dead}
`
	wantRefusal(t, file, "would be acked and then wait up to 5s in memory", "journal", "lossy")
}

func TestMQTTFilterWithoutAJournalGetsOneRefusalWhoseLineForReplicasWorks(t *testing.T) {
	t.Parallel()
	file := transportSetup{settings: mqttPersistent, suffix: "/+", options: "{filter: true}"}.shortestFile("mqtt")
	r := run(t, service(t, file), "")
	lines := offeredLine.FindAllStringSubmatch(r.err, -1)
	if strings.Count(r.err, "subscription orders/+") != 1 || len(lines) != 3 {
		t.Fatalf("want only the journal's refusal, with three lines:\n%s", r.err)
	}
	expect(t, 0, "", "explain", service(t, paste(file, lines[2][1])))
}

func TestKeyWithoutKeepOrderIsRefusedWithLinesThatFixIt(t *testing.T) {
	t.Parallel()
	file := "journal: {path: " + t.TempDir() + "/journal.db}\n" + transportSetups["nats"][0].shortestFile("nats") + "    by_key: customer\n    workers: 2\n"
	wantRefusal(t, file, "a key could end on an old value", "keep_order", "keep_order")
}

func TestMQTTFileWithoutASessionIsRefusedWithLinesThatFixIt(t *testing.T) {
	t.Parallel()
	file := "journal: {path: " + t.TempDir() + `/journal.db}
subscriptions: [{from: in, name: orders, exec: [cat]}]
endpoints:
 in:
  transport: mqtt
  settings:
    url: mqtt://127.0.0.1:1
`
	r := run(t, service(t, file), "")
	lines := offeredLine.FindAllString(r.err, -1)
	if r.status != 3 || len(lines) != 3 {
		t.Fatalf("got status %d, want 3 and three lines:\n%s", r.status, r.err)
	}
	expect(t, 0, "", "doctor", "--strict", "--offline", service(t, file+lines[0]+"\n"+lines[1]))
	expect(t, 0, "settings.clean_start: each start discards the session", "doctor", "--offline", service(t, file+lines[2]))
}

func TestShellFilterStopsAtTheLineThatItGivesUp(t *testing.T) {
	t.Parallel()
	const file = `
endpoints:
  lines: {transport: pipe, stdio: true, settings: {plain_input: true, plain_output: true}}
subscriptions:
  - from: lines
    name: in
    forward: {to: lines, name: out}
    exec:
      trim_newline: true
      command: [sh, -c, 'read line; [ "$line" != bad ] || { %s; }; echo "$line"']
    %s
`
	const twice = `[ $LONGSHORE_ATTEMPT = 2 ] || exit 1`
	for name, tt := range map[string]struct {
		script, policy string
		status         int
		out            string
	}{
		"one attempt by default": {twice, "", 6, "a\n"},
		"backoff is no limit":    {twice, "backoff: {delays: [1ms]}", 6, "a\n"},
		"rejected":               {"exit 65", "max_attempts: 5", 6, "a\n"},
		"last attempt":           {"exit 1", "max_attempts: 2\n    window: {messages: 1}", 6, "a\n"},
		"attempt limit":          {twice, "max_attempts: 2\n    window: {messages: 1}", 0, "a\nbad\nc\n"},
		"time limit":             {twice, "max_elapsed: 1h\n    window: {messages: 1}", 0, "a\nbad\nc\n"},
		"dropped":                {"exit 2", "\ndefaults: {exec: {on_exit: {2: drop}}}", 0, "a\nc\n"},
		"lossy":                  {"exit 65", "lossy: true\n    retry: local", 0, "a\nc\n"},
	} {
		t.Run(name, func(t *testing.T) {
			r := run(t, service(t, fmt.Sprintf(file, tt.script, tt.policy)), "a\nbad\nc\n")
			namesLine := strings.Contains(r.err, "longshore: subscription in of endpoint lines: gave up on line 2,")
			if r.status != tt.status || r.out != tt.out || namesLine != (tt.status == 6) {
				t.Errorf("got status %d and %q, want %d and %q:\n%s", r.status, r.out, tt.status, tt.out, r.err)
			}
		})
	}
}

func TestShellFilterStopsAtALineThatCannotBeDecodedOrForwarded(t *testing.T) {
	t.Parallel()
	const file = `
endpoints:
  lines: {transport: pipe, stdio: true, settings: {plain_input: true, plain_output: true}}
subscriptions:
  - {from: lines, name: in, forward: {to: lines, name: out}, %s}
`
	for name, handler := range map[string]string{
		"undecodable": "type_field: type, types: {order: {exec: {command: [cat]}}}",
		"refused":     `exec: {command: [printf, 'two\nlines']}`,
	} {
		t.Run(name, func(t *testing.T) {
			r := run(t, service(t, fmt.Sprintf(file, handler)), "not JSON\n")
			if r.status != 6 || !strings.Contains(r.err, "gave up on line 1,") {
				t.Errorf("got status %d, want 6 and the line's number:\n%s", r.status, r.err)
			}
		})
	}
}

func TestLinesWithoutASubscriptionFailTheRunUnlessDiscardedByName(t *testing.T) {
	t.Parallel()
	const file = `%s
endpoints:
  lines: {transport: pipe, stdio: true, settings: {plain_output: true}}
subscriptions:
  - {from: lines, name: orders, forward: {to: lines, name: out}, exec: {command: [cat]}}
  - {from: lines, name: refunds, forward: {to: lines, name: out}, exec: {command: [cat]}}
`
	const bad = "[INFO] started\n[1,2,3]\n[ OK ] mounted\n"
	journal := func() string { return "journal: {path: " + t.TempDir() + "/journal.db}\n" }
	for name, tt := range map[string]struct {
		top      string
		status   int
		out, err string
		letters  int
	}{
		"journal":      {journal(), 6, "x\n", "failed: 3 dead-lettered, 0 lost", 3},
		"dead_letter":  {"defaults: {retry: local, dead_letter: {to: lines, name: dead}}", 6, bad + "x\n", "failed: 3 dead-lettered, 0 lost", 0},
		"shell filter": {"", 6, "", "set plain_input", 0},
		"drop":         {journal() + "defaults: {on_undecodable: drop}", 0, "x\n", "set plain_input", 0},
		"lossy":        {"defaults: {lossy: true, retry: local}", 0, "x\n", "set plain_input", 0},
	} {
		t.Run(name, func(t *testing.T) {
			path := service(t, fmt.Sprintf(file, tt.top))
			r := run(t, path, bad+"[orders] x\n")
			if r.status != tt.status || r.out != tt.out || !strings.Contains(r.err, tt.err) {
				t.Errorf("got status %d and %q, want %d, %q and %q:\n%s", r.status, r.out, tt.status, tt.out, tt.err, r.err)
			}
			if tt.letters == 0 {
				return
			}
			letters := call(t, "dlq", "export", path, "--all").out
			if strings.Count(letters, "\n") != tt.letters || !strings.Contains(letters, "[ OK ] mounted") {
				t.Errorf("got these dead letters, want %d whole lines:\n%s", tt.letters, letters)
			}
		})
	}
}

func TestLineThatUsesUpItsAttemptsFailsTheRun(t *testing.T) {
	t.Parallel()
	file := "journal: {path: " + t.TempDir() + `/journal.db}
endpoints:
  lines: {transport: pipe, stdio: true, settings: {plain_input: true}}
subscriptions:
  - from: lines
    name: in
    max_attempts: 2
    backoff: {delays: [1ms]}
    exec: {command: [sh, -c, 'read line; [ "$line" = "$LONGSHORE_ATTEMPT" ]']}
`
	for input, status := range map[string]int{"1\n2\n": 0, "1\n2\n3\n": 6} {
		r := run(t, service(t, file), input)
		if total := strings.Contains(r.err, "failed: 1 dead-lettered, 0 lost"); r.status != status || total != (status == 6) {
			t.Errorf("%q: got status %d, want %d:\n%s", input, r.status, status, r.err)
		}
	}
}
