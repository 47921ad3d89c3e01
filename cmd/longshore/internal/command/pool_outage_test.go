// SPDX-License-Identifier: Apache-2.0

//go:build unix

package command

import (
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// provenPool returns a pool whose first process has replied once and exited. While the file "down"
// exists, a new process runs whileDown before it reads.
func provenPool(t *testing.T, whileDown string) *Pool {
	t.Helper()
	t.Chdir(t.TempDir())
	p := pool(t, `if [ -e down ]; then `+whileDown+`; fi; next; reply`)
	workerPID(t, p)
	<-p.idle[0].exited
	filetest.Write(t, "down", "")
	return p
}

// startingPool returns a pool in an outage, whose next process runs the script then before it reads.
func startingPool(t *testing.T, then string) *Pool {
	t.Helper()
	p := provenPool(t, `[ -e failed ] || { touch failed; exit 1; }; `+then)
	wantOutage(t, p, "exit status 1")
	return p
}

func wantOutage(t *testing.T, p *Pool, want string) *hostlink.HandlerDownError {
	t.Helper()
	_, err := p.Run(t.Context(), input("x"))
	down, ok := errors.AsType[*hostlink.HandlerDownError](err)
	if !ok || errors.Is(err, ErrStart) || !strings.Contains(err.Error(), want) || down.Recovered() {
		t.Fatalf("got %v, want an outage with %q", err, want)
	}
	return down
}

func awaitFile(t *testing.T, name string) {
	t.Helper()
	waittest.Until(t, name+" exists", func() bool {
		_, err := os.Stat(name)
		return err == nil
	})
}

func TestFailedStartIsAnOutageUntilAProcessReads(t *testing.T) {
	p := provenPool(t, `echo refused >&2; exit 1`)
	down := wantOutage(t, p, "exit status 1: refused")
	os.Remove("down")
	waittest.Until(t, "the outage ends without a message", down.Recovered)
	workerPID(t, p)
}

func TestStartThatHangsIsAnOutageAndIsTriedAgain(t *testing.T) {
	p := provenPool(t, `echo >>starts; exec sleep 600`)
	p.Command.Timeout = 200 * time.Millisecond
	down := wantOutage(t, p, "timed out after 200ms")
	waittest.Until(t, "another process hangs", func() bool {
		starts, _ := os.ReadFile("starts")
		return len(starts) > 1
	})
	os.Remove("down")
	waittest.Until(t, "the outage ends", down.Recovered)
}

func TestNoCallWaitsForAStartDuringAnOutage(t *testing.T) {
	p := startingPool(t, `echo $$ >>pids; until [ -e go ]; do sleep 0.02; done`)
	awaitFile(t, "pids")
	for range 3 {
		wantOutage(t, p, "exit status 1")
	}
	filetest.Write(t, "go", "")
	waittest.Until(t, "the outage ends", p.isUp)
	pids, _ := os.ReadFile("pids")
	if got := workerPID(t, p); got+"\n" != string(pids) {
		t.Errorf("process %s replied, and these have started: %s", got, pids)
	}
}

func TestOutageEndsWhateverElseTheReadingProcessDoes(t *testing.T) {
	for name, then := range map[string]string{
		"fills its standard output first": `dd if=/dev/zero bs=1024 count=256; echo`,
		"exits after the space":           `rm down; dd bs=1 count=1; exit 3`,
	} {
		t.Run(name, func(t *testing.T) {
			p := startingPool(t, then)
			waittest.Until(t, "the outage ends", p.isUp)
			workerPID(t, p)
		})
	}
}

func TestCloseEndsAStartingProcess(t *testing.T) {
	p := startingPool(t, `echo $$ >new; mv new pid; exec sleep 6000`)
	awaitFile(t, "pid")
	p.Close()
	awaitExit(t, "pid")
}

func TestProcessThatDiesAfterReadingFailsItsMessage(t *testing.T) {
	p := provenPool(t, `echo >>starts; next; exit 3`)
	_, err := p.Run(t.Context(), input("x"))
	if starts, _ := os.ReadFile("starts"); !errors.Is(err, Status(3)) || !p.isUp() || len(starts) != 1 {
		t.Errorf("got %v after %d starts, want status 3 after one", err, len(starts))
	}
}

func TestPoolWithoutOutagesReportsAFailedRestart(t *testing.T) {
	p := provenPool(t, `exit 1`)
	p.NoOutages = true
	if _, err := p.Run(t.Context(), input("x")); !errors.Is(err, ErrStart) {
		t.Errorf("got %v, want ErrStart", err)
	}
}

func TestCallsShareTheRunningProcessWhileOthersCannotStart(t *testing.T) {
	t.Chdir(t.TempDir())
	p := pool(t, `mkdir only || exit 1; next; reply; next; touch busy; until [ -e go ]; do sleep 0.02; done; reply; while next; do reply; done`)
	healthy := workerPID(t, p)
	var wg sync.WaitGroup
	call := func() {
		if pid := workerPID(t, p); pid != healthy {
			t.Errorf("got process %q, want %s", pid, healthy)
		}
	}
	wg.Go(call)
	awaitFile(t, "busy")
	for range 4 {
		wg.Go(call)
	}
	waittest.Until(t, "a call waits", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.mu.Watched()
	})
	if !p.isUp() {
		t.Error("the pool is down, although a process is running")
	}
	filetest.Write(t, "go", "")
	wg.Wait()
}
