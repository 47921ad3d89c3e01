// SPDX-License-Identifier: Apache-2.0

package command

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// provenPool returns a pool whose first process has replied once and exited. While the file "down"
// exists, a new process runs whileDown instead of replying.
func provenPool(t *testing.T, whileDown string) *Pool {
	t.Helper()
	t.Chdir(t.TempDir())
	p := pool(t, `if [ -e down ]; then `+whileDown+`; fi; next; reply`)
	p.patience = time.Hour
	workerPID(t, p)
	filetest.Write(t, "down", "")
	return p
}

// setNextStart overrides the backoff of an outage.
func (p *Pool) setNextStart(after time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nextStart = time.Now().Add(after)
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

func TestFailedStartIsAnOutageOnceAProcessHasReplied(t *testing.T) {
	for name, tt := range map[string]struct {
		whileDown string
		timeout   time.Duration
		want      string
	}{
		"exits":       {`echo refused >&2; exit 1`, waittest.Timeout, "exit status 1: refused"},
		"hangs":       {`exec sleep 600`, 200 * time.Millisecond, "timed out after 200ms"},
		"reads ahead": {`[ -e read ] || { touch read; next; }; echo refused >&2; exit 1`, waittest.Timeout, "even without a message"},
	} {
		t.Run(name, func(t *testing.T) {
			p := provenPool(t, tt.whileDown)
			<-p.idle[0].exited
			p.Command.Timeout, p.margin = tt.timeout, waittest.Timeout
			down := wantOutage(t, p, tt.want)

			os.Remove("down")
			p.Command.Timeout = waittest.Timeout
			p.setNextStart(time.Hour)
			wantOutage(t, p, tt.want) // no process starts during the backoff

			p.setNextStart(0)
			workerPID(t, p)
			if !down.Recovered() {
				t.Error("a reply did not end the outage")
			}
		})
	}
}

func TestMessageThatCrashesNewProcessesIsNoOutage(t *testing.T) {
	for name, whileDown := range map[string]string{
		"idle process runs":            `next; exit 3`,
		"idle process exits by itself": `[ -e read ] && exit 0; touch read; next; exit 3`,
	} {
		t.Run(name, func(t *testing.T) {
			p := provenPool(t, whileDown)
			p.margin = time.Millisecond
			if _, err := p.Run(t.Context(), input("x")); !errors.Is(err, Status(3)) || !p.isUp() {
				t.Errorf("got %v, want the message to fail with status 3", err)
			}
		})
	}
}

func TestSlowCrashFailsItsMessageWithoutWatchingASpareProcess(t *testing.T) {
	p := provenPool(t, `echo >>starts; [ -e read ] || { touch read; next; sleep 0.05; }; exit 3`)
	p.patience = 10 * time.Millisecond
	<-p.idle[0].exited
	_, err := p.Run(t.Context(), input("x"))
	if starts, _ := os.ReadFile("starts"); !errors.Is(err, Status(3)) || len(starts) != 1 {
		t.Errorf("got %v after %d starts, want status 3 after one", err, len(starts))
	}
}

func TestRunOfCrashesWatchesOneSpareProcess(t *testing.T) {
	p := provenPool(t, `next; exit 3`)
	<-p.idle[0].exited
	crash := func() (watched bool) {
		t.Helper()
		if _, err := p.Run(t.Context(), input("x")); !errors.Is(err, Status(3)) {
			t.Fatalf("got %v, want the message to fail with status 3", err)
		}
		return len(p.idle) > 0 // the spare process is kept
	}
	began := time.Now()
	if !crash() || p.nextWatch.Before(began.Add(watchSpacing*watchMargin)) {
		t.Fatalf("want a watch after the first crash, and a later one no sooner than %v", watchSpacing*watchMargin)
	}
	p.nextWatch = time.Now().Add(time.Hour)
	crash() // in the spare process
	if crash() {
		t.Error("a second spare process was watched at once")
	}
	p.nextWatch = time.Now()
	if !crash() {
		t.Error("no spare process was watched after the interval")
	}
}

func TestSourceThatDropsOverflowWatchesOnlyInALongRunOfCrashes(t *testing.T) {
	p := provenPool(t, `next; exit 3`)
	p.DropsOverflow = func(_, _ string) bool { return true }
	p.margin = waittest.Timeout
	crash := func() {
		t.Helper()
		if _, err := p.Run(t.Context(), input("x")); !errors.Is(err, Status(3)) || len(p.idle) > 0 {
			t.Fatalf("got %v and %d spare processes, want status 3 and none", err, len(p.idle))
		}
	}
	<-p.idle[0].exited
	crash()

	// A reply ends the run, so its length does not count toward the next one.
	os.Remove("down")
	workerPID(t, p)
	<-p.idle[0].exited
	filetest.Write(t, "down", "")
	p.nextWatch = time.Now()
	crash()
	crash()

	p.nextWatch = time.Now()
	p.Command.Args = []string{"-c", `[ -e read ] || { touch read; read -r line; }; exit 3`}
	wantOutage(t, p, "even without a message")
}

func TestPoolWithoutOutagesReportsAFailedRestart(t *testing.T) {
	t.Chdir(t.TempDir())
	p := pool(t, `mkdir only || exit 1; next; reply`)
	p.NoOutages = true
	workerPID(t, p)
	<-p.idle[0].exited
	if _, err := p.Run(t.Context(), input("x")); !errors.Is(err, ErrStart) {
		t.Errorf("got %v, want ErrStart", err)
	}
}

func TestShutdownEndsTheWatchOfASpareProcess(t *testing.T) {
	p := provenPool(t, `[ -e read ] && touch stopping; touch read; next; exit 3`)
	p.margin = time.Hour
	p.Stopping = func() bool {
		_, err := os.Stat("stopping")
		return err == nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), longestWatch-time.Second)
	defer cancel()
	if _, err := p.Run(ctx, input("x")); !errors.Is(err, Status(3)) {
		t.Errorf("got %v, want the crash before the watch is over", err)
	}
}

func TestOutageThatEndsJustAfterACrashFailsNoMessage(t *testing.T) {
	p := provenPool(t, `[ -e ending ] && { next; rm down; }; exit 1`)
	p.margin = time.Millisecond
	wantOutage(t, p, "exit status 1")
	filetest.Write(t, "ending", "")
	p.nextWatch = time.Now().Add(time.Hour) // it does not apply during an outage
	p.setNextStart(0)
	workerPID(t, p)
}

func TestCallsShareTheRunningProcessWhileOthersCannotStart(t *testing.T) {
	t.Chdir(t.TempDir())
	p := pool(t, `mkdir only || exit 1; next; reply; next; touch busy; until [ -e go ]; do sleep 0.02; done; reply; while next; do reply; done`)
	p.patience = time.Hour
	healthy := workerPID(t, p)
	var wg sync.WaitGroup
	call := func() {
		if pid := workerPID(t, p); pid != healthy {
			t.Errorf("got process %q, want %s", pid, healthy)
		}
	}
	wg.Go(call)
	waittest.Until(t, "the process is busy", func() bool { _, err := os.Stat("busy"); return err == nil })
	wantOutage(t, p, "exit status 1")
	p.setNextStart(time.Hour)
	for range 4 {
		wg.Go(call)
	}
	waittest.Until(t, "a call waits", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.mu.Watched()
	})
	filetest.Write(t, "go", "")
	wg.Wait()
}

func TestSpareProcessThatExitsWhenIdleIsNoOutage(t *testing.T) {
	p := provenPool(t, `[ -e read ] || { touch read; next; exit 3; }; until [ -e idle ]; do sleep 0.02; done; exit 0`)
	p.margin = time.Millisecond
	if _, err := p.Run(t.Context(), input("x")); !errors.Is(err, Status(3)) {
		t.Fatalf("got %v, want the message to fail with status 3", err)
	}
	filetest.Write(t, "idle", "")
	<-p.idle[0].exited
	os.Remove("down")
	workerPID(t, p)
}

// slowlyFailingPool returns a pool whose last start has failed slowly, and whose next process is getting a head start.
// That process runs the script then.
func slowlyFailingPool(t *testing.T, then string) *Pool {
	t.Helper()
	p := provenPool(t, `[ -e failed ] || { touch failed; exit 1; }; `+then)
	<-p.idle[0].exited
	p.patience, p.Command.Timeout = time.Nanosecond, time.Hour
	wantOutage(t, p, "exit status 1")
	p.setNextStart(0)
	wantOutage(t, p, "exit status 1")
	p.setNextStart(0)
	return p
}

func TestNoCallWaitsForAStartAfterOneHasFailedSlowly(t *testing.T) {
	t.Run("the process fails too", func(t *testing.T) {
		p := slowlyFailingPool(t, `echo again >&2; exit 1`)
		<-p.starting[0].exited
		wantOutage(t, p, "exit status 1: again")
	})
	t.Run("it hangs", func(t *testing.T) {
		p := slowlyFailingPool(t, `exec sleep 6000`)
		p.starting[0].began = time.Now().Add(-time.Hour)
		p.patience = 100 * time.Millisecond
		wantOutage(t, p, "never read its input")
	})
	t.Run("it starts", func(t *testing.T) {
		p := slowlyFailingPool(t, `until [ -e go ]; do sleep 0.02; done`)
		want := strconv.Itoa(p.starting[0].cmd.Process.Pid)
		filetest.Write(t, "go", "")
		if got := workerPID(t, p); got != want || !p.isUp() {
			t.Errorf("got process %q, want %s to end the outage", got, want)
		}
	})
	t.Run("it starts and exits when idle", func(t *testing.T) {
		p := slowlyFailingPool(t, `rm down; exit 0`)
		<-p.starting[0].exited
		workerPID(t, p)
	})
	t.Run("the pool closes", func(t *testing.T) {
		p := slowlyFailingPool(t, `exec sleep 6000`)
		w := p.starting[0]
		p.Close()
		if !w.hasExited() {
			t.Error("the process is still running")
		}
	})
}
