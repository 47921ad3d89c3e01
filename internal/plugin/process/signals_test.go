// SPDX-License-Identifier: Apache-2.0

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

// idle gives up the caller's slot while f waits.
func (s slots) idle(f func()) {
	<-s
	defer func() { s <- struct{}{} }()
	f()
}

// Signals reach the plugin or the host between exec and exit. Nothing hangs,
// nothing is left, and only a fatal signal ends the plugin.
//
// A plugin that dies up to Describe fails startup. From Configure to load it is
// restarted. At Close and leash the host is ending it anyway. Each row has a step
// from each of these phases. A killed host is tried at every step, because each
// interrupts a different call in the SDK.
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

// atStep starts a host and waits until its first plugin is at a step.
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
		visit = "Close" // of the transport, which the leash calls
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
		setup.config.Start = defaultStartTimeout // which ends it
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
	// Before Serve a plugin is like any process that is told to terminate.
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
			e = next("up") // the one under load was up before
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

// A plugin that loses its host while it makes its socket races with its own
// leash: whoever ends the process, the directory is gone.
func TestHostIsKilledAtExec(t *testing.T) {
	t.Parallel()
	for i := range 10 {
		t.Run(fmt.Sprint(i), func(t *testing.T) { signalHost(t, hostSetup{quick: true}, nil, "exec", syscall.SIGKILL) })
	}
}

func signalHost(t *testing.T, setup hostSetup, others slots, step string, signal syscall.Signal) {
	if signal != syscall.SIGTERM { // then only the test ends Close
		setup.config.Close = time.Hour
	}
	h, release, pid := atStep(t, setup, step)
	if err := h.cmd.Process.Signal(signal); err != nil && (!isEnd(step) || !errors.Is(err, os.ErrProcessDone)) {
		t.Fatal(err)
	}
	switch signal {
	case syscall.SIGKILL:
		if step == "exec" {
			release() // nothing of the SDK runs yet: the plugin has to come to Serve
		}
		h.waitGone()
		release()
	case syscall.SIGTERM:
		h.exitsCleanly()
		release()
	case syscall.SIGSTOP:
		others.idle(func() {
			time.Sleep((defaultMaxMissed + 1) * defaultHeartbeat) // longer than heartbeats may be missed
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
