// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// relayService is a service file that forwards standard input to one queue, and another
// queue to standard output.
const relayService = `
endpoints:
  pipe: {transport: pipe, stdio: true}
  mem: {transport: memory, settings: %s}
journal: {path: $JOURNAL}
subscriptions:
  - {from: pipe, name: orders, forward: {to: mem, name: received}}
  - {from: mem, name: outgoing, forward: {to: pipe, name: out}}
`

func relayServiceFile(t *testing.T, b *memoryBroker) string {
	t.Helper()
	return serviceFile(t, fmt.Sprintf(relayService, inYAML(t, b.Settings)))
}

// lineForm matches the documented format of the pipe transport's output lines.
var lineForm = regexp.MustCompile(`^\[\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d \| ([A-Za-z0-9_.-]+) \| (\d+)\] (.+)\n$`)

// Standard output holds only message lines, even with debug logging, a panicking handler, and a
// plugin that writes to its log and to its own standard output.
func TestStandardOutputHoldsOnlyMessages(t *testing.T) {
	t.Parallel()
	b := newMemoryBroker(t)
	var out bytes.Buffer
	input, feed, err := os.Pipe()
	b.must(err)
	c := childConfig{
		Endpoints: []childEndpoint{
			{Name: "pipe", Plugin: "pipe", Path: pipePlugin(t), Stdio: true},
			{Name: "mem", Plugin: "memory", Path: b.Path, Settings: asMap(t, b.Settings)},
		},
		Subscriptions: []childSubscription{
			{From: "pipe", Name: "orders", Forward: "out", PanicDrops: true},
			{From: "mem", Name: "idle"},
		},
	}
	p := startChild(t, c, func(cmd *exec.Cmd) { cmd.Stdin, cmd.Stdout = input, &out })
	_ = input.Close()
	p.next("ready")
	noisy := b.client("mem")
	for _, stream := range []string{"stdout", "stderr", "log"} {
		b.must(noisy.Noise(b.ctx, stream, "[orders | 0] not a message\n", 10))
	}
	_, err = feed.WriteString("[orders] ack\n[orders] panic\n[not | a | line] x\n[orders] ack\n")
	b.must(err)
	b.must(feed.Close())
	for range 3 {
		p.next("run")
	}
	p.awaitLog("code", "L-END", "subscription", "orders")
	p.terminate()
	for _, code := range []string{"L-PAN", "L-DEC"} {
		if len(p.log.withCode(code, "")) == 0 {
			t.Errorf("the log has no %s", code)
		}
	}
	n := 0
	for text := range strings.Lines(out.String()) {
		m := lineForm.FindStringSubmatch(text)
		if m == nil || m[1] != "out" || m[2] != fmt.Sprint(n) {
			t.Errorf("line %q on standard output", text)
		}
		n++
	}
	if n != 2 {
		t.Errorf("%d lines, want 2", n)
	}
}

// One of two plugins uses the host's standard input and output, and lines pass in both directions.
// After the host is killed with SIGKILL, the process that writes to its input gets a broken pipe.
func TestOnlyTheStdioPluginHoldsThePipes(t *testing.T) {
	t.Parallel()
	const lines = 1000
	b := newMemoryBroker(t)
	input, feed, err := os.Pipe()
	b.must(err)
	drain, output, err := os.Pipe()
	b.must(err)
	defer drain.Close()
	p := startProgram(t, relayServiceFile(t, b), nil, func(c *exec.Cmd) { c.Stdin, c.Stdout = input, output })
	_ = input.Close()
	_ = output.Close()
	for i := range lines {
		_, err := fmt.Fprintf(feed, "[orders] in %d\n", i)
		b.must(err)
	}
	b.must(b.WaitPublished(b.ctx, "received", lines))
	for i, m := range b.Published("received") {
		if string(m.Payload) != fmt.Sprintf("in %d", i) {
			t.Fatalf("line %d is %q", i, m.Payload)
		}
	}
	for i := range lines {
		b.Publish("outgoing", memory.Text(fmt.Sprintf("out %d", i)))
	}
	out := bufio.NewReader(drain)
	for i := range lines {
		text, err := out.ReadString('\n')
		b.must(err)
		m := lineForm.FindStringSubmatch(text)
		if m == nil || m[1] != "out" || m[3] != fmt.Sprintf("out %d", i) {
			t.Fatalf("line %d on standard output is %q", i, text)
		}
	}
	b.must(b.WaitSettled(b.ctx, "outgoing", lines))
	broken := make(chan error, 1)
	go func() {
		for {
			if _, err := feed.WriteString("[orders] more\n"); err != nil {
				broken <- err
				return
			}
		}
	}()
	p.kill()
	if err := waittest.Receive(t, broken); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("the writer got %v, want EPIPE", err)
	}
	_ = feed.Close()
	if rest, err := io.ReadAll(out); err != nil || len(rest) > 0 {
		t.Errorf("standard output ends with %q, %v", rest, err)
	}
}

// A service has far more input than it can handle. With a shutdown timeout of an hour, it exits only if it stops reading.
func TestShutdownWithUnreadInput(t *testing.T) {
	t.Parallel()
	const unfinished = 5 // the exit status
	for name, tt := range map[string]struct {
		journal, lossy bool
		input          func(*testing.T) *os.File
		timeout        string
		status         int
	}{
		"a filter stops reading":                    {input: endlessInput, timeout: "1h", status: unfinished},
		"a lossy filter succeeds":                   {lossy: true, input: endlessInput, timeout: "1h"},
		"a journal does not store a file":           {journal: true, input: longFile, timeout: "1h", status: unfinished},
		"a journal gives up on a writer that stays": {journal: true, input: endlessInput, timeout: "1s", status: unfinished},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			service := fmt.Sprintf(`
endpoints: {pipe: {transport: pipe, stdio: true}}
subscriptions: [{from: pipe, name: orders, lossy: %t, retry: local, max_attempts: 1, exec: {command: [sh, -c, "echo >> runs; sleep 0.02"]}}]
`, tt.lossy)
			if tt.journal {
				service += fmt.Sprintf("journal: {path: %q}\n", filepath.Join(dir, "journal.db"))
			}
			input := tt.input(t)
			defer input.Close()
			file := filepath.Join(dir, "service.yaml")
			if err := os.WriteFile(file, []byte(service), 0o600); err != nil {
				t.Fatal(err)
			}
			p := startProgram(t, file, []string{"--drain-limit", tt.timeout}, func(c *exec.Cmd) { c.Stdin, c.Dir = input, dir })
			waittest.Until(t, "a handler runs", func() bool { return lineCount(filepath.Join(dir, "runs")) > 0 })
			p.signal(syscall.SIGTERM)
			if got := p.status(); got != tt.status {
				t.Errorf("got status %d, want %d", got, tt.status)
			}
			if tt.status != 0 && len(p.log.containing("WARN", "host stopped", "messages were lost")) != 1 {
				t.Error("the last error does not report the lost messages")
			}
		})
	}
}

// manyLines take TestShutdownWithUnreadInput more than half an hour to handle.
var manyLines = bytes.Repeat([]byte("x\n"), 100_000)

// endlessInput returns a pipe that is written until it is closed.
func endlessInput(t *testing.T) *os.File {
	input, feed, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer feed.Close()
		for {
			if _, err := feed.Write(manyLines); err != nil {
				return
			}
		}
	}()
	return input
}

func longFile(t *testing.T) *os.File {
	path := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(path, manyLines, 0o600); err != nil {
		t.Fatal(err)
	}
	input, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return input
}
