// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// window is how many messages the sender stays ahead of the handler.
const window = 32

// round drives one service, and a peer that sends it messages and reads its dead letters.
type round struct {
	t        *testing.T
	service  service
	copies   bool        // retries are republished to the broker as copies
	log      logtest.Log // the service's log
	progress chan struct{}
	publish  func(id int) error // nil until the service has started once

	ctx    context.Context
	cancel context.CancelCauseFunc
	tasks  sync.WaitGroup

	mu sync.Mutex
	ledger
	process *os.Process
	stdin   io.Writer
	loading bool // the load generator is running
	exited  bool
	exitErr error
}

func newRound(t *testing.T, s service) *round {
	r := &round{t: t, service: s, progress: make(chan struct{}, 1), ledger: ledger{mode: s.Mode, workload: s.Workload}}
	r.explain()
	r.ctx, r.cancel = context.WithCancelCause(t.Context())
	return r
}

func (r *round) close() {
	r.cancel(nil)
	r.tasks.Wait()
}

// explain asks Host.Explain which guarantees apply when the process that this round kills crashes.
func (r *round) explain() {
	j, err := journal.Open(r.service.journalPath())
	check(r.t, err)
	defer j.Close()
	tables, err := r.service.newHost(j, nil, slog.DiscardHandler).Explain(r.t.Context())
	check(r.t, err)
	// MQTT also has a profile for QoS 0, which the test does not send.
	profiles := slices.DeleteFunc(tables[0].Profiles, func(p core.Profile) bool { return p.Name == "QoS 0" })
	want := r.service.Source.Route
	switch {
	case r.service.MaxAttempts == 1:
		want = core.RetryNone
	case r.mode.Local:
		want = core.RetryLocal
	}
	if got := profiles[0]; got.Route != want {
		r.t.Fatalf("got the retry route %s because %s, want %s", got.Route, got.RouteReason, want)
	}
	r.guarantees = map[core.Stage]core.Guarantee{}
	for _, g := range profiles[0].Guarantees {
		if g.Crash == r.service.Victim {
			r.guarantees[g.Stage] = g
		}
	}
	warned := slices.ContainsFunc(tables[0].Findings, func(f core.Finding) bool {
		return strings.Contains(f.Message, "only within one run")
	})
	r.keepsOrder = r.mode.Ordered && (!warned || r.service.Source.keepsOrder)
	r.copies = tables[0].Copies != "" && !r.mode.Local
}

// launch starts the service in the background by calling the given function.
func (r *round) launch(run func(service) error) {
	s := r.service
	r.locked(func() { r.ready, r.exited = false, false })
	r.tasks.Go(func() {
		defer childproc.Pin()()
		err := run(s)
		r.locked(func() { r.exited, r.exitErr = true, err })
	})
}

// start launches the service and waits until messages can be sent to it.
func (r *round) start(run func(service) error) {
	r.t.Helper()
	r.launch(run)
	r.await("startup", func() bool { return r.ready })
	if r.publish == nil {
		r.startPeer()
	}
}

// stop signals the service and waits for it to exit. Except after SIGKILL, it must exit cleanly.
func (r *round) stop(signal syscall.Signal) {
	r.t.Helper()
	r.await("startup", func() bool { return r.ready })
	r.locked(func() { check(r.t, r.process.Signal(signal)) })
	r.await(fmt.Sprintf("the exit after signal %d", signal), func() bool { return r.exited })
	if signal == syscall.SIGKILL {
		r.locked(func() { r.record(0, eventKill, 0) })
	} else {
		check(r.t, r.exitErr)
	}
}

// finish waits for all messages that must not be lost and for an empty journal, then shuts the service down.
func (r *round) finish() {
	r.t.Helper()
	r.await("safe messages to finish", r.complete)
	r.stop(syscall.SIGTERM)
	// A message that has been stored must not be lost, and its dead letter may still be in flight.
	r.await("the last dead letters", r.complete)
}

// runProcess runs the service once and records its events.
func (r *round) runProcess(s service) error {
	config, err := json.Marshal(s)
	if err != nil {
		return err
	}
	events, eventWriter, err := os.Pipe()
	if err != nil {
		return err
	}
	defer events.Close()
	defer eventWriter.Close()
	cmd := exec.CommandContext(r.ctx, os.Args[0])
	cmd.Env = childEnv(serviceEnv, config, s.Dir)
	cmd.Stderr, cmd.ExtraFiles, cmd.SysProcAttr = &r.log, []*os.File{eventWriter}, childproc.Attributes()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	eventWriter.Close()
	r.locked(func() { r.process, r.stdin = cmd.Process, stdin })
	defer context.AfterFunc(r.ctx, func() { events.Close() })()
	// Plugins inherit the pipe, so EOF also means that they have released their ports and locks.
	for lines := bufio.NewScanner(events); lines.Scan(); {
		var event string
		var value int
		if _, err := fmt.Sscan(lines.Text(), &event, &value); err != nil {
			r.t.Errorf("event %q: %v", lines.Text(), err)
			continue
		}
		r.locked(func() { r.record(cmd.Process.Pid, event, value) })
		select {
		case r.progress <- struct{}{}:
		default:
		}
	}
	return cmd.Wait()
}

func childEnv(name string, config []byte, dir string) []string {
	return append(os.Environ(), name+"="+string(config), "XDG_RUNTIME_DIR="+dir, "GORACE=halt_on_error=1 atexit_sleep_ms=0")
}

// await waits for a condition, which it checks with the lock held. It gives up if the service
// fails, or if no message has been stored or finished for a long time.
func (r *round) await(what string, condition func() bool) {
	r.t.Helper()
	var ok bool
	var err error
	for before, after := -1, 0; !ok && err == nil && after > before; {
		before = after
		waittest.Within(waittest.Timeout, func() bool {
			err = context.Cause(r.ctx) // read this before the condition, so that the condition sees the final state
			r.locked(func() {
				ok = condition()
				if r.exited {
					err = cmp.Or(err, r.exitErr)
				}
				if !r.loading { // under load there is always progress, which must not extend the wait
					after = r.storedTotal + r.finishedTotal
				}
			})
			return ok || err != nil
		})
	}
	if !ok {
		r.t.Fatalf("waiting for %s: %v", what, cmp.Or(err, context.DeadlineExceeded))
	}
}

func (r *round) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}
