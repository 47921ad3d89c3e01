// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// runningService is a longshore run process.
type runningService struct {
	cmd  *exec.Cmd
	log  *logtest.Log
	feed io.Writer
}

// start starts a service and waits until it is ready.
func start(t *testing.T, file string, args ...string) *runningService {
	t.Helper()
	s := &runningService{cmd: command(t, append([]string{"run", file}, args...)...), log: &logtest.Log{}}
	feed, err := s.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	s.feed, s.cmd.Stderr = feed, s.log
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.cmd.Process.Kill() }) // the process is still running only if the test failed
	s.log.Await(t, "host is ready")
	return s
}

// wantExit waits for the service to exit before the test's timeout, and checks its
// status.
func (s *runningService) wantExit(t *testing.T, status int) {
	t.Helper()
	_ = s.cmd.Wait()
	if got := s.cmd.ProcessState.ExitCode(); got != status {
		t.Fatalf("got status %d, want %d:\n%s", got, status, s.log.String())
	}
	checkPluginsExited(t, s.log.String())
}

func (s *runningService) signal(t *testing.T, sig syscall.Signal) {
	t.Helper()
	if err := s.cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
}

func (s *runningService) send(t *testing.T, lines string) {
	t.Helper()
	if _, err := io.WriteString(s.feed, lines); err != nil {
		t.Fatal(err)
	}
}

// SIGTERM and SIGINT stop an idle service whose input stays open.
func TestSignalStops(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		t.Run(sig.String(), func(t *testing.T) {
			s := start(t, service(t, forwardingService))
			s.signal(t, sig)
			s.wantExit(t, 0)
		})
	}
}

func TestSignalWaitsForCommands(t *testing.T) {
	t.Chdir(t.TempDir())
	s := start(t, service(t, execService(`echo $$ > pid; until [ -e release ]; do sleep 0.02; done; touch finished`, "")), "--drain-limit", "1h")
	s.send(t, "[orders] x\n")
	programtest.AwaitPID(t, "pid")
	s.signal(t, syscall.SIGTERM)
	s.log.Await(t, "host is shutting down")
	filetest.Write(t, "release", "")
	s.wantExit(t, 0)
	if _, err := os.Stat("finished"); err != nil {
		t.Error("the command was killed before it finished")
	}
}

// A second signal makes the service exit immediately and kills its running commands.
func TestSecondSignalEndsAtOnce(t *testing.T) {
	t.Parallel()
	pidFile := filepath.Join(t.TempDir(), "pid")
	script := fmt.Sprintf(`sleep 600 & echo $! > %s; wait`, pidFile)
	s := start(t, service(t, execService(script, "")), "--drain-limit", "1h")
	s.send(t, "[orders] x\n")
	pid := programtest.AwaitPID(t, pidFile)
	s.signal(t, syscall.SIGINT)
	s.log.Await(t, "send the signal again to abort")
	s.signal(t, syscall.SIGTERM) // use a different signal, because a repeated one could be ignored as a duplicate
	s.wantExit(t, 143)
	waittest.Until(t, "the command's child is gone", func() bool { return !childproc.Alive(pid) })
}

// When the drain limit expires, shutdown kills the running command, reports the unfinished work and exits
// with status 5. The interrupted message is not dead-lettered.
func TestDrainLimit(t *testing.T) {
	t.Parallel()
	pidFile := filepath.Join(t.TempDir(), "pid")
	script := fmt.Sprintf(`echo $$ > %s; sleep 600`, pidFile)
	s := start(t, service(t, execService(script, "    max_attempts: 1\n")), "--drain-limit", "1s")
	s.send(t, "[orders] one\n[orders] two\n[orders] three\n")
	programtest.AwaitPID(t, pidFile)
	s.signal(t, syscall.SIGTERM)
	s.wantExit(t, 5)
	if len(s.log.Lines("longshore: shutdown left work unfinished: ", "subscription orders of endpoint pipe: ")) != 1 {
		t.Errorf("the log does not report the unfinished work:\n%s", s.log.String())
	}
	if strings.Contains(s.log.String(), "L-CAP-DL") {
		t.Errorf("shutdown dead-lettered a message:\n%s", s.log.String())
	}
}

// Retry copies that are not due before the drain limit are reported at shutdown, and the exit status is 5.
func TestAbandonedCopies(t *testing.T) {
	t.Parallel()
	s := start(t, service(t, execService(`exit 75`, "    max_attempts: 5\n    backoff: {first: 1h, max: 1h}\n")), "--drain-limit", "2s")
	s.send(t, "[orders] x\n")
	s.log.Await(t, "L-ERR")
	s.signal(t, syscall.SIGTERM)
	s.wantExit(t, 5)
	if !strings.Contains(s.log.String(), "1 waiting copies") {
		t.Errorf("the copy is not listed:\n%s", s.log.String())
	}
}

// After the service is killed with SIGKILL, its plugins and commands exit too.
func TestKillLeavesNothing(t *testing.T) {
	t.Parallel()
	pidFile := filepath.Join(t.TempDir(), "pid")
	s := start(t, service(t, execService(fmt.Sprintf(`echo $$ > %s; exec sleep 600`, pidFile), "")))
	s.send(t, "[orders] x\n")
	pid := programtest.AwaitPID(t, pidFile)
	s.signal(t, syscall.SIGKILL)
	_ = s.cmd.Wait()
	waittest.Until(t, "the command is gone", func() bool { return !childproc.Alive(pid) })
	checkPluginsExited(t, s.log.String())
}
