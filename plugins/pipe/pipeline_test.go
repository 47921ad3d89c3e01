// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// stage is a `longshore run` process that serves as one stage of a shell pipeline.
type stage struct {
	*exec.Cmd
	t   *testing.T
	log *logtest.Log
}

// newStage builds the command and the plugin into one directory, and returns a stage for the service file.
func newStage(t *testing.T, file string, args ...string) *stage {
	t.Helper()
	const module = "github.com/longshore-go/longshore"
	programtest.Path(t, module+"/plugins/pipe/longshore-transport-pipe")
	path := filetest.Temp(t, "service.yaml", file)
	ctx, cancel := context.WithTimeout(context.Background(), servicetest.Timeout)
	t.Cleanup(cancel)
	s := &stage{t: t, log: &logtest.Log{}}
	s.Cmd = exec.CommandContext(ctx, programtest.Path(t, module+"/cmd/longshore"), append([]string{"run", path}, args...)...)
	s.Env = append(os.Environ(), "LONGSHORE_PLUGIN_DIR=")
	s.Stderr = s.log
	s.WaitDelay = waittest.Timeout
	return s
}

// expectExit waits for the stage to exit and checks its status.
func (s *stage) expectExit(status int) {
	s.t.Helper()
	_ = s.Wait()
	if got := s.ProcessState.ExitCode(); got != status {
		s.t.Errorf("%s ended with status %d, want %d:\n%s", s.Path, got, status, s.log)
	}
}

// begin starts the stage, and then closes the given files, which the child process has inherited.
func (s *stage) begin(files ...*os.File) {
	s.t.Helper()
	if err := s.Start(); err != nil {
		s.t.Fatal(err)
	}
	for _, f := range files {
		if err := f.Close(); err != nil {
			s.t.Error(err)
		}
	}
}

// forwarding returns a service file that forwards messages between two keys, using the given pipe settings.
func forwarding(from, to, set string) string {
	return fmt.Sprintf(`
endpoints:
  pipe: {transport: pipe, stdio: true, settings: {%s}}
subscriptions:
  - {from: pipe, name: %s, forward: {to: pipe, name: %s}}
`, set, from, to)
}

// plainFilter is a service file that copies plain input lines to plain output.
const plainFilter = `
endpoints:
  pipe: {transport: pipe, stdio: true, settings: {loopback: true, plain_input: true, plain_output: true}}
subscriptions:
  - {from: pipe, name: lines, forward: {to: pipe, name: out}}
`

func pipes(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	return r, w
}

// Two services run in a pipeline. Every line passes through both in order, and both exit at the end of input.
func TestChain(t *testing.T) {
	const lines = 5000
	inR, inW := pipes(t)
	midR, midW := pipes(t)
	outR, outW := pipes(t)
	first, second := newStage(t, forwarding("orders", "checked", "")), newStage(t, forwarding("checked", "final", ""))
	first.Stdin, first.Stdout = inR, midW
	second.Stdin, second.Stdout = midR, outW
	first.begin(inR, midW)
	second.begin(midR, outW)
	go func() {
		w := bufio.NewWriter(inW)
		for i := range lines {
			_, _ = fmt.Fprintf(w, "[orders | %d] {\"id\":%d}\n", i, i)
		}
		_ = w.Flush()
		_ = inW.Close()
	}()
	got := parsed(t, collectLines(outR))
	first.expectExit(0)
	second.expectExit(0)
	if len(got) != lines {
		t.Fatalf("%d lines", len(got))
	}
	for i, line := range got {
		if want := fmt.Sprintf("final {\"id\":%d}", i); line != want {
			t.Fatalf("line %d is %q, want %q", i, line, want)
		}
	}
}

// Through a lossy service, valid lines arrive unchanged. Each invalid line logs one warning with its number.
func TestLineSyntax(t *testing.T) {
	s := newStage(t, forwarding("k", "out", "")+"defaults: {lossy: true, retry: local}\n")
	s.Stdin = strings.NewReader("\xef\xbb\xbf[k] with a mark\n\n[x\n[k | x] bad\n[k | 1 | 2 | 3] bad\n[k] crlf\r\n[k] a | b ] c\n[k] \x00 nul\n[k] \xff\n[1,2]\n")
	var out bytes.Buffer
	s.Stdout = &out
	s.begin()
	s.expectExit(0)
	want := []string{
		"out with a mark", "out  stream-sequence=0", "out [x", "out crlf",
		"out a | b ] c", "out \x00 nul", "out \xff",
	}
	lines := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
	if diff := cmp.Diff(want, parsed(t, lines)); diff != "" {
		t.Error(diff)
	}
	for _, n := range []int{4, 5, 10} {
		if got := strings.Count(s.log.String(), fmt.Sprintf("\"line %d: ", n)); got != 1 {
			t.Errorf("line %d: %d warnings\n%s", n, got, s.log)
		}
	}
}

// A second plugin process must not inherit the pipes. Every line comes through, and the writer gets a
// broken pipe once the host is killed.
func TestNobodyElseHoldsThePipes(t *testing.T) {
	t.Parallel()
	const lines = 1000
	b := memtest.Start(t)
	file := fmt.Sprintf(`
journal: {path: %q}
endpoints:
  pipe: {transport: pipe, stdio: true}
  mem: {transport: memory, settings: {address: %s}}
subscriptions:
  - {from: pipe, name: orders, forward: {to: mem, name: orders}}
  - {from: mem, name: back, forward: {to: pipe, name: back}}
`, filepath.Join(t.TempDir(), "journal.db"), b.Address)
	inR, inW := pipes(t)
	outR, outW := pipes(t)
	s := newStage(t, file)
	s.Stdin, s.Stdout = inR, outW
	s.begin(inR, outW)
	out := make(chan []string, 1)
	go func() { out <- collectLines(outR) }()
	for i := range lines {
		if _, err := fmt.Fprintf(inW, "[orders] %d\n", i); err != nil {
			t.Fatal(err)
		}
		b.Publish("back", memory.Text(strconv.Itoa(i)))
	}
	ctx, cancel := context.WithTimeout(t.Context(), servicetest.Timeout)
	defer cancel()
	if err := b.WaitPublished(ctx, "orders", lines); err != nil {
		t.Fatal(err)
	}
	if err := b.WaitSettled(ctx, "back", lines); err != nil {
		t.Fatal(err)
	}
	for i, m := range b.Published("orders") {
		if string(m.Payload) != strconv.Itoa(i) {
			t.Fatalf("message %d is %q", i, m.Payload)
		}
	}
	if err := s.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	var err error
	waittest.Until(t, "a write to the input fails", func() bool {
		_, err = inW.WriteString("x") // write only one byte per try, so that the pipe cannot fill up
		return err != nil
	})
	if !syserr.Is(err, syscall.EPIPE) {
		t.Errorf("the writer got %v", err)
	}
	_ = inW.Close()
	_ = s.Wait()
	// The output reaches EOF too, which shows that no process still holds it open.
	if got := parsed(t, <-out); len(got) != lines {
		t.Errorf("%d lines came out", len(got))
	}
}

// If the next stage exits first, this stage logs the reason and exits with the status for a lost endpoint.
// The process that feeds this stage then gets a broken pipe.
func TestNextStageEnds(t *testing.T) {
	inR, inW := pipes(t)
	outR, outW := pipes(t)
	s := newStage(t, plainFilter)
	s.Stdin, s.Stdout = inR, outW
	s.begin(inR, outW)
	if _, err := inW.WriteString("one\n"); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(outR).ReadString('\n') // read one line and close, like head -1
	if err != nil || line != "one\n" {
		t.Fatalf("got %q, %v", line, err)
	}
	if err := outR.Close(); err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := inW.WriteString("more\n"); err != nil {
			if !syserr.Is(err, syscall.EPIPE) {
				t.Errorf("the writer got %v", err)
			}
			break
		}
	}
	s.expectExit(4)
	if log := s.log.String(); !strings.Contains(log, "the next stage has closed its end") {
		t.Errorf("log: %s", log)
	}
	if lines := s.log.Lines("level=", "the next stage has closed its end"); len(lines) != 1 {
		t.Errorf("got the cause in %d log lines, want 1: %s", len(lines), s.log)
	}
}
