// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/internal/base/memlimit"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// run holds the state of one call of Run or Explain.
type run struct {
	topology
	host     *Host
	opts     *options
	log      *slog.Logger
	clock    *clock.Clock
	durable  *durable.Runtime
	memory   memlimit.Budget
	messages *budget.Budget // the share of the memory budget for messages, or nil
	problems problemWatch
	warnings []Finding // the warnings of the startup checks

	state       atomic.Int32
	changed     chan struct{} // signalled when a consumer's state may have changed
	failed      chan error    // receives the first failure, which stops the host
	goroutines  sync.WaitGroup
	lifetime    context.Context // cancelled when the run finishes
	endLifetime context.CancelFunc
}

// The states of a run, in order.
const (
	stateStarting int32 = iota
	stateServing
	stateStopping
)

// idlePoll is how often the host checks for in-flight work after all sources have
// ended. It is short enough that a pipeline exits without a noticeable pause.
const idlePoll = 20 * time.Millisecond

func newRun(h *Host) *run {
	r := &run{
		host: h, opts: &h.options, log: h.options.logger,
		topology: topology{byName: make(map[string]*attachedEndpoint)},
		changed:  make(chan struct{}, 1),
		failed:   make(chan error, 1),
	}
	r.problems.sampled = make(chan struct{}, 1)
	r.lifetime, r.endLifetime = context.WithCancel(context.Background())
	return r
}

var errAlreadyRun = errors.New("run host: Run was already called; create a new host")

// Run starts the host and handles messages until ctx is done, an endpoint fails
// permanently, a handler fails under [FailFast], or all subscriptions have ended.
// It then shuts down gracefully; see [WithDrainLimit]. Run may be called only once.
//
// Run returns nil after a clean shutdown. Otherwise it returns one or more of these
// errors, joined:
//   - [*StartError] if the host did not start
//   - [*EndpointError] or [*HandlerError] if a failure stopped the host
//   - [*FailedLinesError] if standard input has ended, and lines were dead-lettered or lost
//   - [*AbandonedError] if shutdown left work unfinished
func (h *Host) Run(ctx context.Context) error {
	h.mustExist("Run")
	h.mu.Lock()
	ran := h.runCalled
	h.runCalled = true
	h.mu.Unlock()
	if ran {
		return errAlreadyRun
	}
	h.notifyTestKit()
	h.setState(StateStarting, nil)
	r := newRun(h)
	ctx, cancel := h.cancelOnAbort(ctx)
	defer cancel()
	err := r.start(ctx)
	if err == nil {
		defer h.run.Store(nil)
		defer r.unbindPublishers()
		r.goroutines.Go(r.watchStalls)
		r.goroutines.Go(r.shareProblems)
		r.goroutines.Go(func() { r.messages.Run(r.lifetime) })
		err = r.stop(r.serve(ctx))
	}
	h.setState(StateStopped, err)
	return err
}

func (h *Host) cancelOnAbort(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(h.abortCtx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

func (r *run) stopping() bool { return r.state.Load() == stateStopping }

func (r *run) serving() bool { return r.state.Load() == stateServing }

// ready reports whether the host is ready. It matches diagnosis.Result.Ready, but skips the full diagnosis.
func (r *run) ready() bool { return r.serving() && diagnosis.Ready(r.outages(r.durable.Err())) }

// fail triggers shutdown. Only the first error is kept.
func (r *run) fail(err error) {
	monitor.TrySend(r.failed, err)
}

// pendingFailure returns the error that was passed to fail, or nil if there is none or
// it was already read.
func (r *run) pendingFailure() error {
	select {
	case err := <-r.failed:
		return err
	default:
		return nil
	}
}

// notifyChanged wakes run.serve and WaitReady, so that they check the state again.
func (r *run) notifyChanged() {
	r.host.changed.notify()
	monitor.Signal(r.changed)
}

// serve blocks until the host should shut down. It returns the failure, or nil if ctx
// is done or all sources have ended without one.
func (r *run) serve(ctx context.Context) error {
	idle := idleWatch{topology: &r.topology, durable: r.durable, stayUp: r.opts.stayUp}
	var poll *time.Timer
	var recheck <-chan time.Time
	for {
		if ctx.Err() != nil {
			return nil
		}
		for _, a := range r.endpoints {
			a.supervisor.ReopenFailed()
		}
		switch idle.progress(ctx) {
		case sourcesDone:
			r.log.Info("all sources have ended")
			return cmp.Or(r.pendingFailure(), r.failedLines())
		case sourcesDraining:
			if poll == nil {
				poll = time.NewTimer(idlePoll)
				defer poll.Stop()
			} else {
				poll.Reset(idlePoll)
			}
			recheck = poll.C
		case sourcesOpen:
			recheck = nil
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-r.failed:
			return err
		case <-r.changed:
		case <-recheck:
		}
	}
}

// failedLines returns a *FailedLinesError if lines of standard input have failed, or else nil. A
// script has only the exit status to learn that the output is incomplete.
func (r *run) failedLines() error {
	var total FailedLinesError
	for _, s := range r.subs {
		if s.endpoint.config.plugin.Stdio == nil || s.rules().lossy {
			continue
		}
		counters := s.consumer.Counters()
		total.DeadLettered += counters.DeadLettered
		total.Parked += counters.Parked
		total.Lost += counters.Lost + s.consumer.Left()
	}
	if total == (FailedLinesError{}) {
		return nil
	}
	return &total
}
