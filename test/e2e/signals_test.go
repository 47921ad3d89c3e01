// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// withRuntimeDir makes a process put its sockets in dir.
func withRuntimeDir(dir string) func(*exec.Cmd) {
	return func(c *exec.Cmd) { c.Env = append(environment(c), "XDG_RUNTIME_DIR="+dir) }
}

func environment(c *exec.Cmd) []string {
	if c.Env == nil {
		return os.Environ()
	}
	return c.Env
}

// A host is killed under load. It leaves no process or file behind, and the next host
// forwards every message.
func TestPluginsExitWhenTheHostIsKilled(t *testing.T) {
	t.Parallel()
	const kills, batch = 2, 500
	const messages = kills * batch
	b := newMemoryBroker(t)
	set := b.Settings.With("outgoing", settings.Session()).With("orders", settings.Queue())
	set.Session = "kept"
	file := serviceFile(t, fmt.Sprintf(`
endpoints:
  pipe: {transport: pipe, stdio: true}
  mem: {transport: memory, settings: %s}
journal: {path: $JOURNAL}
subscriptions:
  - {from: pipe, name: orders, forward: {to: mem, name: received}}
  - {from: mem, name: outgoing, forward: {to: mem, name: done}}
  - {from: mem, name: orders, forward: {to: mem, name: done}}
`, inYAML(t, set)))
	dir := tempdir.Short(t)
	start := func() (*process, *os.File) {
		input, feed, err := os.Pipe()
		b.must(err)
		p := startProgram(t, file, nil, func(c *exec.Cmd) {
			withRuntimeDir(dir)(c)
			c.Stdin = input
		})
		_ = input.Close()
		t.Cleanup(func() { _ = feed.Close() })
		return p, feed
	}
	for round := range kills {
		p, _ := start()
		p.awaitReady()
		for i := round * batch; i < (round+1)*batch; i++ {
			b.Publish("outgoing", memory.Text(fmt.Sprintf("m %d", i)))
			b.Publish("orders", memory.Text(fmt.Sprintf("a %d", i)))
		}
		b.must(b.WaitSettled(b.ctx, "orders", round*batch+1))
		p.kill()
		if left := filesIn(dir); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
	}
	p, feed := start()
	p.awaitReady()
	_, err := feed.WriteString("[orders] line\n")
	b.must(err)
	b.must(b.WaitPublished(b.ctx, "received", 1))
	b.must(b.WaitSettled(b.ctx, "outgoing", messages))
	b.must(b.WaitSettled(b.ctx, "orders", messages))
	p.terminate()
	for _, q := range []string{"outgoing", "orders"} {
		if a := b.Totals(q); a.Acked != messages || a.Lost != 0 {
			t.Errorf("%s: %v", q, a)
		}
	}
	came := map[string]bool{}
	for _, m := range b.Published("done") {
		came[string(m.Payload)] = true
	}
	if len(came) != 2*messages {
		t.Errorf("%d of %d messages were forwarded", len(came), 2*messages)
	}
}

// A signal reaches the whole process group, including the stdio plugin, while handler commands are
// running. The commands finish and their messages are acked. A second signal aborts the shutdown, and
// the messages stay at the broker.
func TestSignalToTheGroup(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		signal syscall.Signal
		twice  bool
	}{
		"SIGTERM": {syscall.SIGTERM, false}, "SIGINT": {syscall.SIGINT, false}, "SIGINT, then SIGTERM": {syscall.SIGINT, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const each = 3
			b := newMemoryBroker(t)
			set := b.Settings
			set.Session = "kept"
			gate, began := newGate(t), filepath.Join(t.TempDir(), "began")
			var file strings.Builder
			fmt.Fprintf(&file, "endpoints:\n  pipe: {transport: pipe, stdio: true}\n")
			var subs strings.Builder
			script := fmt.Sprintf(`echo x >> %s; %s; cat`, began, gate.waitCommand())
			for endpoint, caps := range map[string]core.Capabilities{"mqtt": settings.Session(), "pulsar": settings.CountingQueue()} {
				set := set
				for i := range each {
					queue := fmt.Sprintf("%s-%02d", endpoint, i)
					set = set.With(queue, caps)
					b.Publish(queue, memory.Text(queue))
					fmt.Fprintf(&subs, "  - {from: %s, name: %s, exec: {command: [sh, -c, %q]}}\n", endpoint, queue, script)
				}
				set.Session = endpoint
				fmt.Fprintf(&file, "  %s: {transport: memory, settings: %s}\n", endpoint, inYAML(t, set))
			}
			fmt.Fprintf(&subs, "  - {from: pipe, name: orders, exec: {command: [sh, -c, %q]}, forward: {to: pipe, name: out}}\n", script)
			path := serviceFile(t, file.String()+"journal: {path: $JOURNAL}\nsubscriptions:\n"+subs.String())
			sockets := tempdir.Short(t)
			out := &logBuffer{}
			input, feed, err := os.Pipe()
			b.must(err)
			defer feed.Close()
			p := startProgram(t, path, []string{"--drain-limit", "1h"}, func(c *exec.Cmd) {
				withRuntimeDir(sockets)(c)
				c.Stdin, c.Stdout = input, out
			})
			_ = input.Close()
			_, err = feed.WriteString("[orders] line\n")
			b.must(err)
			waittest.Until(t, "all commands run", func() bool { return lineCount(began) == 2*each+1 })
			p.signalGroup(tt.signal)
			p.awaitLog("msg", "shutting down; send the signal again to abort")
			if tt.twice {
				p.signalGroup(syscall.SIGTERM)
				if status := p.status(); status != 128+int(syscall.SIGTERM) {
					t.Errorf("got exit status %d, want 128+SIGTERM", status)
				}
				b.wait("all messages are still at the broker", func(v memory.View) bool {
					a := v.Totals()
					return a.Queued+a.Outstanding == 2*each && a.Acked == 0 && a.Lost == 0
				})
				if n := strings.Count(p.awaitLog("msg", "host stopped").text("error"), ": 1 handlers "); n != 2*each+1 {
					t.Errorf("the error reports running handlers for %d subscriptions, want %d", n, 2*each+1)
				}
				return
			}
			gate.open()
			if status := p.status(); status != 0 {
				t.Errorf("got exit status %d, want 0", status)
			}
			if a := b.Totals(); a.Acked != 2*each || a.Deliveries != 2*each || a.Lost != 0 {
				t.Errorf("got the broker totals %v, want each message delivered and acked once", a)
			}
			if text := out.String(); !strings.HasSuffix(text, "\n") || strings.Count(text, "\n") != 1 || !strings.Contains(text, "| out |") {
				t.Errorf("standard output: %q", text)
			}
			if left := filesIn(sockets); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
		})
	}
}
