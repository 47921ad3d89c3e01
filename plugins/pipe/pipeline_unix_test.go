// SPDX-License-Identifier: Apache-2.0

//go:build unix

package pipe_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// plugin waits for the stage to log its plugin's process id, and returns it.
func (s *stage) plugin() int {
	s.t.Helper()
	started := regexp.MustCompile(`plugin process started.* pid=(\d+)`)
	var pid int
	waittest.Until(s.t, "the plugin is started", func() bool {
		m := started.FindStringSubmatch(s.log.String())
		if m == nil {
			return false
		}
		pid, _ = strconv.Atoi(m[1])
		return true
	})
	return pid
}

// peak returns the most memory that a process has used, in MiB. Only Linux records
// that, so elsewhere it returns the current use.
func peak(t *testing.T, pid int) int {
	t.Helper()
	if runtime.GOOS != "linux" {
		out, err := exec.Command("ps", "-o", "rss=", "-p", strconv.Itoa(pid)).Output()
		kb, parseErr := strconv.Atoi(strings.TrimSpace(string(out)))
		if err := errors.Join(err, parseErr); err != nil {
			t.Fatal(err)
		}
		return kb >> 10
	}
	data := filetest.Read(t, fmt.Sprintf("/proc/%d/status", pid))
	m := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(data)
	if m == nil {
		t.Fatal("no VmHWM")
	}
	kb, _ := strconv.Atoi(string(m[1]))
	return kb >> 10
}

// While nobody reads the output, memory stays bounded. SIGTERM still ends the process, which logs how many
// messages were unsettled.
func TestSlowNextStage(t *testing.T) {
	t.Parallel()
	inR, inW := pipes(t)
	outR, outW := pipes(t)
	defer func() { _ = outR.Close() }()
	s := newStage(t, forwarding("k", "out", ""), "--drain-limit", "200ms")
	s.Stdin, s.Stdout = inR, outW
	s.begin(inR, outW)
	plugin := s.plugin()
	// This line is longer than the output pipe holds, so its publish never ends.
	if _, err := inW.WriteString("[k] " + strings.Repeat("x", 2<<20) + "\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := outR.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	input := strings.Repeat("[k] "+strings.Repeat("x", 1<<10)+"\n", 10_000)
	if err := inW.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	if n, _ := inW.WriteString(input); n > 4<<20 {
		t.Errorf("%d bytes of 10 MB were taken", n)
	}
	if host, inPlugin := peak(t, s.Process.Pid), peak(t, plugin); host > 100 || inPlugin > 100 {
		t.Errorf("%d MiB in the host, %d MiB in the plugin", host, inPlugin)
	}
	if err := s.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	s.expectExit(5)
	_ = inW.Close()
	if log := s.log.String(); !regexp.MustCompile(`\d+ (settlement|outcome|handler|deliver)`).MatchString(log) {
		t.Errorf("the log does not count the unsettled messages:\n%s", log)
	}
}

// A crashed pipe plugin is not restarted. The service ends with an error that says how far it had read.
func TestNeverRestarted(t *testing.T) {
	t.Parallel()
	inR, inW := pipes(t)
	began := filepath.Join(t.TempDir(), "began")
	s := newStage(t, fmt.Sprintf(`
endpoints:
  pipe: {transport: pipe, stdio: true}
subscriptions:
  - {from: pipe, name: k, workers: 3, exec: {command: [sh, -c, "echo x >> %s; exec sleep 60"]}}
`, began), "--drain-limit", "200ms")
	s.Stdin = inR
	s.begin(inR)
	plugin := s.plugin()
	if _, err := inW.WriteString("[k] 1\n[k] 2\n[k] 3\n"); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the host has all three", func() bool {
		b, err := os.ReadFile(began)
		return err == nil && strings.Count(string(b), "x") == 3
	})
	if err := syscall.Kill(plugin, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	_ = s.Wait()
	_ = inW.Close()
	log := s.log.String()
	if n := strings.Count(log, "plugin process started"); n != 1 {
		t.Errorf("%d starts", n)
	}
	if got := s.ProcessState.ExitCode(); got != 4 && got != 5 {
		t.Errorf("status %d:\n%s", got, log)
	}
	if want := "3 deliveries received, 3 unsettled, the last one at 3"; !strings.Contains(log, want) {
		t.Errorf("the log lacks %q:\n%s", want, log)
	}
}

// The messages that a closed output has refused stay at their source, so the next run prints them.
func TestClosedOutputStopsAServiceThatReadsAnotherSource(t *testing.T) {
	t.Parallel()
	programtest.Path(t, "github.com/longshore-go/longshore/plugins/file/longshore-transport-file")
	dir := t.TempDir()
	endpoints := fmt.Sprintf(`
journal: {path: %q}
endpoints:
  file: {transport: file, settings: {path: %q}}
  pipe: {transport: pipe, stdio: true, settings: {loopback: true, plain_input: true, plain_output: true}}
subscriptions:
`, dir+"/journal.db", dir+"/lines.ss")
	fill := newStage(t, endpoints+"  - {from: pipe, name: lines, forward: {to: file, name: lines}}")
	fill.Stdin = strings.NewReader("one\ntwo\n")
	fill.begin()
	fill.expectExit(0)

	printer := endpoints + "  - {from: file, name: lines, options: {group: g}, forward: {to: pipe, name: out}}"
	outR, outW := pipes(t)
	if err := outR.Close(); err != nil {
		t.Fatal(err)
	}
	first := newStage(t, printer)
	first.Stdout = outW
	first.begin(outW)
	first.expectExit(4)
	if lines := first.log.Lines("level=WARN"); len(lines) != 1 {
		t.Errorf("got the warnings %q, want one", lines)
	}

	outR, outW = pipes(t)
	second := newStage(t, printer)
	second.Stdout = outW
	second.begin(outW)
	output := bufio.NewReader(outR)
	for _, want := range []string{"one\n", "two\n"} {
		if got, err := output.ReadString('\n'); got != want {
			t.Fatalf("got %q and %v, want %q", got, err, want)
		}
	}
	if err := second.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	second.expectExit(0)
}

var filler = strings.Repeat("x", 1000)

// numberedLine appends a line of about 1 KB that starts with its number.
func numberedLine(b []byte, i int) []byte {
	return append(strconv.AppendInt(b, int64(i), 10), filler...)
}

// The input is larger than the memory limit. Every line arrives, in order.
func TestFailedPipelineStoresNoLinesThatItsRerunWouldRepeat(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := fmt.Sprintf(`
journal: {path: %[1]s/journal.db}
endpoints:
  pipe: {transport: pipe, stdio: true, settings: {plain_input: true, plain_output: true}}
subscriptions:
  - from: pipe
    name: lines
    exec: {command: [sh, -c, "test -e %[1]s/fixed || exit 3; cat"], on_exit: {3: fail_fast}}
    forward: {to: pipe, name: out}
`, dir)
	input := strings.Repeat("line\n", 50)
	var output strings.Builder
	for _, status := range []int{6, 0} {
		s := newStage(t, file)
		s.Stdin, s.Stdout = strings.NewReader(input), &output
		s.begin()
		s.expectExit(status)
		if err := os.WriteFile(filepath.Join(dir, "fixed"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if output.String() != input {
		t.Errorf("got %d lines, want 50", strings.Count(output.String(), "\n"))
	}
}

func TestLongInputPassesInBoundedMemory(t *testing.T) {
	const lines, limit = 150_000, 100 // limit is the memory limit, in MiB
	inR, inW := pipes(t)
	outR, outW := pipes(t)
	s := newStage(t, plainFilter)
	s.Stdin, s.Stdout = inR, outW
	s.begin(inR, outW)
	plugin := s.plugin()
	went := make(chan struct{})
	go func() {
		defer close(went)
		w := bufio.NewWriterSize(inW, 64<<10)
		var line []byte
		for i := range lines {
			line = append(numberedLine(line[:0], i), '\n')
			_, _ = w.Write(line)
		}
		_ = w.Flush()
	}()
	scan := bufio.NewScanner(outR)
	got := 0
	var want []byte
	for got < lines && scan.Scan() {
		want = numberedLine(want[:0], got)
		if !bytes.Equal(scan.Bytes(), want) {
			t.Fatalf("line %d is %q", got, scan.Text())
		}
		got++
	}
	<-went
	host, inPlugin := peak(t, s.Process.Pid), peak(t, plugin)
	if host > limit || inPlugin > limit {
		t.Errorf("%d MiB in the host, %d MiB in the plugin", host, inPlugin)
	}
	if err := inW.Close(); err != nil {
		t.Error(err)
	}
	if scan.Scan() {
		t.Errorf("one more line: %q", scan.Text())
	}
	s.expectExit(0)
	_ = outR.Close()
	if got != lines {
		t.Errorf("%d lines", got)
	}
}
