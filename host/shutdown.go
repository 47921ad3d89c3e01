// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
)

func (r *run) drainLimitAttr() any {
	if limit := r.host.shutdownTimeout(); limit > 0 {
		return limit
	}
	return "none"
}

// stop shuts down the run and returns cause joined with any AbandonedError.
func (r *run) stop(cause error) error {
	r.state.Store(stateStopping)
	r.host.setState(StateStopping, cause)
	attrs := []any{"limit", r.drainLimitAttr()}
	if n := r.durable.Status().Waiting + r.retryingInPlace(); n > 0 {
		attrs = append(attrs, "waiting_retries", n)
	}
	r.log.Info("host is shutting down", attrs...)
	ctx, cancel := r.drainContext()
	defer cancel()
	stopLogging := r.logShutdownProgress()
	var unfinished unfinishedWork
	lostBefore := r.losses()
	r.durable.Stop(ctx)
	for _, s := range r.subs {
		s.endedBeforeShutdown.Store(s.stream.ReachedEnd())
		if cause != nil && s.endpoint.config.plugin.Stdio != nil {
			s.consumer.SkipDrain() // a failed pipeline is run again, so stored lines would be duplicates
		}
		s.consumer.StopIntake()
	}
	peers := engine.NewPeers(len(r.subs))
	r.eachSubscription(func(s *servedSubscription) { unfinished.addConsumer(s.consumer.Drain(ctx, peers)) })
	for _, w := range r.durable.Drain(ctx) {
		unfinished.addCopies(w)
	}
	r.eachSubscription(func(s *servedSubscription) { // hooks may publish, so they drain before the endpoints
		if s.hooks != nil {
			unfinished.addHooks(s, s.hooks.drain(ctx))
		}
	})
	r.eachEndpoint(func(a *attachedEndpoint) []Finding {
		if n := a.requests.capacity.drain(ctx); n > 0 {
			a.log.Warn("shutdown abandoned unanswered requests", "count", n)
		}
		if n := a.window.Drain(ctx); n > 0 {
			a.log.Warn("shutdown abandoned unconfirmed publishes", "count", n)
			unfinished.addPublishes(a, a.window.Awaited())
		}
		return nil
	})
	stopLogging()
	r.close(ctx, &unfinished)
	for _, s := range r.subs {
		if s.hooks != nil {
			unfinished.addHooks(s, s.hooks.missedCalls())
		}
	}
	if cause == nil { // a failure explains its own losses
		for at, n := range r.losses() {
			unfinished.addLost(at, int(n-lostBefore[at]))
		}
	}
	err := errors.Join(cause, unfinished.err())
	if failed, ok := errors.AsType[*HandlerError](r.pendingFailure()); ok && err == nil { // a handler failed under FailFast during shutdown
		err = failed
	}
	if err != nil {
		r.log.Warn("host stopped", "error", err)
	} else {
		r.log.Info("host stopped")
	}
	return err
}

// losses counts the messages that have been lost without the user's consent. Those of a plugin have
// no subscription name.
func (r *run) losses() map[core.Destination]uint64 {
	lost := make(map[core.Destination]uint64)
	for _, a := range r.endpoints {
		if len(a.subs) == 0 && !r.host.isLossy() {
			lost[a.config.To("")] = a.supervisor.Status().Discarded
		}
		for _, s := range a.subs {
			if s.policy.Lossless {
				lost[a.config.To("")] = a.supervisor.Status().Discarded
				lost[a.config.To(s.config.name)] = s.consumer.Counters().Lost
			}
		}
	}
	return lost
}

// drainContext returns a context that ends at the drain limit or on Abort.
func (r *run) drainContext() (context.Context, context.CancelFunc) {
	if limit := r.host.shutdownTimeout(); limit > 0 {
		return context.WithTimeout(r.host.abortCtx, limit)
	}
	return context.WithCancel(r.host.abortCtx)
}

// close closes the consumers, then the endpoints and their plugins, then the journal's
// components. Its timeouts derive from the given context, which comes from drainContext.
func (r *run) close(drain context.Context, unfinished *unfinishedWork) {
	ctx, cancel := context.WithTimeout(context.Background(), endpoint.CloseTimeout(drain))
	defer cancel()
	r.durable.Release(ctx)
	r.eachSubscription(func(s *servedSubscription) {
		s.config.pauseState.clearConsumer()
		if err := s.consumer.Close(ctx); err != nil {
			s.endpoint.log.Warn("handlers did not return and were abandoned", "subscription", s.config.name, "error", err)
		}
	})
	r.eachEndpoint(func(a *attachedEndpoint) []Finding {
		unfinished.addClose(a, a.supervisor.Close(drain))
		return nil
	})
	// Slow plugins may have used up ctx.
	closing, cancelClose := context.WithTimeout(context.Background(), endpoint.CloseTimeout(drain))
	defer cancelClose()
	r.durable.Close(closing)
	// Deregister with a new timeout, so that the other replicas need not wait for this one's lease to expire.
	leaving, cancelLeave := context.WithTimeout(context.Background(), endpoint.CloseTimeout(drain))
	defer cancelLeave()
	r.durable.Leave(leaving)
	r.clock.Close()
	r.stopGoroutines()
}

// abandonStart cleans up if startup fails after the engine was built. It returns the given error.
func (r *run) abandonStart(cause error) error {
	r.state.Store(stateStopping)
	r.host.setState(StateStopping, cause)
	r.close(context.Background(), new(unfinishedWork))
	return cause
}

func (r *run) stopGoroutines() {
	r.endLifetime()
	r.goroutines.Wait()
}
