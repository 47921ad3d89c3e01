// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Generation is one run of an endpoint's plugin, either as a child process or inside
// the host.
type Generation interface {
	Link() link.Link
	Description() *transportpb.DescribeResponse
	Generation() uint64
	PID() int
	Done() <-chan struct{}
	Exit() Exit
	Stderr() []string
	End(ctx context.Context) error
	Kill()
}

type heartbeater interface {
	Heartbeats() (every time.Duration, missed int, level string)
	KillHung()
}

// Hooks are called by a Supervisor, one at a time. A nil hook is not called.
type Hooks struct {
	// Up is called for each started generation, with a context that ends if the
	// generation is lost. An error ends the generation. A permanent *core.Fault also
	// stops the supervisor, unless it indicates a broker outage and either an earlier
	// generation was up or the plugin is Optional.
	Up func(ctx context.Context, g Generation) error
	// UpFailed is called after an error from Up, unless the supervisor is stopping. If outage is
	// set, the plugin works, and the error does not count as a crash.
	UpFailed func(g Generation, cause error, outage bool)
	// Down is called when a generation is lost after Up succeeded. The process has
	// exited, and cause is a *link.LostError.
	Down func(g Generation, cause error)
	// State is called when the crash circuit breaker opens or closes.
	State func(open bool, cause error)
	// Link and Resume forward the plugin's connection state and resume state, once Up
	// has returned. If several reports are waiting, only the latest is forwarded.
	Link   func(g Generation, up bool, reason string)
	Resume func(g Generation, resume []byte)
	// Lost reports the total number of messages that the generation has discarded.
	Lost func(g Generation, total uint64)
	// Stats receives a subscription's latest statistics.
	Stats func(*transportpb.SubscriptionStats)
}

// Supervisor keeps one endpoint's plugin running. It cannot be reused after Run.
type Supervisor struct {
	// EndContext bounds the wait for a generation to end. Once it is done, a process is
	// killed and an in-process transport is abandoned. Set it before calling Run.
	EndContext context.Context
	// AnswersStartup reports whether the host's startup is waiting for the result of g's Up hook. By
	// default, that is true only of the first generation. Set it before calling Run.
	AnswersStartup func(g Generation) bool

	start   func(ctx context.Context, generation uint64) (Generation, error)
	hooks   Hooks
	firstUp chan struct{}
	breaker breaker
}

// NewSupervisor returns a supervisor that creates generations by calling start.
func NewSupervisor(start func(ctx context.Context, generation uint64) (Generation, error), p RestartPolicy, h Hooks) *Supervisor {
	return &Supervisor{
		EndContext:     context.Background(),
		AnswersStartup: func(g Generation) bool { return g.Generation() == 1 },
		start:          start,
		hooks:          h,
		firstUp:        make(chan struct{}),
		breaker:        newBreaker(p),
	}
}

// Run starts the plugin, restarts it after crashes and kills it if it hangs. It returns
// after the last generation has ended, with:
//
//   - nil if ctx ended;
//   - a *CrashError if the breaker opened, or if the policy or the plugin forbids a
//     restart;
//   - the error from Up if that is permanent;
//   - the startup error if the first generation did not start, unless the policy is
//     Optional.
func (s *Supervisor) Run(ctx context.Context) error {
	outages := 0 // consecutive generations that ended in a broker outage
	for n := uint64(1); ; n++ {
		began := time.Now()
		fail := s.runGeneration(ctx, n)
		switch {
		case fail == nil:
			return nil
		case fail.outage:
			outages++
			if !backoff.Sleep(ctx, s.outageDelay(outages, fail.cause)) {
				return nil
			}
			continue
		case fail.permanent, fail.startFailed && n == 1 && !s.breaker.policy.Optional:
			return fail.cause
		}
		outages = 0
		delay, crash := s.breaker.recordCrash(began, time.Now(), fail)
		if crash != nil && (!s.breaker.policy.Optional || crash.Never && fail.wasUp) {
			return crash
		}
		if crash != nil {
			s.reportBreaker(true, crash)
		}
		if !backoff.Sleep(ctx, delay) {
			return nil
		}
	}
}

// outageDelay returns the restart delay after the given number of consecutive broker outages.
func (s *Supervisor) outageDelay(outages int, cause error) time.Duration {
	p := s.breaker.policy
	fault, isFault := errors.AsType[*core.Fault](cause)
	denied := isFault && fault.Code == core.FaultDenied // frequent logins could lock the account
	if !monitor.Closed(s.firstUp) && !denied {
		p.Max = min(p.Max, max(p.First, maxFirstConnectDelay))
	}
	return backoff.Delay(p.First, p.Max, outages-1)
}

// failure describes why a generation ended.
type failure struct {
	cause       error
	stderr      []string
	startFailed bool
	wasUp       bool // the Up hook had succeeded
	permanent   bool // a restart would not help
	outage      bool // the plugin works, but its broker is unreachable or rejects the credentials
}

// runGeneration starts generation n and runs it until it fails. It returns nil if ctx
// ends.
func (s *Supervisor) runGeneration(ctx context.Context, n uint64) *failure {
	if ctx.Err() != nil {
		return nil
	}
	g, err := s.start(ctx, n)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil // canceled during startup
	case err != nil:
		return &failure{cause: err, startFailed: true}
	}
	if g.Description().GetRestart() == transportpb.RestartMode_RESTART_MODE_NEVER {
		s.breaker.policy.Never = true
	}
	m := newSupervision(g)
	defer m.stop()
	if err := s.callUp(ctx, g, m); err != nil {
		return s.handleUpError(ctx, g, m, err)
	}
	s.markUp()
	for {
		select {
		case <-ctx.Done():
			_ = g.End(s.EndContext) // End logs how the process ended
			return nil
		case <-m.updated:
			s.forwardReports(g, m)
		case <-g.Done():
			return s.handleCrash(g, m)
		case <-m.streamEnded:
			return s.handleCrash(g, m)
		}
	}
}

// callUp calls the Up hook with a context that ends if the generation is lost.
func (s *Supervisor) callUp(ctx context.Context, g Generation, m *supervision) error {
	if s.hooks.Up == nil {
		return nil
	}
	upCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	returned := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-g.Done():
			cancel(&link.LostError{Cause: exitError(g, nil)})
		case <-m.streamEnded:
			cancel(&link.LostError{Cause: m.err})
		case <-returned:
		}
	}()
	err := s.hooks.Up(upCtx, g)
	close(returned)
	<-ended
	return err
}

// handleUpError ends a generation whose Up hook failed, and classifies the failure.
func (s *Supervisor) handleUpError(ctx context.Context, g Generation, m *supervision, err error) *failure {
	s.forwardResume(g, m)
	var fault *core.Fault
	isFault := errors.As(err, &fault)
	if !isFault || fault.Transient {
		m.waitForExit(g) // the connection may break just before the process exits
	}
	died := monitor.Closed(g.Done())
	outage := !died && s.isOutage(g, err)
	if s.hooks.UpFailed != nil && ctx.Err() == nil {
		s.hooks.UpFailed(g, err, outage)
	}
	_ = g.End(s.EndContext)
	switch {
	case outage:
		return &failure{cause: err, outage: true}
	case isFault && !fault.Transient:
		return &failure{cause: err, permanent: true}
	case ctx.Err() != nil:
		return nil
	case died:
		err = &link.LostError{Cause: exitError(g, nil)}
	}
	return &failure{cause: err, stderr: g.Stderr()}
}

// isOutage reports whether an error from Up is a broker outage to wait out. If the plugin has never been up,
// it must be Optional. Even then, a permanent fault is fatal while the host's startup is waiting for g.
func (s *Supervisor) isOutage(g Generation, err error) bool {
	optional := s.breaker.policy.Optional
	fault, isFault := errors.AsType[*core.Fault](err)
	if !isFault {
		return optional && errors.Is(err, context.DeadlineExceeded)
	}
	return isOutageFault(fault) && (monitor.Closed(s.firstUp) || optional && (fault.Transient || !s.AnswersStartup(g)))
}

// isOutageFault reports whether a connect fault can mean a temporary broker outage.
func isOutageFault(f *core.Fault) bool {
	switch f.Code {
	case core.FaultDenied, core.FaultUnavailable, core.FaultTimeout:
		return true
	// A half-written credential file or a load balancer's error page can cause these codes.
	case core.FaultInvalid, core.FaultUnsupported:
		return len(f.Diagnostics) > 0
	default:
		return false
	}
}

// handleCrash cleans up after a running generation has exited or lost its Supervise
// stream.
func (s *Supervisor) handleCrash(g Generation, m *supervision) *failure {
	m.waitForExit(g)
	var killReason error
	if !monitor.Closed(g.Done()) {
		killReason = m.err
		g.Kill() // the process is still running, but the host cannot reach it
		monitor.AwaitFor(s.EndContext, g.Done(), reapTimeout)
	}
	s.forwardReports(g, m)
	cause := &link.LostError{Cause: exitError(g, killReason)}
	if s.hooks.Down != nil {
		s.hooks.Down(g, cause)
	}
	_ = g.End(s.EndContext)
	return &failure{cause: cause, stderr: g.Stderr(), wasUp: true}
}

func (s *Supervisor) markUp() {
	if !monitor.Closed(s.firstUp) {
		close(s.firstUp)
	}
	if s.breaker.recordUp() {
		s.reportBreaker(false, nil)
	}
}

func (s *Supervisor) reportBreaker(open bool, cause error) {
	if s.hooks.State != nil {
		s.hooks.State(open, cause)
	}
}

func (s *Supervisor) forwardReports(g Generation, m *supervision) {
	if state := m.takeLink(); state != nil && s.hooks.Link != nil {
		s.hooks.Link(g, state.GetUp(), state.GetReason())
	}
	if total := m.discarded.Load(); total > 0 && s.hooks.Lost != nil {
		s.hooks.Lost(g, total)
	}
	for _, stats := range m.takeStats() {
		if s.hooks.Stats != nil {
			s.hooks.Stats(stats)
		}
	}
	s.forwardResume(g, m)
}

func (s *Supervisor) forwardResume(g Generation, m *supervision) {
	if resume, ok := m.takeResume(); ok && s.hooks.Resume != nil {
		s.hooks.Resume(g, resume)
	}
}

// exitError builds the *ExitError for a generation. killReason is nil unless the host
// killed it.
func exitError(g Generation, killReason error) error {
	e := &ExitError{Generation: g.Generation(), PID: g.PID(), Exit: Exit{Code: -1}, KillReason: killReason}
	if monitor.Closed(g.Done()) {
		e.Exit = g.Exit()
	}
	if e.Exit.Code >= 0 || e.Exit.Signal != nil && e.Exit.Signal != syscall.SIGKILL {
		// The process did not die from the host's SIGKILL. It had already exited, which
		// is why the stream failed.
		e.KillReason = nil
	}
	return e
}
