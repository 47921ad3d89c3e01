// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

func isStart(step string) bool {
	return step == "exec" || step == "handshake" || step == "connect" || step == "Describe"
}

func isEnd(step string) bool { return step == "Close" || step == "leash" }

// matrixWorkers is how many cases run at once.
const matrixWorkers = 6

// slots is a semaphore that limits concurrent test cases.
type slots chan struct{}

// idle releases the caller's slot while f runs, so that another case can run meanwhile.
func (s slots) idle(f func()) {
	<-s
	defer func() { s <- struct{}{} }()
	f()
}

// This test signals the plugin or the host at each step between exec and exit. Nothing may hang or be left
// behind, and only a fatal signal may end the plugin.
//
// Each row tests steps of startup, normal operation and shutdown. A plugin that dies before Describe returns
// fails the startup. Later it is restarted, except during shutdown: at Close, or at "leash" (stdin is closed).
// The host is killed at every step, because each step interrupts a different SDK call.
func TestSignalsAtEveryStep(t *testing.T) {
	t.Parallel()
	free := make(slots, matrixWorkers)
	var cases sync.WaitGroup
	for _, row := range []struct {
		name   string
		run    func(*testing.T, hostSetup, slots, string, syscall.Signal)
		signal syscall.Signal
		steps  string
	}{
		{"STOP plugin", signalPlugin, syscall.SIGSTOP, "handshake connect Describe Connect load Close leash"},
		{"STOP host", signalHost, syscall.SIGSTOP, "exec Describe Connect load Close"},
		{"KILL plugin", signalPlugin, syscall.SIGKILL, "exec handshake connect Describe Connect Subscribe load Close leash"},
		{"KILL host", signalHost, syscall.SIGKILL, "exec handshake connect Describe Configure Inspect Connect Subscribe load Close leash"},
		{"TERM plugin", signalPlugin, syscall.SIGTERM, "exec Describe load Close"},
		{"TERM host", signalHost, syscall.SIGTERM, "exec connect Describe Connect Subscribe load Close"},
	} {
		for step := range strings.FieldsSeq(row.steps) {
			free <- struct{}{}
			cases.Go(func() {
				defer func() { <-free }()
				t.Run(row.name+" at "+step, func(t *testing.T) { row.run(t, hostSetup{}, free, step, row.signal) })
			})
		}
	}
	cases.Wait()
}

// atStep starts a host and waits until its first plugin pauses at the given step.
func atStep(t *testing.T, setup hostSetup, step string) (h *hostProc, release func(), pid int) {
	t.Helper()
	visit := step
	switch step {
	case "handshake", "connect":
		setup.mode = "raw"
	case "leash":
		setup.config.NoClose = true
		// The host must not kill the plugin before the test has signaled it.
		setup.config.End = defaultEndTimeout
		visit = "Close" // the SDK closes the transport when the host disconnects
	}
	var once atomic.Bool
	setup.hold = func(s string) bool { return s == visit && once.CompareAndSwap(false, true) }
	h = startHost(t, setup)
	if isEnd(step) {
		h.next("flow")
		h.signal(syscall.SIGTERM)
	}
	v := h.waitAtStep()
	return h, v.Resume, v.PID
}

func signalPlugin(t *testing.T, setup hostSetup, others slots, step string, signal syscall.Signal) {
	if signal == syscall.SIGSTOP && isStart(step) {
		setup.config.Start = defaultStartTimeout // the host detects a suspended plugin only by this timeout
	}
	h, release, pid := atStep(t, setup, step)
	// During shutdown, a timeout may end the plugin before the signal is sent.
	if err := syscall.Kill(pid, signal); err != nil && (!isEnd(step) || !errors.Is(err, syscall.ESRCH)) {
		t.Fatal(err)
	}
	if signal != syscall.SIGSTOP {
		release()
	} else {
		defer release()
	}
	next := func(name string) (e event) {
		if signal == syscall.SIGSTOP {
			others.idle(func() { e = h.next(name) })
			return e
		}
		return h.next(name)
	}
	// The plugin ignores SIGTERM only after it has called Serve.
	dies := signal != syscall.SIGTERM || step == "exec"
	switch {
	case isEnd(step):
		if e := h.next("end"); e.Text != "" {
			t.Errorf("the host ended with %s", e.Text)
		}
	case dies && isStart(step):
		e := next("end")
		if !strings.Contains(e.Text, "start plugin test") {
			t.Errorf("the host ended with %q", e.Text)
		}
	default:
		want := uint64(1)
		if dies {
			want = 2
		}
		e := next("up")
		for e.Generation != want && dies {
			e = next("up") // at the step "load", generation 1 has already reported "up"
		}
		if e.Generation != want {
			t.Errorf("up: generation %d, want %d", e.Generation, want)
		}
		h.next("flow")
		h.signal(syscall.SIGTERM)
		if e := h.next("end"); e.Text != "" {
			t.Errorf("the host ended with %s", e.Text)
		}
	}
	h.waitGone()
}

// If the host dies while the plugin creates its socket, the plugin may exit because startup fails or because
// it detects the host's death. It must remove the run directory in both cases.
func TestHostIsKilledAtExec(t *testing.T) {
	t.Parallel()
	for i := range 10 {
		t.Run(fmt.Sprint(i), func(t *testing.T) { signalHost(t, hostSetup{quick: true}, nil, "exec", syscall.SIGKILL) })
	}
}

func signalHost(t *testing.T, setup hostSetup, others slots, step string, signal syscall.Signal) {
	if signal != syscall.SIGTERM { // Close must not time out before the test resumes the plugin
		setup.config.Close = time.Hour
	}
	h, release, pid := atStep(t, setup, step)
	if err := h.cmd.Process.Signal(signal); err != nil && (!isEnd(step) || !errors.Is(err, os.ErrProcessDone)) {
		t.Fatal(err)
	}
	switch signal {
	case syscall.SIGKILL:
		if step == "exec" {
			release() // the plugin must reach Serve before it can notice that the host died
		}
		h.waitGone()
		release()
	case syscall.SIGTERM:
		h.exitsCleanly()
		release()
	case syscall.SIGSTOP:
		others.idle(func() {
			time.Sleep((defaultMaxMissed + 1) * defaultHeartbeat) // longer than the heartbeat timeout
			if !alive(pid) {
				t.Error("the plugin died")
			}
			h.signal(syscall.SIGCONT)
			release()
		})
		if !isEnd(step) {
			if e := h.next("up"); e.Generation != 1 || e.PID != pid {
				t.Errorf("up: %+v, want generation 1 in process %d", e, pid)
			}
			h.next("flow")
			h.signal(syscall.SIGTERM)
		}
		h.exitsCleanly()
	}
}

// exitsCleanly waits until the host has exited without an error and left no process or file behind.
func (h *hostProc) exitsCleanly() {
	h.t.Helper()
	if e := h.next("end"); e.Text != "" {
		h.t.Errorf("the host ended with %s", e.Text)
	}
	h.waitGone()
}

// A plugin suspended with SIGSTOP still exits when its host dies.
func TestHostOfAStoppedPluginIsKilled(t *testing.T) {
	t.Parallel()
	h := startHost(t, hostSetup{})
	up := h.next("up")
	suspend(t, up.PID)
	h.signal(syscall.SIGKILL)
	h.waitGone()
}

// Two hosts on one machine do not disturb each other.
func TestTwoHosts(t *testing.T) {
	t.Parallel()
	a, b := startHost(t, hostSetup{}), startHost(t, hostSetup{})
	upA, upB := a.next("up"), b.next("up")
	a.next("flow")
	b.next("flow")
	if err := syscall.Kill(upB.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if e := b.next("up"); e.Generation != 2 {
		t.Errorf("got %+v", e)
	}
	b.signal(syscall.SIGKILL)
	b.waitGone()
	if !alive(upA.PID) {
		t.Error("the other host's plugin is gone")
	}
	a.signal(syscall.SIGTERM)
	if e := a.next("end"); e.Text != "" {
		t.Errorf("the other host ended with %s", e.Text)
	}
	a.waitGone()
	if strings.Contains(strings.Join(a.seen, " "), "down") {
		t.Errorf("the other host: %v", a.seen)
	}
}
