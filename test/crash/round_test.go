// SPDX-License-Identifier: Apache-2.0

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
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/tied"
)

// window is how many messages the sender stays ahead of the handler.
const window = 32

// round drives one service through its kills.
type round struct {
	t        *testing.T
	service  service
	log      strings.Builder // the service's; read it only when no process runs
	progress chan struct{}

	mu sync.Mutex
	ledger
	process *os.Process
	stdin   io.Writer
}

// explain reads the guarantees for the victim and returns the points that can occur.
func (r *round) explain() []point {
	j, err := r.service.openJournal()
	check(r.t, err)
	defer j.Close()
	tables, err := r.service.newHost(j, nil, slog.DiscardHandler).Explain(r.t.Context())
	check(r.t, err)
	// MQTT also has a profile for QoS 0, which the test does not send.
	profiles := slices.DeleteFunc(tables[0].Profiles, func(p core.Profile) bool { return p.Name == "QoS 0" })
	r.guarantees = map[core.Stage]core.Guarantee{}
	for _, g := range profiles[0].Guarantees {
		if g.Crash == r.service.Victim {
			r.guarantees[g.Stage] = g
		}
	}
	if tables[0].Copies == "" {
		return handlerPoints // the transport keeps its own retries
	}
	return slices.Concat(journalPoints, handlerPoints)
}

func (r *round) run(kills int) {
	points := r.explain()
	for i := range kills {
		r.service.Points = append(r.service.Points, points[i%len(points)])
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancelCause(r.t.Context())
	defer cancel(nil)
	exited := false
	tasks.Go(func() {
		if err := r.supervise(ctx); err != nil {
			cancel(err)
			return
		}
		r.locked(func() { exited = true })
	})
	r.await(ctx, "startup", func() bool { return r.ready })
	peer, publish := r.newPeer()
	tasks.Go(func() { cancel(peer.Run(ctx)) })
	r.await(ctx, "the sender", peer.Ready)

	recovered := make(chan struct{})
	sent := false
	tasks.Go(func() {
		r.load(ctx, publish, recovered)
		r.locked(func() { sent = true })
	})
	for i := range kills {
		r.await(ctx, fmt.Sprint("kill ", i+1), func() bool { return r.kills > i })
	}
	var next int
	r.await(ctx, "the last restart", func() bool { next = len(r.messages); return r.up })
	r.await(ctx, "a new message to arrive", func() bool { return r.newest >= next })
	close(recovered)
	r.await(ctx, "safe messages to finish", func() bool { return sent && r.complete() })
	r.locked(func() { check(r.t, r.process.Signal(syscall.SIGTERM)) })
	r.await(ctx, "an empty journal and shutdown", func() bool { return exited && r.complete() })
}

// newPeer returns a host that reads the dead letters, and a function that sends a message.
func (r *round) newPeer() (*host.Host, func(context.Context, int) error) {
	h := host.New(append(patientOptions(slog.DiscardHandler), host.WithDrainLimit(waittest.Timeout))...)
	dead := r.service.deadLetters(h).Subscription("dead", host.Options(object{"start": "beginning"}))
	host.Handle(dead, func(_ context.Context, m *host.Message[int]) error {
		r.locked(func() { r.record(eventFinished, m.Value) })
		return nil
	})
	s := r.service.Source
	if s.Plugin.Stdio != nil {
		return h, func(_ context.Context, id int) error {
			var stdin io.Writer
			r.locked(func() { stdin = r.stdin })
			_, err := fmt.Fprintf(stdin, "[%s] %d\n", s.Topic, id)
			return err
		}
	}
	p := host.To[int](h, h.Endpoint("sender", s.Plugin, s.sender).To(s.Topic))
	return h, func(ctx context.Context, id int) error {
		_, err := p.Publish(ctx, id)
		return err
	}
}

// load sends messages as fast as they arrive, and one more window after recovery.
func (r *round) load(ctx context.Context, publish func(context.Context, int) error, recovered <-chan struct{}) {
	send := func(calm bool) {
		var id int
		r.locked(func() { id, r.messages = len(r.messages), append(r.messages, message{calm: calm}) })
		err := publish(ctx, id)
		r.locked(func() { r.messages[id].accepted = err == nil })
	}
	probe := time.Tick(50 * time.Millisecond) // a kill may lose the whole window
	for ctx.Err() == nil {
		select {
		case <-probe:
			send(false)
		case <-r.progress:
			var room int
			r.locked(func() { room = r.newest + window - len(r.messages) })
			for range room {
				send(false)
			}
		case <-recovered:
			for range window {
				send(true)
			}
			return
		}
	}
}

// supervise restarts the service after each kill that ends it.
func (r *round) supervise(ctx context.Context) error {
	defer tied.Pin()()
	s := r.service
	// A host cannot restart a plugin that owns its standard input, so it exits.
	fatal := s.Victim == core.PartyHost || s.Victim == core.PartySourcePlugin && s.Source.Plugin.Stdio != nil
	for {
		before := len(s.Points)
		err := r.runProcess(ctx, s)
		r.locked(func() { s.Points = r.service.Points[r.kills:] })
		if !fatal || len(s.Points) == before {
			return err
		}
	}
}

// runProcess runs the service once and records its events.
func (r *round) runProcess(ctx context.Context, s service) error {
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
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), serviceEnv+"="+string(config), "XDG_RUNTIME_DIR="+s.Dir, "GORACE=halt_on_error=1 atexit_sleep_ms=0")
	cmd.Stderr, cmd.ExtraFiles, cmd.SysProcAttr = &r.log, []*os.File{eventWriter}, tied.Attributes()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	eventWriter.Close()
	r.locked(func() { r.process, r.stdin = cmd.Process, stdin })
	defer context.AfterFunc(ctx, func() { events.Close() })()
	// Plugins inherit the pipe, so its end also means that their ports and locks are free.
	for lines := bufio.NewScanner(events); lines.Scan(); {
		var event string
		var value int
		if _, err := fmt.Sscan(lines.Text(), &event, &value); err != nil {
			r.t.Errorf("event %q: %v", lines.Text(), err)
			continue
		}
		r.locked(func() { r.record(event, value) })
		select {
		case r.progress <- struct{}{}:
		default:
		}
	}
	return cmd.Wait()
}

// await waits for a condition, which it checks with the lock held.
func (r *round) await(ctx context.Context, what string, condition func() bool) {
	r.t.Helper()
	var ok bool
	waittest.Within(waittest.Timeout, func() bool {
		ended := ctx.Err() != nil // checked first, so that the condition sees the final state
		r.locked(func() { ok = condition() })
		return ok || ended
	})
	if !ok {
		r.t.Fatalf("waiting for %s: %v", what, cmp.Or(context.Cause(ctx), context.DeadlineExceeded))
	}
}

func (r *round) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}
