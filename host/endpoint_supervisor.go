// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/internal/backoff"
	"github.com/longshore-go/longshore/internal/process"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// The pauses before a subscription that ended with a transient fault is opened
// again, unless the fault itself says when.
const (
	reopenFirst = 250 * time.Millisecond
	reopenMax   = 30 * time.Second
)

// brokenGrace is how long a plugin whose stream broke may take to be seen dead;
// one that lives on by then has broken the protocol and is killed.
const brokenGrace = 2 * time.Second

// supervise keeps the endpoint's plugin alive until ctx ends. The result of the
// first try to open it goes to opened. ending bounds the wait for the plugin to exit.
func (a *attached) supervise(ctx, ending context.Context) {
	o := a.run.opts
	policy := process.RestartPolicy{
		Never: !a.restarts(), First: o.backoffFirst, Max: o.backoffMax,
		Crashes: o.crashes, Within: o.crashesWithin, Optional: a.endpoint.plugin.Optional,
	}
	supervisor := process.NewSupervisor(a.start, policy, process.Hooks{
		Up: a.up, Down: a.down, State: a.breaker, Link: a.link, Lost: a.countLost,
		Resume: func(_ process.Generation, resume []byte) { a.keepResume(resume) },
	})
	supervisor.Ending = ending
	err := supervisor.Run(ctx)
	a.reportOpened(err)
	a.detach(err)
	if err != nil && ctx.Err() == nil {
		a.lost(a.loss(err))
	}
}

// start hands over the generation that the host's start left, and starts every
// other one.
func (a *attached) start(ctx context.Context, number uint64) (process.Generation, error) {
	if g := a.first; g != nil {
		a.first = nil
		return g, nil
	}
	g, err := a.spawn(ctx, number)
	a.started(number, g)
	if err != nil && ctx.Err() == nil {
		a.stillDown(err)
	}
	return g, err
}

// up opens a generation.
func (a *attached) up(ctx context.Context, g process.Generation) error {
	err := a.open(ctx, g)
	if err == nil {
		a.mark()
		a.isUp(g)
		about := []any{"generation", g.Generation()}
		if a.endpoint.plugin.InProcess == nil { // its own pid tells nobody anything
			about = append(about, "pid", g.PID())
		}
		a.log.Info("endpoint is up", about...)
	} else if ctx.Err() == nil {
		a.stillDown(err)
		if g.Generation() > 1 {
			a.log.Warn("endpoint could not be opened", "generation", g.Generation(), "error", err)
		}
	}
	a.reportOpened(err)
	a.run.nudge()
	return err
}

// reportOpened passes on what the first try to open the endpoint came to.
func (a *attached) reportOpened(err error) {
	select {
	case a.opened <- err:
	default:
	}
}

// down lets go of a generation that is lost.
func (a *attached) down(g process.Generation, cause error) {
	a.log.Warn("plugin is lost", "generation", g.Generation(), "error", cause)
	a.setState(EndpointRestarting, cause)
	a.detach(cause)
	a.run.nudge()
}

// detach takes the generation that is up, if any, off consumers and outbox.
func (a *attached) detach(cause error) {
	a.mu.Lock()
	g := a.now
	a.now, a.linkDown = nil, false
	a.mu.Unlock()
	if g == nil {
		return
	}
	for _, s := range a.subs {
		s.consumer.Detach(cause)
	}
	a.outbox.Detach(cause)
	g.cancel()
}

// breaker reports an endpoint that is given up for now.
func (a *attached) breaker(open bool, cause error) {
	if open {
		a.setState(EndpointTripped, cause)
		a.log.Error("plugin keeps crashing", "error", cause)
	} else {
		a.log.Info("endpoint recovered")
	}
}

// link reports the connection to the transport.
func (a *attached) link(g process.Generation, up bool, reason string) {
	a.outbox.SetConnected(up)
	changed := false
	a.change(func() {
		changed = a.linkDown == up
		a.linkDown = !up
		if changed && up {
			a.status.set(EndpointUp, "")
		} else if !up { // a failed reconnect may know a better reason
			a.status.set(EndpointDisconnected, cmp.Or(reason, "the connection is lost"))
		}
	})
	switch {
	case !changed:
	case up:
		a.log.Info("connection is up", "generation", g.Generation())
		a.run.nudge()
	default:
		a.log.Warn("no connection", "generation", g.Generation(), "reason", reason)
	}
}

// broken handles a failed stream by killing the plugin, which can no longer be
// trusted. After a lost connection it first waits for the plugin to exit. Any other
// cause is a protocol violation.
func (a *attached) broken(number uint64, cause error) {
	a.mu.Lock()
	g := a.now
	if g == nil {
		g = a.opening
	}
	a.mu.Unlock()
	if g == nil || g.Generation.Generation() != number {
		return
	}
	var fault *core.Fault
	if a.run.stopping() && errors.As(cause, &fault) && fault.Code == core.FaultClosed {
		return // a stream that was opened just before the plugin was told to close
	}
	var lost *link.LostError
	grace := brokenGrace
	if !errors.As(cause, &lost) {
		grace = 0
	}
	a.run.goroutines.Go(func() {
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-g.Done():
		case <-g.ctx.Done():
		case <-a.run.ended.Done():
		case <-timer.C:
			a.log.Error("killing plugin after a stream failure", "generation", number, "error", cause)
			a.mu.Lock()
			a.breach = cause
			a.mu.Unlock()
			g.Kill()
		}
	})
}

// mark remembers what was stale when a generation came up, so that a loss
// counts only its own deliveries.
func (a *attached) mark() {
	for _, s := range a.subs {
		s.staleBefore.Store(s.consumer.Counters().Stale)
	}
}

// loss is the error of an endpoint that is lost permanently.
func (a *attached) loss(cause error) *EndpointError {
	a.mu.Lock()
	breach := a.breach
	a.mu.Unlock()
	if breach != nil {
		cause = fmt.Errorf("%w; the host killed it: %w", cause, breach)
	}
	e := &EndpointError{Endpoint: a.endpoint.name, Err: cause}
	for _, s := range a.subs {
		e.add(s)
	}
	return e
}

// lossOf is the error of a subscription that ended permanently.
func (a *attached) lossOf(s *subscribed, cause error) *EndpointError {
	e := &EndpointError{Endpoint: a.endpoint.name, Subscription: s.sub.name, Err: cause}
	e.add(s)
	return e
}

// add counts a subscription's deliveries.
func (e *EndpointError) add(s *subscribed) {
	c := s.consumer.Counters()
	e.Received += c.Received
	e.Unsettled += c.InWork + c.Stale - s.staleBefore.Load()
	if p := s.consumer.State().Position; p != "" {
		e.Position = errtext.Printable(p)
	}
}

// lost stops the host for an endpoint that is gone permanently; one that is
// optional is only not ready any more.
func (a *attached) lost(e *EndpointError) {
	a.setState(EndpointLost, e.Err)
	a.outbox.Lose(!a.endpoint.plugin.Optional)
	if a.endpoint.plugin.Optional {
		a.log.Error("optional endpoint is lost", "error", e)
		a.mu.Lock()
		a.gone = true
		a.mu.Unlock()
		a.run.nudge()
		return
	}
	a.run.fail(e)
}

// lose deals with a subscription that has ended permanently with an error. It
// stops the host; one of an optional endpoint stays down until the endpoint's
// next generation.
func (s *subscribed) lose(cause error) {
	a, e := s.on, s.on.lossOf(s, cause)
	a.mu.Lock()
	s.lost = cause
	a.mu.Unlock()
	if !a.endpoint.plugin.Optional {
		a.run.fail(e)
		return
	}
	a.log.Error("subscription of an optional endpoint is lost", "subscription", s.sub.name, "error", e)
	a.run.nudge()
}

// isGone reports whether nothing comes any more for a loss that the host bears.
func (s *subscribed) isGone() bool {
	return s.on.endpoint.plugin.Optional && (s.on.isGone() || s.lostFor() != nil)
}

// lostFor returns why the subscription is not opened again, nil if it is.
func (s *subscribed) lostFor() error {
	s.on.mu.Lock()
	defer s.on.mu.Unlock()
	return s.lost
}

// keepReopening opens the subscription again until it is open, its generation
// is gone, or the run ends.
func (s *subscribed) keepReopening() {
	defer s.on.run.nudge()
	defer s.reopening.Store(false)
	pause := reopenFirst
	if f := s.consumer.State().Fault; f != nil && f.RetryAfter > 0 {
		pause = f.RetryAfter
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for failures := 1; ; failures++ {
		select {
		case <-timer.C:
		case <-s.on.run.ended.Done():
			return
		}
		if s.on.run.stopping() || !s.consumer.State().Ended {
			return // a new generation opened it
		}
		err := s.reopen(s.on.run.ended)
		if err == nil || errors.Is(err, ErrEndpointDown) {
			return
		}
		var f *core.Fault
		if errors.As(err, &f) && !f.Transient {
			s.lose(err)
			return
		}
		s.on.log.Warn("subscription could not be opened", "subscription", s.sub.name, slog.Any("error", err))
		timer.Reset(backoff.Delay(pause, reopenMax, failures))
	}
}
