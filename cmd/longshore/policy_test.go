// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// on_exit is merged per exit status. The subscription overrides the endpoint's defaults, which override the
// file's defaults. Statuses that none of them lists keep their built-in outcome.
func TestOnExitIsMergedAcrossLevels(t *testing.T) {
	t.Parallel()
	const text = `
endpoints:
  pipe:
    transport: pipe
    stdio: true
    settings: {loopback: true}
    defaults: {exec: {on_exit: {2: dead_letter, 3: drop, 65: retry}}}
defaults:
  max_attempts: 3
  dead_letter: {to: pipe, name: dead}
  exec: {timeout: 20s, on_exit: {2: drop, 4: drop}}
subscriptions:
  - from: pipe
    name: orders
    exec: {command: [sh, -c, 'read -r x; echo "$x at $LONGSHORE_ATTEMPT" >&2; exit "$x"'], on_exit: {3: give_up}}
    forward: {to: pipe, name: done}
`
	r := run(t, service(t, text), "[orders] 2\n[orders] 3\n[orders] 4\n[orders] 65\n[orders] 70\n[orders] 69\n")
	if r.status != 6 {
		t.Fatalf("got status %d:\n%s", r.status, r.err)
	}
	for status, want := range map[string]struct {
		runs int
		dead bool
	}{
		"2":  {1, true},  // the endpoint's dead_letter overrides the file's drop
		"3":  {1, true},  // the subscription's give_up overrides the endpoint's drop
		"4":  {1, false}, // the file's defaults drop the message
		"65": {3, true},  // the endpoint's retry overrides the built-in dead_letter
		"70": {1, true},  // the built-in dead_letter
		"69": {3, true},  // retried, because the service sets no snooze delay
	} {
		if n := strings.Count(r.err, fmt.Sprintf(`msg="%s at `, status)); n != want.runs {
			t.Errorf("%s ran %d times, want %d", status, n, want.runs)
		}
		if dead := containsPayload(payloadsByKey(t, r.out)["dead"], status); dead != want.dead {
			t.Errorf("%s is a dead letter: %v, want %v", status, dead, want.dead)
		}
	}
}

// A fail_fast outcome stops the service with exit status 6.
func TestExitStatusThatStopsTheService(t *testing.T) {
	t.Parallel()
	file := service(t, `
endpoints:
  pipe: {transport: pipe, stdio: true, settings: {loopback: true}}
subscriptions:
  - from: pipe
    name: orders
    exec: {command: [sh, -c, exit 9], on_exit: {9: fail_fast}}
`)
	if r := run(t, file, "[orders] x\n"); r.status != 6 || !strings.Contains(r.err, "exit status 9") {
		t.Errorf("got status %d, want 6:\n%s", r.status, r.err)
	}
}

// A snooze does not count as an attempt until the snooze limit is reached. Further snoozes do count.
func TestSnoozedCommands(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, limit string
		want        string // the attempt number of the successful run
	}{{"within the limit", "", "1"}, {"beyond the limit", ", limit: 1", "2"}} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			script := fmt.Sprintf(`echo x >> %[1]s/runs; [ "$(wc -l < %[1]s/runs)" -gt 2 ] || exit 69; echo "$LONGSHORE_ATTEMPT"`, dir)
			r := run(t, service(t, execService(script, "    max_attempts: 3\n    snooze: {delay: 50ms"+tt.limit+"}\n")), "[orders] x\n")
			if r.status != 0 || !containsPayload(payloadsByKey(t, r.out)["done"], tt.want) {
				t.Errorf("got status %d and %q, want attempt %s:\n%s", r.status, r.out, tt.want, r.err)
			}
		})
	}
}

// barrierScript returns shell code that waits up to 100 s until n commands run at once.
// name is a shell expression that identifies each command.
func barrierScript(dir, name string, n int) string {
	return fmt.Sprintf(`touch "%[1]s/here-%[2]s"; i=0; until [ "$(ls %[1]s | grep -c here-)" -ge %[3]d ]; do i=$((i+1)); [ $i -lt 2000 ] || exit 70; sleep 0.05; done; `,
		dir, name, n)
}

func TestFourWorkersRunFourCommandsAtOnce(t *testing.T) {
	t.Parallel()
	script := "read -r x; " + barrierScript(t.TempDir(), "$x", 4) + `echo "$x"`
	r := run(t, service(t, execService(script, "    workers: 4\n")), "[orders] 1\n[orders] 2\n[orders] 3\n[orders] 4\n")
	if got := payloadsByKey(t, r.out); r.status != 0 || len(got["done"]) != 4 {
		t.Errorf("got status %d and %q, want all four commands to run at once:\n%s", r.status, r.out, r.err)
	}
}

// Messages with the same key run one at a time, in order. Messages with different keys run concurrently.
func TestByKey(t *testing.T) {
	t.Parallel()
	for _, header := range []string{"partition-key", "x-tenant"} {
		t.Run(header, func(t *testing.T) {
			dir := t.TempDir()
			variable := "$LONGSHORE_HEADER_" + strings.ToUpper(strings.ReplaceAll(header, "-", "_"))
			script := fmt.Sprintf(`read -r x; k=%[2]s; mkdir "%[1]s/busy-$k" || exit 70; [ "$x" -gt 1 ] || { %[3]s}; echo "$x" >> "%[1]s/order-$k"; rmdir "%[1]s/busy-$k"; echo ok`,
				dir, variable, barrierScript(dir, "$k", 2))
			var in strings.Builder
			for i := range 10 {
				fmt.Fprintf(&in, "[orders] %s\n[orders] %s\n", enveloped(header, "acme", fmt.Sprint(i+1)), enveloped(header, "other", fmt.Sprint(i+1)))
			}
			r := run(t, service(t, execService(script, "    workers: 4\n    keep_order: false\n    by_key: "+header+"\n")), in.String())
			if got := payloadsByKey(t, r.out); r.status != 0 || len(got["done"]) != 20 {
				t.Fatalf("got status %d and %q, want twenty:\n%s", r.status, r.out, r.err)
			}
			for _, tenant := range []string{"acme", "other"} {
				b, err := os.ReadFile(filepath.Join(dir, "order-"+tenant))
				if diff := cmp.Diff("1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n", string(b)); diff != "" || err != nil {
					t.Errorf("order of %s (-want +got):\n%s%v", tenant, diff, err)
				}
			}
		})
	}
}

// enveloped returns a payload with one header in the pipe transport's envelope.
func enveloped(name, value, payload string) string {
	header := name + ": " + value
	b := binary.BigEndian.AppendUint32(nil, uint32(len(header)))
	return "rs1:" + base64.StdEncoding.EncodeToString(append(b, header+payload+"\n"...))
}

func TestExplainListsExitStatuses(t *testing.T) {
	t.Parallel()
	text := strings.Replace(execService("exit 1", "    max_attempts: 3\n"), "trim_newline: true", "on_exit: {1: give_up}", 1)
	r := call(t, "explain", service(t, text))
	for _, want := range []string{"  exit status 1  ", "  exit status 65 ", "  exit status 70 "} {
		if !strings.Contains(r.out, want) {
			t.Errorf("the output lacks %q:\n%s", want, r.out)
		}
	}
}

// An invalid default is reported once, at the line of the default, although two subscriptions inherit it.
func TestRefusedDefault(t *testing.T) {
	t.Parallel()
	file := service(t, `
endpoints:
  pipe: {transport: pipe, stdio: true, settings: {loopback: true}}
defaults:
  max_attempts: 2
  dead_letter: {to: pipe, name: orders}
subscriptions:
  - {from: pipe, name: orders, forward: {to: pipe, name: done}}
  - {from: pipe, name: returns, forward: {to: pipe, name: done}}
`)
	r := run(t, file, "")
	if r.status != 3 || strings.Count(r.err, ":6:3: ") != 1 {
		t.Errorf("got status %d, want 3 and one line about line 6:\n%s", r.status, r.err)
	}
}

// The CLI rewrites the host's warnings by matching their text, so this test gets them from a real host.
func TestStartupWarningsUseServiceFileNames(t *testing.T) {
	t.Parallel()
	file := service(t, `endpoints:
  in: {transport: mqtt, settings: {url: "mqtt://127.0.0.1:1883", client_id: a, session_expiry: 1h}}
subscriptions:
  - {from: in, name: orders, exec: {command: [cat]}, max_attempts: 3, backoff: {delays: [1h]}, lossy: true}
`)
	r := call(t, "explain", "-o", "json", file) // explain does not connect
	for _, want := range []string{
		"add journal: {path: FILE}",
		"discard a message: exit status 65, exit status 70, a failed last attempt",
	} {
		if !strings.Contains(r.out, want) {
			t.Errorf("the output lacks %q:\n%s%s", want, r.out, r.err)
		}
	}
}
