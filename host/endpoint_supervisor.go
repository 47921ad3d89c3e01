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
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// The backoff for reopening a subscription after a transient fault. The fault's
// RetryAfter, if set, replaces the first delay.
const (
	minReopenDelay = 250 * time.Millisecond
	maxReopenDelay = 30 * time.Second
)

// brokenStreamGrace is how long the host waits for a plugin to exit after losing a
// stream. A plugin that is still running then has violated the protocol and is killed.
const brokenStreamGrace = 2 * time.Second

// supervise runs and restarts the plugin until ctx is done. It sends the result of the
// first attempt to open the endpoint to a.firstOpenResult. The final wait for the
// plugin to exit ends when exitWait is done.
func (a *attachedEndpoint) supervise(ctx, exitWait context.Context) {
	o := a.run.opts
	policy := process.RestartPolicy{
		Never: !a.restarts(), First: o.backoffFirst, Max: o.backoffMax,
		Crashes: o.maxCrashes, Within: o.crashesWithin, Optional: a.config.plugin.Optional,
	}
	supervisor := process.NewSupervisor(a.startGeneration, policy, process.Hooks{
		Up: a.onUp, Down: a.onDown, State: a.onBreaker, Link: a.onLink, Lost: a.countLost, Stats: a.onStats,
		Resume: func(_ process.Generation, resume []byte) { a.setResume(resume) },
	})
	supervisor.EndContext = exitWait
	err := supervisor.Run(ctx)
	a.reportOpened(err)
	a.detach(err)
	if err != nil && ctx.Err() == nil {
		a.failPermanently(a.endpointError(err))
	}
}

// startGeneration gives the supervisor a plugin: first the one that startup configured,
// then a new one for each restart.
func (a *attachedEndpoint) startGeneration(ctx context.Context, number uint64) (process.Generation, error) {
	if g := a.initialPlugin; g != nil {
		a.initialPlugin = nil
		return g, nil
	}
	g, err := a.spawn(ctx, number)
	a.recordStart(number, g)
	if err != nil && ctx.Err() == nil {
		a.setDownReason(err)
	}
	return g, err
}

// onUp connects a plugin that has started, opens its streams and records the result.
func (a *attachedEndpoint) onUp(ctx context.Context, g process.Generation) error {
	err := a.open(ctx, g)
	if err == nil {
		a.recordStaleCounts()
		a.markUp(g)
		attrs := []any{"generation", g.Generation()}
		if a.config.plugin.InProcess == nil { // an in-process plugin has the host's PID
			attrs = append(attrs, "pid", g.PID())
		}
		a.log.Info("endpoint is up", attrs...)
	} else if ctx.Err() == nil {
		a.setDownReason(err)
		if g.Generation() > 1 {
			a.log.Warn("endpoint could not be opened", "generation", g.Generation(), "error", err)
		}
	}
	a.reportOpened(err)
	a.run.notifyChanged()
	return err
}

// reportOpened passes the result of opening the endpoint to startup. Startup reads only
// the first result.
func (a *attachedEndpoint) reportOpened(err error) {
	select {
	case a.firstOpenResult <- err:
	default:
	}
}

// onStats records the plugin's figures for a subscription.
func (a *attachedEndpoint) onStats(stats *transportpb.SubscriptionStats) {
	if id := stats.GetRegistration(); int(id) < len(a.subs) {
		a.subs[id].stats.Store(stats)
	}
}

// onDown detaches a generation whose plugin has died.
func (a *attachedEndpoint) onDown(g process.Generation, cause error) {
	a.log.Warn("plugin is lost", "generation", g.Generation(), "error", cause)
	a.setState(EndpointRestarting, cause)
	for _, s := range a.subs {
		s.stats.Store(nil) // the next process reports only changes
	}
	a.detach(cause)
	a.run.notifyChanged()
}

// detach disconnects the live generation, if any, from the consumers and the outbox.
func (a *attachedEndpoint) detach(cause error) {
	a.mu.Lock()
	g := a.live
	a.live, a.linkDown = nil, false
	a.mu.Unlock()
	if g == nil {
		return
	}
	for _, s := range a.subs {
		s.consumer.Detach(cause)
	}
	a.window.Detach(cause)
	g.cancel()
}

// onBreaker records that the crash breaker has opened or closed.
func (a *attachedEndpoint) onBreaker(open bool, cause error) {
	if open {
		a.setState(EndpointTripped, cause)
		a.log.Error("plugin keeps crashing", "error", cause)
	} else {
		a.log.Info("endpoint recovered")
	}
}

// onLink records that the plugin has gained or lost its broker connection.
func (a *attachedEndpoint) onLink(g process.Generation, up bool, reason string) {
	a.window.SetConnected(up)
	changed := false
	a.updateStatus(func() {
		changed = a.linkDown == up
		a.linkDown = !up
		if changed && up {
			a.status.set(EndpointUp, "")
		} else if !up { // even if already down: a failed reconnect may give a better reason
			a.status.set(EndpointDisconnected, cmp.Or(reason, "the connection is lost"))
		}
	})
	switch {
	case !changed:
	case up:
		a.log.Info("connection is up", "generation", g.Generation())
		a.run.notifyChanged()
	default:
		a.log.Warn("no connection", "generation", g.Generation(), "reason", reason)
	}
}

// onStreamBroken handles a failed stream by killing the plugin, which can no longer be
// trusted. After a lost connection it first waits for the plugin to exit. Any other
// cause is a protocol violation.
func (a *attachedEndpoint) onStreamBroken(number uint64, cause error) {
	a.mu.Lock()
	g := a.live
	if g == nil {
		g = a.opening
	}
	a.mu.Unlock()
	if g == nil || g.Generation.Generation() != number {
		return
	}
	var fault *core.Fault
	if a.run.stopping() && errors.As(cause, &fault) && fault.Code == core.FaultClosed {
		return // a stream opened during shutdown raced with Close
	}
	var lost *link.LostError
	grace := brokenStreamGrace
	if !errors.As(cause, &lost) {
		grace = 0
	}
	a.run.goroutines.Go(func() {
		timer := time.NewTimer(grace)
		defer timer.Stop()
		select {
		case <-g.Done():
		case <-g.ctx.Done():
		case <-a.run.lifetime.Done():
		case <-timer.C:
			a.log.Error("killing plugin after a stream failure", "generation", number, "error", cause)
			a.mu.Lock()
			a.killReason = cause
			a.mu.Unlock()
			g.Kill()
		}
	})
}

// recordStaleCounts saves each subscription's Stale counter, so that an EndpointError
// counts only the deliveries of the last generation.
func (a *attachedEndpoint) recordStaleCounts() {
	for _, s := range a.subs {
		s.staleBefore.Store(s.consumer.Counters().Stale)
	}
}

func (a *attachedEndpoint) endpointError(cause error) *EndpointError {
	a.mu.Lock()
	killReason := a.killReason
	a.mu.Unlock()
	if killReason != nil {
		cause = fmt.Errorf("%w; the host killed it: %w", cause, killReason)
	}
	e := &EndpointError{Endpoint: a.config.name, Err: cause}
	for _, s := range a.subs {
		e.add(s)
	}
	return e
}

func (a *attachedEndpoint) subscriptionError(s *servedSubscription, cause error) *EndpointError {
	e := &EndpointError{Endpoint: a.config.name, Subscription: s.config.name, Err: cause}
	e.add(s)
	return e
}

func (e *EndpointError) add(s *servedSubscription) {
	c := s.consumer.Counters()
	e.Received += c.Received
	e.Unsettled += c.InWork + c.Stale - s.staleBefore.Load()
	if p := s.consumer.State().Position; p != "" {
		e.Position = errtext.Printable(p)
	}
}

// failPermanently marks the endpoint as lost and shuts down the host. If the endpoint
// is optional, the host keeps running but is not ready.
func (a *attachedEndpoint) failPermanently(e *EndpointError) {
	a.setState(EndpointLost, e.Err)
	a.window.Lose(!a.config.plugin.Optional)
	if a.config.plugin.Optional {
		a.log.Error("optional endpoint is lost", "error", e)
		a.mu.Lock()
		a.permanentlyLost = true
		a.mu.Unlock()
		a.run.notifyChanged()
		return
	}
	a.run.fail(e)
}

// failPermanently records the subscription's fatal error and shuts down the host. If
// the endpoint is optional, the subscription stays down until the plugin restarts.
func (s *servedSubscription) failPermanently(cause error) {
	a, e := s.endpoint, s.endpoint.subscriptionError(s, cause)
	a.mu.Lock()
	s.fatalErr = cause
	a.mu.Unlock()
	if !a.config.plugin.Optional {
		a.run.fail(e)
		return
	}
	a.log.Error("subscription of an optional endpoint is lost", "subscription", s.config.name, "error", e)
	a.run.notifyChanged()
}

// isPermanentlyLost reports whether the endpoint is optional and it or the subscription has failed
// permanently.
func (s *servedSubscription) isPermanentlyLost() bool {
	return s.endpoint.config.plugin.Optional && (s.endpoint.isPermanentlyLost() || s.fatalError() != nil)
}

// fatalError returns the error that failed the subscription permanently, or nil.
func (s *servedSubscription) fatalError() error {
	s.endpoint.mu.Lock()
	defer s.endpoint.mu.Unlock()
	return s.fatalErr
}

// keepReopening tries to reopen the subscription, with backoff, until that succeeds,
// the plugin goes down or the run ends.
func (s *servedSubscription) keepReopening() {
	defer s.endpoint.run.notifyChanged()
	defer s.reopening.Store(false)
	pause := minReopenDelay
	if f := s.consumer.State().Fault; f != nil && f.RetryAfter > 0 {
		pause = f.RetryAfter
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for failures := 1; ; failures++ {
		select {
		case <-timer.C:
		case <-s.endpoint.run.lifetime.Done():
			return
		}
		if s.endpoint.run.stopping() || !s.consumer.State().Ended {
			return // a plugin restart has already reopened the subscription
		}
		err := s.reopen(s.endpoint.run.lifetime)
		if err == nil || errors.Is(err, ErrEndpointDown) {
			return
		}
		var f *core.Fault
		if errors.As(err, &f) && !f.Transient {
			s.failPermanently(err)
			return
		}
		s.endpoint.log.Warn("subscription could not be opened", "subscription", s.config.name, slog.Any("error", err))
		timer.Reset(backoff.Delay(pause, maxReopenDelay, failures))
	}
}
