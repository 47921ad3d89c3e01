// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/golden"
)

// explainedService uses every policy field that the pipe transport supports.
const explainedService = `
endpoints:
  pipe: {transport: pipe, stdio: true, settings: {loopback: true}}
subscriptions:
  - from: pipe
    name: orders
    forward: {to: pipe, name: checked}
    max_attempts: 3
    dead_letter: {to: pipe, name: dead, causes: true}
    backoff: {first: 100ms, max: 5s}
  - from: pipe
    name: returns
    forward: {to: pipe, name: checked}
defaults: {lossy: true}
memory_budget: 256MiB # the default depends on the machine
`

func TestExplain(t *testing.T) {
	t.Parallel()
	file := service(t, explainedService)
	t.Run("text", func(t *testing.T) {
		r := finish(t, command(t, "explain", file))
		if r.status != 0 {
			t.Fatalf("got status %d:\n%s", r.status, r.err)
		}
		golden.Compare(t, "testdata/explain.golden", []byte(r.out))
	})
	t.Run("mqtt", func(t *testing.T) {
		r := finish(t, command(t, "explain", service(t, `
endpoints:
  broker: {transport: mqtt, settings: `+mqttPersistent+`}
subscriptions:
  - from: broker
    name: orders
    exec: {command: [cat]}
    max_attempts: 3
    backoff: {first: 100ms, max: 5s}
    dead_letter: {to: broker, name: dead/orders}
    lossy: true
`)))
		checkSummaries(t, r.out)
		// Leave the warning's text out of the golden file, because package host tests it.
		summary, _, warned := strings.Cut(r.out, "  Warning     backoff: ")
		if r.status != 0 || !warned {
			t.Fatalf("got status %d, want a summary with a backoff warning:\n%s%s", r.status, r.out, r.err)
		}
		golden.Compare(t, "testdata/explain-mqtt.golden", []byte(summary))
	})
	for flag, want := range map[string]string{"--verbose": "\n  Result of a crash", "--output=markdown": "\n#### Result of a crash"} {
		t.Run(flag, func(t *testing.T) {
			r := call(t, "explain", flag, file)
			if r.status != 0 || !strings.Contains(r.out, "PUBLISH(dead@pipe,n)") || strings.Count(r.out, want) != 2 {
				t.Errorf("got status %d, want steps and crash results for both subscriptions:\n%s", r.status, r.out)
			}
		})
	}
	t.Run("brief and verbose", func(t *testing.T) {
		r := call(t, "explain", "--brief", "--verbose", file)
		if r.status != 2 || !strings.Contains(r.err, "cannot be combined") {
			t.Errorf("got status %d, want a usage error:\n%s", r.status, r.err)
		}
	})
	t.Run("brief", func(t *testing.T) {
		r := call(t, "explain", "--brief", file)
		if r.status != 0 || !strings.Contains(r.out, "PUBLISH(dead@pipe,n)") || strings.Contains(r.out, "Result of a crash") {
			t.Errorf("got status %d, want only the steps:\n%s", r.status, r.out)
		}
	})
	t.Run("json", func(t *testing.T) {
		r := call(t, "explain", "-o", "json", file)
		var tables []core.Table
		if err := json.Unmarshal([]byte(r.out), &tables); err != nil || r.status != 0 {
			t.Fatalf("got status %d, %v:\n%s", r.status, err, r.err)
		}
		if len(tables) != 2 || tables[0].Subscription != "orders" || len(tables[0].Profiles) != 1 || len(tables[0].Profiles[0].Rows) == 0 {
			t.Fatalf("got %+v, want a table for each subscription", tables)
		}
		want := core.Guarantee{Crash: core.PartyHost, Stage: core.StageRetryWaiting, MayLose: true}
		if got := tables[0].Profiles[0].Guarantees; !slices.Contains(got, want) {
			t.Errorf("got %+v, want it to contain %+v", got, want)
		}
	})
	t.Run("refused", func(t *testing.T) {
		text := strings.Replace(explainedService, "loopback: true", "loopback: false", 1)
		r := call(t, "explain", service(t, text))
		if r.status != 3 || r.out != "" || strings.Count(r.err, "retry_to: ") != 2 {
			t.Errorf("got status %d and output %q, want both subscriptions refused:\n%s", r.status, r.out, r.err)
		}
	})
	t.Run("missing command", func(t *testing.T) {
		text := strings.Replace(explainedService, "    forward: {to: pipe, name: checked}\n    max", "    exec: {command: [longshore-no-such-program]}\n    max", 1)
		r := call(t, "explain", service(t, text))
		if r.status != 0 || !strings.Contains(r.err, "code=L-CHECK") {
			t.Errorf("got status %d, want the tables with a warning:\n%s", r.status, r.err)
		}
	})
}

func TestPluginList(t *testing.T) {
	t.Parallel()
	r := finish(t, command(t, "plugin", "list"))
	lines := strings.Split(r.out, "\n")
	for i, name := range slices.Sorted(slices.Values(transports)) {
		want := []string{name, plugin(name), "beside", "the", "executable"}
		if r.status != 0 || len(lines) < i+2 || !slices.Equal(strings.Fields(lines[i+1]), want) {
			t.Errorf("got status %d, want a line of %q:\n%s", r.status, want, r.out)
		}
	}
	// A plugin in LONGSHORE_PLUGIN_DIR hides the one of the same name beside the executable.
	dir := t.TempDir()
	if err := os.Symlink(notAPlugin(t), filepath.Join(dir, "longshore-transport-pipe")); err != nil {
		t.Fatal(err)
	}
	cmd := command(t, "plugin", "list", "-o", "json")
	cmd.Env = append(cmd.Env, "LONGSHORE_PLUGIN_DIR="+dir)
	r = finish(t, cmd)
	var list []struct {
		Name, Path, Found string
		Hidden            bool
	}
	if err := json.Unmarshal([]byte(r.out), &list); err != nil || len(list) != len(transports)+1 {
		t.Fatalf("got %q: %v", r.out, err)
	}
	second := list[1+slices.Index(slices.Sorted(slices.Values(transports)), "pipe")]
	if list[0].Hidden || list[0].Path != filepath.Join(dir, "longshore-transport-pipe") || list[1].Name != "file" || list[1].Hidden || second.Name != "pipe" || !second.Hidden {
		t.Errorf("got %+v, want the second pipe hidden", list)
	}
}

func TestPluginDescribe(t *testing.T) {
	t.Parallel()
	for name, file := range map[string]string{"pipe": "testdata/describe.golden", "file": "testdata/describe-file.golden"} {
		r := finish(t, command(t, "plugin", "describe", name))
		if r.status != 0 || r.err != "" {
			t.Fatalf("got status %d:\n%s", r.status, r.err)
		}
		golden.Compare(t, file, []byte(r.out))
	}
	for _, tt := range []struct {
		name, want string
		args       []string
	}{
		{"not installed", "start plugin nowhere", []string{"nowhere"}},
		{"invalid name", `"../pipe" is not a valid transport name`, []string{"../pipe"}},
		{"not a plugin", "handshake", []string{"true", "--path", notAPlugin(t)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := finish(t, command(t, append([]string{"plugin", "describe"}, tt.args...)...))
			if r.status != 3 || r.out != "" || !strings.Contains(r.err, tt.want) {
				t.Errorf("got status %d, want 3 and an error containing %q:\n%s", r.status, tt.want, r.err)
			}
		})
	}
}

// notAPlugin installs an ordinary program under a plugin's file name.
func notAPlugin(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "longshore-transport-true")
	program, err := exec.LookPath("true")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(program, path); err != nil {
		t.Fatal(err)
	}
	return path
}

// localService writes a service file with one MQTT shared subscription, on line 6. Its topic has a wildcard,
// so retry copies cannot be published to it.
func localService(t *testing.T, top, fields string) string {
	t.Helper()
	return service(t, fmt.Sprintf(`%s
endpoints:
  broker: {transport: mqtt, settings: %s}
defaults: {max_attempts: 3, lossy: true}
subscriptions:
- {from: broker, name: orders/+, options: {group: g, filter: true}, exec: cat, %s}`, top, mqttPersistent, fields))
}

func TestExplainLocalRetries(t *testing.T) {
	t.Parallel()
	journal := "journal: {path: " + filepath.Join(t.TempDir(), "j.db") + "}"
	for _, tt := range []struct {
		top, fields string
		status      int
		want        string
	}{
		{"", "retry: local", 0, "Retries local, "},
		{journal, "", 0, "local, because the transport has no nack, and the subscription has no address"},
		{journal, "by_key: k, keep_order: {hold_on_dead_letter: true}, dead_letter: {store: true}", 0, "and for its dead letter"},
		{"", "by_key: k, keep_order: true", 0, "keep_order: order is kept only within one instance"},
		{"", "keep_order: false", 3, "; set retry: local, add journal: {path: FILE}, or set retry_to to a destination"},
		{"", "keep_order: true", 3, ":6:80: subscription orders/+ of endpoint broker: keep_order: needs a key; add by_key: HEADER, or"},
		{"", "keep_order: {hold_on_dead_letter: true}, by_key: k", 3, "; set dead_letter: {store: true}, or remove hold_on_dead_letter"},
		{"", "retry: local, retry_to: {to: broker, name: r}", 3, ":6:80: subscription orders/+ of endpoint broker: retry: contradicts retry_to"},
		{"", "keep_order: true, by_key: k, retry_to: {to: broker, name: r}", 3, "keep_order: contradicts retry_to; remove retry_to, or set keep_order: false"},
	} {
		r := call(t, "explain", localService(t, tt.top, tt.fields))
		if got := strings.Join(strings.Fields(r.out+r.err), " "); r.status != tt.status || !strings.Contains(got, tt.want) {
			t.Errorf("%s: got status %d, want %d and %q:\n%s%s", tt.fields, r.status, tt.status, tt.want, r.out, r.err)
		}
	}
}
