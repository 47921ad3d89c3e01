// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/crash"
	"github.com/longshore-go/longshore/host/internal/kit"
	"github.com/longshore-go/longshore/host/internal/local"
	"github.com/longshore-go/longshore/host/internal/outbox"
	"github.com/longshore-go/longshore/host/internal/relay"
	"github.com/longshore-go/longshore/host/internal/replay"
	"github.com/longshore-go/longshore/host/internal/retry"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/pluginapi"
)

// run is one run of a host: what Run and Explain work on.
type run struct {
	host      *Host
	opts      *options
	log       *slog.Logger
	endpoints []*attached
	byName    map[string]*attached
	subs      []*subscribed
	clock     *clock.Clock
	retries   *retry.Scheduler
	local     *local.Feeder // nil, like crashes, unless the journal keeps local retries
	crashes   *crash.Guard
	replays   *replay.Replayer
	shared    shared.Store // nil, like relay, unless replicas share the journal
	relay     *relay.Relay
	joined    bool         // as a replica
	stored    storedRoutes // destinations of journal rows
	warnings  []Finding    // found at startup

	// Since when nothing was in flight, and the deliveries until then. Only serve uses them.
	idleSince    time.Time
	idleReceived uint64

	state      atomic.Int32
	changed    chan struct{} // a consumer's state may have changed
	failed     chan error    // the first failure that stops the host
	goroutines sync.WaitGroup
	ended      context.Context // ends when the run does
	end        context.CancelFunc
}

// The states of a run, in order.
const (
	stateStarting int32 = iota
	stateServing
	stateStopping
)

// discardLimit is how long the end of a plugin that was only started may take.
// It is killed well before; the rest is for the kernel.
const discardLimit = 10 * time.Second

// quietPoll is how often a host whose sources are done looks whether the last
// copies and receipts are through: soon enough that a pipeline ends without a
// pause that people see.
const quietPoll = 20 * time.Millisecond

// regainedWait is how long a caught-up source gets to deliver messages that arrived
// while it had no credit, and retries. If none come, it does not report catching up again.
const regainedWait = time.Second

func newRun(h *Host) *run {
	r := &run{
		host: h, opts: &h.options, log: h.options.logger, shared: h.options.sharedStore(),
		byName:  make(map[string]*attached),
		changed: make(chan struct{}, 1),
		failed:  make(chan error, 1),
	}
	r.ended, r.end = context.WithCancel(context.Background())
	return r
}

// errRanBefore is what a second Run returns.
var errRanBefore = errors.New("run host: Run was already called; create a new host")

// Run starts the host and handles messages until ctx is done, an endpoint fails
// permanently, a handler fails under [FailFast], or all subscriptions have ended.
// It then shuts down gracefully; see [WithDrainLimit]. Run may be called only once.
//
// Run returns nil after a clean shutdown. Otherwise it returns one or more of these
// errors, joined:
//   - [*StartError] if the host did not start
//   - [*EndpointError] or [*HandlerError] if a failure stopped the host
//   - [*AbandonedError] if shutdown left work unfinished
func (h *Host) Run(ctx context.Context) error {
	h.made("Run")
	h.mu.Lock()
	ran := h.ran
	h.ran = true
	h.mu.Unlock()
	if ran {
		return errRanBefore
	}
	h.notifyTestKit(ctx)
	h.enter(StateStarting, nil)
	r := newRun(h)
	ctx, cancel := h.untilAbort(ctx)
	defer cancel()
	err := r.start(ctx)
	if err == nil {
		defer h.run.Store(nil)
		defer r.unbindPublishers()
		err = r.stop(r.serve(ctx))
	}
	h.enter(StateStopped, err)
	return err
}

// notifyTestKit passes the in-process transports to hosttest, if it supplied ctx.
func (h *Host) notifyTestKit(ctx context.Context) {
	told := kit.Asked(ctx)
	if told == nil {
		return
	}
	h.mu.Lock()
	var ts []pluginapi.Transport
	for _, e := range h.endpoints {
		if t := e.plugin.InProcess; t != nil {
			ts = append(ts, t)
		}
	}
	h.mu.Unlock()
	told(ts)
}

// untilAbort returns a context that ends with ctx, and at an abort.
func (h *Host) untilAbort(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(h.alive, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// outbox returns the outbox of an endpoint, nil if there is none.
func (r *run) outbox(name string) *outbox.Outbox {
	if a := r.byName[name]; a != nil {
		return a.outbox
	}
	return nil
}

// stopping reports whether shutdown has begun.
func (r *run) stopping() bool { return r.state.Load() == stateStopping }

// ready reports whether everything serves.
func (r *run) ready() bool {
	if r.state.Load() != stateServing || r.retries.Status().Err != nil || r.local.Status().Err != nil || r.relay.Err() != nil {
		return false
	}
	for _, a := range r.endpoints {
		if !a.ready() {
			return false
		}
	}
	for _, s := range r.subs {
		state := s.consumer.State()
		if over := state.Ended && state.Fault == nil; !over && (!state.Attached || state.Ended) {
			return false
		}
	}
	return true
}

// fail makes the host stop; the first error counts.
func (r *run) fail(err error) {
	select {
	case r.failed <- err:
	default:
	}
}

// failure returns an error passed to fail that nobody has read, or nil.
func (r *run) failure() error {
	select {
	case err := <-r.failed:
		return err
	default:
		return nil
	}
}

// nudge makes the main loop and WaitReady look at the consumers again.
func (r *run) nudge() {
	r.host.changed.notify()
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// serve waits for a reason to stop and returns it, nil for an orderly one.
func (r *run) serve(ctx context.Context) error {
	var poll *time.Timer
	var again <-chan time.Time
	for {
		if ctx.Err() != nil {
			return nil
		}
		r.lookAtEnds()
		switch r.progress(ctx) {
		case sourcesDone:
			r.log.Info("all sources have ended")
			return r.failure()
		case sourcesQuieting:
			if poll == nil {
				poll = time.NewTimer(quietPoll)
				defer poll.Stop()
			} else {
				poll.Reset(quietPoll)
			}
			again = poll.C
		case sourcesOpen:
			again = nil
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-r.failed:
			return err
		case <-r.changed:
		case <-again:
		}
	}
}

// progress is how far a host's sources are.
type progress uint8

const (
	sourcesOpen     progress = iota // there is more to come
	sourcesQuieting                 // all have ended or caught up, something is in flight
	sourcesDone                     // and nothing is in flight
)

// progress looks whether the host has nothing left to do.
func (r *run) progress(ctx context.Context) progress {
	if r.opts.stayUp || len(r.subs) == 0 {
		return sourcesOpen
	}
	received := r.received()
	if p := r.look(); p != sourcesDone {
		r.idleSince = time.Time{}
		return p
	}
	if r.idleSince.IsZero() || r.idleReceived != received {
		r.idleSince, r.idleReceived = time.Now(), received
	}
	if r.expectsRetries() {
		return sourcesQuieting
	}
	// A copy may be on its way back: what the plugins had sent by now is read
	// before the host believes that nothing is left.
	for _, s := range r.subs {
		if s.consumer.State().CaughtUp && s.consumer.Fence(ctx) != nil {
			return sourcesQuieting
		}
	}
	if p := r.look(); p != sourcesDone || r.received() != received {
		return min(p, sourcesQuieting)
	}
	return sourcesDone
}

// expectsRetries reports whether a caught-up source may yet deliver a message that was requeued
// or republished. The wait is bounded, because the message may have gone to someone else.
func (r *run) expectsRetries() bool {
	for _, s := range r.subs {
		if due := s.consumer.RetriesDue(); !due.IsZero() && s.consumer.State().CaughtUp &&
			time.Now().Before(latest(due, r.idleSince.Add(regainedWait))) {
			return true
		}
	}
	return false
}

// look takes one snapshot of the sources' progress.
func (r *run) look() progress {
	busy := r.retries.Busy() || r.local.Status().Busy || r.replays.Busy() || r.relay.Busy()
	for _, s := range r.subs {
		state := s.consumer.State()
		ended := state.Ended && state.Fault == nil || s.isGone()
		if !ended && (!state.CaughtUp || state.Withheld()) {
			return sourcesOpen
		}
		busy = busy || state.InWork > 0 || !ended && time.Since(state.Regained) < regainedWait
	}
	for _, a := range r.endpoints {
		busy = busy || a.outbox.Awaited() > 0
	}
	if busy {
		return sourcesQuieting
	}
	return sourcesDone
}

// received counts all deliveries so far.
func (r *run) received() uint64 {
	var n uint64
	for _, s := range r.subs {
		n += s.consumer.Counters().Received
	}
	return n
}

// lookAtEnds reopens subscriptions after transient errors and gives up after
// permanent ones.
func (r *run) lookAtEnds() {
	for _, s := range r.subs {
		state := s.consumer.State()
		if !state.Ended || state.Fault == nil || s.lostFor() != nil || s.reopening.Swap(true) {
			continue
		}
		if state.Fault.Transient {
			s.on.log.Warn("subscription failed; reopening it", "subscription", s.sub.name,
				"code", core.LogStream.String(), "error", state.Fault)
			r.goroutines.Go(s.keepReopening)
			continue
		}
		s.lose(state.Fault)
		s.reopening.Store(false)
	}
}
