// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	// exitTimeout is how long a plugin may run after its stdin closes. It is extended
	// on a busy machine.
	exitTimeout = 2 * time.Second

	// closeTimeout is how long Close may take to flush. It is extended on a busy
	// machine.
	closeTimeout = 5 * time.Second
)

// Process is one running process of the plugin under test.
type Process struct {
	t     *Trial
	stdio *stdio // nil unless the plugin uses the host's standard streams
	proc  *process.Process
	link  link.Link

	exitTimeout time.Duration // time between closing stdin and sending SIGKILL

	recorded   []*transportpb.Queue // the subscriptions that Connect passes as recorded
	connection *transportpb.ConnectResponse

	ctx         context.Context // parent of the stream contexts
	cancel      context.CancelFunc
	superviseWG sync.WaitGroup
	heartbeats  supervision

	mu         sync.Mutex
	publisher  *Publisher
	subs       []*Sub
	linkStates []*transportpb.LinkState
	stats      *transportpb.SubscriptionStats // the latest stats from any subscription
	changed    chan struct{}                  // closed when a link state or stats arrive
	stopping   bool                           // the trial has begun to stop the process
}

// stdio is a pair of pipes that stand in for the host's stdin and stdout.
type stdio struct {
	in, out             *os.File // the suite's ends of the pipes
	pluginIn, pluginOut *os.File
}

// Start starts a new plugin process and begins to send heartbeats. A failure ends the
// case.
func (t *Trial) Start() *Process {
	p, err := t.start()
	if err != nil {
		t.abortf(fixStart, "the plugin did not start: %v", err)
	}
	return p
}

func (t *Trial) start() (*Process, error) {
	t.mu.Lock()
	t.generation++
	generation := t.generation
	t.mu.Unlock()
	p := &Process{t: t, changed: make(chan struct{})}
	o := t.options.processOptions(t.Subject)
	p.exitTimeout = o.EndTimeout
	o.Logger, o.OnStdout = t.log.logger(), t.log.addStdout
	if t.Info != nil && t.Info.Describe.GetWantsStdio() {
		var err error
		if p.stdio, err = newStdio(); err != nil {
			return nil, err
		}
		o.Stdio = &process.Stdio{In: p.stdio.pluginIn, Out: p.stdio.pluginOut}
	}
	proc, err := process.Start(t.Ctx, generation, o)
	if p.stdio != nil {
		_ = p.stdio.pluginIn.Close()
		_ = p.stdio.pluginOut.Close()
	}
	if err != nil {
		if p.stdio != nil {
			p.stdio.close()
		}
		return nil, err
	}
	p.proc, p.link = proc, proc.Link()
	p.ctx, p.cancel = context.WithCancel(t.Ctx)
	t.mu.Lock()
	t.processes = append(t.processes, p)
	t.mu.Unlock()
	if t.Subject.Collect == nil {
		p.discardOutput()
	}
	p.supervise()
	return p, nil
}

func newStdio() (*stdio, error) {
	pluginIn, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	out, pluginOut, err := os.Pipe()
	if err != nil {
		_, _ = pluginIn.Close(), in.Close()
		return nil, err
	}
	_, _ = pluginIn.Fd(), pluginOut.Fd() // calling Fd puts the pipes in blocking mode, like a shell's pipes
	return &stdio{in: in, out: out, pluginIn: pluginIn, pluginOut: pluginOut}, nil
}

func (s *stdio) close() {
	_ = s.in.Close()
	_ = s.out.Close()
}

// PID returns the process id.
func (p *Process) PID() int { return p.proc.PID() }

// Description returns the Describe response from startup.
func (p *Process) Description() *transportpb.DescribeResponse { return p.proc.Description() }

// Link returns the RPC connection, for calls that Process does not wrap.
func (p *Process) Link() link.Link { return p.link }

// saveResume stores the plugin's resume state, which the next process gets in Connect.
func (t *Trial) saveResume(resume []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resume = resume
}

// isUnexpected reports whether a stream error is a real failure, rather than the result
// of the trial stopping the process or canceling the stream.
func (p *Process) isUnexpected(err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.stopping && p.ctx.Err() == nil && !errors.Is(err, context.Canceled)
}

// Configure sends settings and returns nil if the plugin accepts them.
func (p *Process) Configure(settings []byte) *core.Fault {
	ctx, cancel := p.t.stepContext()
	defer cancel()
	r, err := p.link.Configure(ctx, &transportpb.ConfigureRequest{
		Endpoint: "conform", Generation: p.proc.Generation(), Settings: settings, Stdio: p.stdio != nil,
	})
	if err != nil {
		return link.AsFault(err)
	}
	return convert.ToFault(r.GetFault())
}

// InspectRequest returns a request for the case's subscription and destination. It
// omits whichever the plugin does not support.
func (t *Trial) InspectRequest() *transportpb.InspectRequest {
	req := &transportpb.InspectRequest{}
	if t.Info == nil || len(t.Info.Profiles) > 0 {
		req.Registrations = append(req.Registrations, t.registration())
	}
	if t.Info == nil || t.Info.Publishing != nil {
		req.Destinations = append(req.Destinations, t.target())
	}
	return req
}

func (t *Trial) target() *transportpb.Target {
	return &transportpb.Target{Name: t.Destination(), Purpose: transportpb.Purpose_PURPOSE_APPLICATION, Options: t.SendOptions}
}

func (t *Trial) registration() *transportpb.Registration {
	r := newRegistration(0, t.Subscription(), t.Options)
	r.KeepOrder = t.keepsOrder
	return r
}

func newRegistration(id uint32, name string, options []byte) *transportpb.Registration {
	const workers = 8 // arbitrary, because the suite runs no handlers
	return &transportpb.Registration{Id: id, Name: name, Options: options, Workers: workers, MaxWindow: defaultWindowMessages}
}

// Inspect calls Inspect and checks the number of reports. A failure ends the case.
func (p *Process) Inspect(req *transportpb.InspectRequest) *transportpb.InspectResponse {
	ctx, cancel := p.t.stepContext()
	defer cancel()
	r, err := p.link.Inspect(ctx, req)
	if err != nil {
		p.t.abortf(fixCall, "Inspect failed on a valid request: %v", err)
	}
	if len(r.GetRegistrations()) != len(req.GetRegistrations()) || len(r.GetDestinations()) != len(req.GetDestinations()) {
		p.t.abortf(fixReports, "Inspect was given %d registrations and %d destinations, but returned %d and %d reports",
			len(req.GetRegistrations()), len(req.GetDestinations()), len(r.GetRegistrations()), len(r.GetDestinations()))
	}
	return r
}

// Connect calls Connect with the resume state that the previous process saved. A
// failure ends the case.
func (p *Process) Connect() {
	ctx, cancel := p.t.stepContext()
	defer cancel()
	if err := p.connect(ctx); err != nil {
		p.t.abortf(fixCall, "Connect failed with settings that connected earlier: %v", err)
	}
}

func (p *Process) connect(ctx context.Context) error {
	p.t.mu.Lock()
	resume := p.t.resume
	p.t.mu.Unlock()
	r, err := p.link.Connect(ctx, &transportpb.ConnectRequest{Resume: resume, RecordedSubscriptions: p.recorded})
	if err == nil {
		p.t.saveResume(r.GetResume())
		p.connection = r
	}
	return err
}

// StartConnected starts a plugin process and calls Configure, Inspect and Connect.
func (t *Trial) StartConnected() *Process {
	p := t.StartConfigured()
	p.Inspect(t.InspectRequest())
	p.Connect()
	return p
}

// StartConfigured starts a plugin process and calls Configure.
func (t *Trial) StartConfigured() *Process {
	p := t.Start()
	if fault := p.Configure(t.pluginSettings()); fault != nil {
		t.abortf(fixConfigure, "Configure rejected settings that it accepted earlier: %v", fault)
	}
	return p
}

// Close shuts the plugin down as a host does: it calls Close and then closes stdin.
func (p *Process) Close() { p.closeWithin(scaleByLoad(closeTimeout)) }

// closeWithin is like Close, but allows the plugin only the given time to flush.
func (p *Process) closeWithin(limit time.Duration) {
	p.markStopping()
	ctx, cancel := context.WithTimeout(p.t.Ctx, limit+p.t.Subject.Wait)
	defer cancel()
	r, err := p.link.Close(ctx, &transportpb.CloseRequest{Limit: int64(limit)})
	if err != nil {
		p.t.failf(fixCall, "Close failed, want success: %v", err)
	} else {
		p.t.saveResume(r.GetResume())
	}
	p.CloseStdin()
}

// markStopping records that the trial is stopping the process, so that stream errors
// are expected.
func (p *Process) markStopping() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopping = true
}

// CloseStdin closes the plugin's stdin, as a host's exit would. It fails the case if
// the plugin then has to be killed.
func (p *Process) CloseStdin() {
	p.markStopping()
	if err := p.proc.End(context.WithoutCancel(p.t.Ctx)); err != nil {
		p.t.failf(fixExit, "the plugin could not be stopped: %v", err)
	}
	if exit := p.proc.Exit(); exit.Signal != nil {
		p.t.failf(fixExit, "the plugin did not exit within %v of stdin closing and was killed (%v)", p.exitTimeout, exit)
	}
	p.release()
}

// Kill kills the process and waits for it to exit.
func (p *Process) Kill() {
	p.markStopping()
	p.t.killed.Store(true)
	if !p.hasExited() {
		killAll(findProcesses(p.PID()))
	}
	p.discard()
}

// discard stops the process without checking how it exits.
func (p *Process) discard() {
	p.markStopping()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(p.t.Ctx), p.exitTimeout)
	defer cancel()
	_ = p.proc.End(ctx) // cleanup errors do not affect the result
	p.release()
}

// release stops the goroutines and closes the pipes of an exited process.
func (p *Process) release() {
	p.cancel()
	p.superviseWG.Wait()
	p.mu.Lock()
	subs, publisher := p.subs, p.publisher
	p.mu.Unlock()
	for _, s := range subs {
		s.wg.Wait()
	}
	if publisher != nil {
		publisher.wg.Wait()
	}
	if p.stdio != nil {
		p.stdio.close()
	}
}

// discardOutput drains the output of a plugin that uses the host's stdout, which would
// otherwise block on a full pipe.
func (p *Process) discardOutput() {
	if p.stdio != nil {
		go func() { _, _ = io.Copy(io.Discard, p.stdio.out) }() // ends when release closes the pipe
	}
}

// callClose calls Close but leaves stdin open, so the process keeps running.
func (p *Process) callClose() {
	p.markStopping()
	limit := scaleByLoad(closeTimeout)
	ctx, cancel := context.WithTimeout(p.t.Ctx, limit+p.t.Subject.Wait)
	defer cancel()
	r, err := p.link.Close(ctx, &transportpb.CloseRequest{Limit: int64(limit)})
	if err != nil {
		p.t.abortf(fixCall, "Close failed, want success: %v", err)
	}
	p.t.saveResume(r.GetResume())
}

func (p *Process) hasExited() bool {
	return monitor.Closed(p.proc.Done())
}

// waitExit reports whether the process exits within the timeout.
func (p *Process) waitExit(timeout time.Duration) bool {
	return monitor.AwaitFor(context.Background(), p.proc.Done(), timeout)
}

func (p *Process) forgetSub(s *Sub) {
	s.wg.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.subs = slices.DeleteFunc(p.subs, func(other *Sub) bool { return other == s })
}
