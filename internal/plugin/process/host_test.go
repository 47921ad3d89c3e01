// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// hostConfig configures a test host process.
type hostConfig struct {
	Stdio   bool
	NoClose bool // call End without calling Close first
	Start   time.Duration
	Close   time.Duration
	End     time.Duration
}

// event is a report that a test host writes to eventsPipe.
type event struct {
	Name       string
	Generation uint64
	PID        int
	Text       string
}

// hostMain is a minimal host with one endpoint. It supervises the test plugin, acks all
// deliveries and stops on a signal.
func hostMain() int {
	encoder := json.NewEncoder(eventsPipe())
	var lock sync.Mutex
	emit := func(e event) {
		lock.Lock()
		defer lock.Unlock()
		_ = encoder.Encode(e)
	}
	var c hostConfig
	if err := json.Unmarshal([]byte(os.Getenv(envHost)), &c); err != nil {
		emit(event{Name: "end", Text: err.Error()})
		return 2
	}
	stop, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer cancel()
	o := Options{
		Name: "test", Path: pluginPath(), Env: control.Env(), Endpoint: "in",
		StartTimeout: c.Start, EndTimeout: c.End,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	if c.Stdio {
		o.Stdio = &Stdio{In: os.Stdin, Out: os.Stdout}
	}
	h := &host{config: c, emit: emit}
	sup := NewSupervisor(func(ctx context.Context, n uint64) (Generation, error) {
		p, err := Start(ctx, n, o)
		if err != nil {
			return nil, err
		}
		emit(event{Name: "start", Generation: n, PID: p.PID()})
		return p, nil
	}, RestartPolicy{First: 10 * time.Millisecond}, Hooks{
		Up: h.up,
		Down: func(g Generation, cause error) {
			emit(event{Name: "down", Generation: g.Generation(), PID: g.PID(), Text: cause.Error()})
		},
	})
	run, end := context.WithCancel(context.Background())
	defer end()
	first := make(chan struct{})
	go func() {
		defer close(first)
		<-stop.Done()
		emit(event{Name: "stop"})
		h.close()
		end()
	}()
	err := sup.Run(run)
	e := event{Name: "end"}
	if err != nil {
		e.Text = err.Error()
	}
	emit(e)
	return 0
}

// host is the endpoint state of a test host.
type host struct {
	config hostConfig
	emit   func(event)

	mu      sync.Mutex
	current Generation
}

func (h *host) up(ctx context.Context, g Generation) error {
	h.mu.Lock()
	h.current = g
	h.mu.Unlock()
	l := g.Link()
	reg := &transportpb.Registration{Name: "numbers"}
	r, err := l.Configure(ctx, &transportpb.ConfigureRequest{Settings: []byte("{}"), Generation: g.Generation(), Stdio: h.config.Stdio})
	if err == nil && r.GetFault() != nil {
		err = errors.New(r.GetFault().GetMessage())
	}
	if err == nil {
		_, err = l.Inspect(ctx, &transportpb.InspectRequest{Registrations: []*transportpb.Registration{reg}})
	}
	if err == nil {
		_, err = l.Connect(ctx, &transportpb.ConnectRequest{})
	}
	if err != nil {
		return err
	}
	life, cancel := context.WithCancel(context.Background())
	go func() {
		<-g.Done()
		cancel()
	}()
	s, err := l.Subscribe(life)
	if err != nil {
		return err
	}
	if err := s.Send(&frame.SubscribeRequest{Start: &transportpb.SubscribeStart{Registration: reg}}); err != nil {
		return err
	}
	started := make(chan error, 1)
	go h.consume(g, s, started)
	select {
	case err = <-started:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err == nil {
		h.emit(event{Name: "up", Generation: g.Generation(), PID: g.PID()})
	}
	return err
}

// consume acks all deliveries, and emits the event "flow" once more than 2000 have arrived.
func (h *host) consume(g Generation, s interface {
	Send(r *frame.SubscribeRequest) error
	Recv(r *frame.SubscribeResponse) error
}, started chan<- error,
) {
	var r frame.SubscribeResponse
	if err := s.Recv(&r); err != nil {
		started <- err
		return
	}
	started <- s.Send(&frame.SubscribeRequest{Credit: &frame.Credit{Messages: 64, Bytes: 1 << 20}})
	reported := false
	for {
		r = frame.SubscribeResponse{}
		if err := s.Recv(&r); err != nil {
			return
		}
		if r.Deliveries == nil {
			continue
		}
		first, n := r.Deliveries.Items[0].ID, uint64(len(r.Deliveries.Items))
		r.Deliveries.Release()
		err := s.Send(&frame.SubscribeRequest{Settle: []frame.VerdictRun{{First: first, Count: n, Kind: core.VerdictAck}}})
		if err != nil {
			return
		}
		if first > 2000 && !reported {
			reported = true
			h.emit(event{Name: "flow", Generation: g.Generation()})
		}
	}
}

// close calls the plugin's Close, which must precede End.
func (h *host) close() {
	h.mu.Lock()
	g := h.current
	h.mu.Unlock()
	if g == nil || h.config.NoClose {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), h.config.Close)
	defer cancel()
	_, _ = g.Link().Close(ctx, &transportpb.CloseRequest{Limit: int64(h.config.Close)})
}

// hostProc is a host process under test.
type hostProc struct {
	t      *testing.T
	cmd    *exec.Cmd
	events chan event
	seen   []string
	stderr *logtest.Log
	root   string
	server *control.Server
	waited chan struct{}
}

// hostSetup holds the options of startHost.
type hostSetup struct {
	config hostConfig
	mode   string
	quick  bool // use the plugin built without the race detector, which starts sooner
	hold   func(step string) bool
	attach func(*exec.Cmd) // adjusts the command, for example to attach it to a terminal
}

// startHost starts a host process with its own temporary directory, environment and control server.
func startHost(t *testing.T, s hostSetup) *hostProc {
	t.Helper()
	if s.hold == nil {
		s.hold = func(string) bool { return false }
	}
	if s.config.Start == 0 {
		s.config.Start = waittest.Timeout
	}
	if s.config.Close == 0 {
		s.config.Close = time.Second
	}
	if s.config.End == 0 {
		s.config.End = 500 * time.Millisecond
	}
	h := &hostProc{t: t, events: make(chan event, 1024), stderr: &logtest.Log{}, root: tempdir.Short(t), waited: make(chan struct{})}
	server, err := control.Listen(filepath.Join(tempdir.Short(t), "control"), s.hold)
	if err != nil {
		t.Fatal(err)
	}
	h.server = server
	config, err := json.Marshal(s.config)
	if err != nil {
		t.Fatal(err)
	}
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	h.cmd = exec.Command(executable)
	h.cmd.Env = append(os.Environ(),
		envHost+"="+string(config), control.EnvMode+"="+s.mode, control.EnvControl+"="+server.Address,
		"XDG_RUNTIME_DIR="+h.root, "TMPDIR="+h.root, "TMP="+h.root,
	)
	if s.quick {
		h.cmd.Env = append(h.cmd.Env, envBin+"="+filepath.Dir(noRacePluginPath(t)))
	}
	prepareHost(h.cmd, w)
	h.cmd.Stderr = h.stderr
	h.cmd.WaitDelay = 5 * time.Second
	if s.attach != nil {
		s.attach(h.cmd)
	}
	if err := h.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	go func() {
		defer close(h.events)
		defer r.Close()
		lines := bufio.NewScanner(r)
		for lines.Scan() {
			var e event
			if json.Unmarshal(lines.Bytes(), &e) == nil {
				h.events <- e
			}
		}
	}()
	go func() {
		defer close(h.waited)
		_ = h.cmd.Wait()
	}()
	t.Cleanup(h.cleanUp)
	return h
}

func (h *hostProc) cleanUp() {
	_ = h.cmd.Process.Kill()
	<-h.waited
	if h.t.Failed() {
		for _, pid := range h.server.PIDs() {
			resume(pid) // lets a stopped plugin exit
		}
	}
	h.server.Close()
	for e := range h.events {
		h.seen = append(h.seen, fmt.Sprint(e))
	}
	if h.t.Failed() {
		h.t.Logf("events: %q\nstderr of the host:\n%s", h.seen, h.stderr)
	}
}

// next waits for an event, and returns it.
func (h *hostProc) next(name string) event {
	h.t.Helper()
	for {
		e := waittest.Receive(h.t, h.events)
		h.seen = append(h.seen, fmt.Sprint(e))
		switch e.Name {
		case name:
			return e
		case "end", "":
			h.t.Fatalf("the host ended before it reported %q: %s", name, e.Text)
		}
	}
}

// waitAtStep waits until a plugin pauses at one of the steps in hostSetup.hold.
func (h *hostProc) waitAtStep() *control.Breakpoint {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	v, err := h.server.Next(ctx)
	if err != nil {
		h.t.Fatal(err)
	}
	return v
}

func (h *hostProc) signal(s syscall.Signal) {
	h.t.Helper()
	if err := h.cmd.Process.Signal(s); err != nil {
		h.t.Fatal(err)
	}
}

// waitGone waits until the host, the plugin and their files are gone.
func (h *hostProc) waitGone() {
	h.t.Helper()
	waittest.Receive(h.t, h.waited)
	waittest.Until(h.t, "nothing is left", func() bool {
		for _, pid := range h.server.PIDs() {
			if alive(pid) {
				return false
			}
		}
		left, err := os.ReadDir(h.root)
		return err == nil && len(left) == 0
	})
	if log := h.stderr.String(); strings.Contains(log, "level=ERROR") || strings.Contains(log, "DATA RACE") {
		h.t.Error("the host's log has errors")
	}
}
