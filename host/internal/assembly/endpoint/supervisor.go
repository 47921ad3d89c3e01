// SPDX-License-Identifier: Apache-2.0

// Package endpoint keeps an endpoint running across plugin restarts. It connects each plugin,
// attaches its streams to the publish window and the consumers, and tracks the endpoint's state.
package endpoint

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// brokenStreamGrace is how long the host waits for a plugin to exit after losing a
// stream. A plugin that is still running then has violated the protocol and is killed.
const brokenStreamGrace = 2 * time.Second

// outageLogInterval limits the warnings while new plugins cannot reach the broker.
const outageLogInterval = time.Minute

// Host is the part of a running host that all its supervisors use.
type Host struct {
	Lifetime   context.Context // ends when the run is over
	Abort      context.Context // ends if the host is aborted
	Goroutines *sync.WaitGroup // the host waits for these after Lifetime has ended
	// Stopping reports whether shutdown has begun.
	Stopping func() bool
	// Changed is called when readiness may have changed. It must not block.
	Changed func()
}

// Options describe an endpoint.
type Options struct {
	Host Host
	Name string
	Log  *slog.Logger
	// Transport is the transport's name, for logs.
	Transport string
	InProcess bool
	// Since is when the endpoint began to start.
	Since time.Time

	// First is the first plugin, configured but not connected.
	First process.Generation
	// Spawn starts a replacement plugin, and Configure gives it the same configuration as First.
	Spawn          func(ctx context.Context, number uint64) (process.Generation, error)
	Configure      func(ctx context.Context, g process.Generation) error
	Restart        process.RestartPolicy
	ConnectTimeout time.Duration

	// Publish configures the publish window. The supervisor sets its Endpoint and Broken.
	Publish publish.Options
	// Attaching is called before each plugin's publish stream is attached to the window.
	Attaching func()
	// StateChanged is called when Status.State has changed.
	StateChanged func(Status)
	// Failed is called when the endpoint or one of its subscriptions has failed permanently.
	Failed func(Failure)
	// Stdio means that the plugin has the host's standard input and output.
	Stdio bool
}

// Supervisor runs one endpoint. It is safe for concurrent use once it has started.
//
//  1. AddSubscription adds each subscription.
//  2. Start takes over the first plugin, and AwaitOpen reports the result.
//  3. Close must be called after Start.
type Supervisor struct {
	o      Options
	window *publish.Window
	subs   []*Subscription

	recorded       []*transportpb.Queue // the argument of Start
	opened         chan error
	stop           context.CancelFunc // ends the restarts
	cancelExitWait context.CancelFunc // ends the wait for the last plugin to exit
	done           chan struct{}      // closed when supervise has returned
	outageLogged   time.Time          // when an outage was last logged; only the supervise goroutine uses it

	mu          sync.Mutex
	live        *Generation // nil while the endpoint is down
	opening     *Generation // the generation that is connected but still opening its streams
	resumeState []byte
	queueStore  string
	linkDown    bool
	lost        bool  // the endpoint is optional and has failed permanently
	killReason  error // why the host killed the last generation, if it did
	history     history
	startup     startupWait
}

// Generation is one connected instance of a plugin.
type Generation struct {
	process.Generation
	// Context ends when the generation is detached. It is the parent of its streams' contexts.
	Context context.Context
	// Addresses are those that the plugin listens on.
	Addresses []string
	// FindsDestinations reports that the plugin answers FindDestination.
	FindsDestinations bool
	// FindsSources reports that FindDestination also looks for sources.
	FindsSources bool
	// FindsSchemas reports that the plugin answers FindSchema.
	FindsSchemas bool

	abortsPublishes bool
	cancel          context.CancelFunc
}

// New returns a supervisor that has not started.
func New(o Options) *Supervisor {
	s := &Supervisor{o: o, opened: make(chan error, 1), done: make(chan struct{})}
	s.history.State, s.history.Since, s.history.DownSince = Starting, o.Since, o.Since
	s.history.last = o.First
	o.Publish.Endpoint, o.Publish.Broken = o.Name, s.StreamBroken
	if s.endsWithOutput() {
		o.Publish.OutputClosed = s.failPermanently
	}
	s.window = publish.New(o.Publish)
	return s
}

// endsWithOutput reports whether the host must stop when its standard output is closed.
func (s *Supervisor) endsWithOutput() bool { return s.o.Stdio && !s.o.Restart.Optional }

// Window returns the endpoint's publish window.
func (s *Supervisor) Window() *publish.Window { return s.window }

// Start opens the endpoint in the background, and restarts its plugin until Close. Each plugin gets the
// subscriptions that the journal has recorded for the endpoint.
func (s *Supervisor) Start(recorded []*transportpb.Queue) {
	s.recorded = recorded
	ctx, stop := context.WithCancel(context.Background())
	exitWait, cancelExitWait := context.WithCancel(context.Background())
	s.stop, s.cancelExitWait = stop, cancelExitWait
	go func() {
		defer close(s.done)
		s.supervise(ctx, exitWait)
	}()
}

// Current returns the live generation, or nil if the endpoint is down.
func (s *Supervisor) Current() *Generation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.live
}

// Ready reports whether the plugin is running and connected. A subscription may still be down;
// see [Subscription.Problem].
func (s *Supervisor) Ready() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.live != nil && !s.linkDown && !s.lost
}

// Lost reports whether an optional endpoint has failed permanently.
func (s *Supervisor) Lost() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lost
}

// supervise runs and restarts the plugin until ctx is done. The final wait for the plugin
// to exit ends when exitWait is done.
func (s *Supervisor) supervise(ctx, exitWait context.Context) {
	plugins := process.NewSupervisor(s.startGeneration, s.o.Restart, process.Hooks{
		Up: s.onUp, UpFailed: s.onUpFailed, Down: s.onDown, State: s.onBreaker, Link: s.onLink, Lost: s.countLost, Stats: s.onStats,
		Resume: func(_ process.Generation, resume []byte) { s.setResume(resume) },
	})
	plugins.EndContext = exitWait
	plugins.AnswersStartup = s.answersStartup
	err := plugins.Run(ctx)
	s.reportOpened(err)
	s.detach(err)
	if err != nil && ctx.Err() == nil {
		s.failPermanently(err)
	}
}

// startGeneration returns Options.First, and then a new plugin for each restart.
func (s *Supervisor) startGeneration(ctx context.Context, number uint64) (process.Generation, error) {
	if g := s.o.First; g != nil {
		s.o.First = nil
		return g, nil
	}
	g, err := s.o.Spawn(ctx, number)
	s.recordRestart(g)
	if err != nil && ctx.Err() == nil {
		s.setDownReason(err)
	}
	return g, err
}

// onUp connects a plugin that has started, opens its streams and records the result.
func (s *Supervisor) onUp(ctx context.Context, g process.Generation) error {
	err := s.open(ctx, g)
	if err == nil {
		for _, sub := range s.subs {
			sub.staleBefore.Store(sub.o.Consumer.Counters().Stale)
		}
		s.markUp(g)
		s.outageLogged = time.Time{}
		attrs := []any{"generation", g.Generation()}
		if !s.o.InProcess { // an in-process plugin has the host's PID
			attrs = append(attrs, "pid", g.PID())
		}
		s.o.Log.Info("endpoint is up", attrs...)
	} else if ctx.Err() == nil {
		s.setDownReason(err)
	}
	s.reportOpened(err)
	s.o.Host.Changed()
	return err
}

// onUpFailed logs why a plugin could not be opened. During a broker outage each connection attempt starts a
// new plugin, but the endpoint is reported as disconnected, not as restarting.
func (s *Supervisor) onUpFailed(g process.Generation, cause error, outage bool) {
	if outage {
		s.markOutage(cause)
	}
	_, isFault := errors.AsType[*core.Fault](cause)
	switch {
	case outage && (!isFault || isTransient(cause)):
		if time.Since(s.outageLogged) >= outageLogInterval {
			s.outageLogged = time.Now()
			s.o.Log.Warn("broker is unreachable; trying again", "generation", g.Generation(), "error", cause)
		}
	case !s.answersStartup(g):
		s.o.Log.Warn("endpoint could not be opened", "generation", g.Generation(), "error", cause)
	}
}

// onStats records the plugin's statistics for a subscription, and any problem that it reports.
func (s *Supervisor) onStats(stats *transportpb.SubscriptionStats) {
	if id := stats.GetRegistration(); int(id) < len(s.subs) {
		s.subs[id].stats.Store(stats)
		s.subs[id].setProblem(stats.GetProblem())
	}
}

// onDown detaches a generation whose plugin has died.
func (s *Supervisor) onDown(g process.Generation, cause error) {
	s.o.Log.Warn("plugin is lost", "generation", g.Generation(), "error", cause)
	s.setState(Restarting, cause)
	for _, sub := range s.subs {
		sub.stats.Store(nil) // the next plugin reports only changes, so it might never replace these
	}
	s.detach(cause)
	for _, sub := range s.subs {
		sub.problem.Store(nil) // clear this only after detach, or the host would briefly look ready
	}
	s.o.Host.Changed()
}

// detach disconnects the live generation, if any, from the consumers and the publish window.
func (s *Supervisor) detach(cause error) {
	s.mu.Lock()
	g := s.live
	s.live, s.linkDown = nil, false
	s.mu.Unlock()
	if g == nil {
		return
	}
	for _, sub := range s.subs {
		sub.o.Consumer.Detach(cause)
	}
	s.window.Detach(cause)
	g.cancel()
}

// onBreaker records that the crash breaker has opened or closed.
func (s *Supervisor) onBreaker(open bool, cause error) {
	if open {
		s.setState(Tripped, cause)
		s.o.Log.Error("plugin keeps crashing", "error", cause)
	} else {
		s.o.Log.Info("endpoint recovered")
	}
}

// onLink records that the plugin has gained or lost its broker connection.
func (s *Supervisor) onLink(g process.Generation, up bool, reason string) {
	s.window.SetConnected(up)
	changed := false
	s.updateStatus(func() {
		changed = s.linkDown == up
		s.linkDown = !up
		if changed && up {
			s.history.set(Up, "")
		} else if !up { // record this even if already down, to keep the newest reason
			s.history.set(Disconnected, cmp.Or(reason, "the connection is lost"))
		}
	})
	switch {
	case !changed:
	case up:
		s.o.Log.Info("connection is up", "generation", g.Generation())
		s.o.Host.Changed()
	case s.endsWithOutput(): // the host logs the cause when it stops
		s.o.Log.Debug("no connection", "generation", g.Generation(), "reason", reason)
	default:
		s.o.Log.Warn("no connection", "generation", g.Generation(), "reason", reason)
	}
}

// StreamBroken handles a failed stream by killing the plugin, which can no longer be
// trusted. After a lost connection it first waits for the plugin to exit. Any other
// cause is a protocol violation.
func (s *Supervisor) StreamBroken(number uint64, cause error) {
	s.mu.Lock()
	g := cmp.Or(s.live, s.opening)
	s.mu.Unlock()
	if g == nil || g.Generation.Generation() != number {
		return
	}
	var fault *core.Fault
	if s.o.Host.Stopping() && errors.As(cause, &fault) && fault.Code == core.FaultClosed {
		return // a stream opened during shutdown raced with Close
	}
	var lost *link.LostError
	grace := brokenStreamGrace
	if !errors.As(cause, &lost) {
		grace = 0
	}
	s.o.Host.Goroutines.Go(func() {
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-g.Done():
		case <-g.Context.Done():
		case <-s.o.Host.Lifetime.Done():
		case <-timer.C:
			s.o.Log.Error("killing plugin after a stream failure", "generation", number, "error", cause)
			s.mu.Lock()
			s.killReason = cause
			s.mu.Unlock()
			g.Kill()
		}
	})
}
