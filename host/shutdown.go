// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Timeouts for closing an endpoint. The maximum lets a plugin flush to a slow broker.
// The minimum applies once the drain limit has passed.
const (
	maxCloseTimeout = 5 * time.Second
	minCloseTimeout = 100 * time.Millisecond
	// closeResponseGrace is how long the host waits for the reply to Close after the
	// plugin's own timeout has expired.
	closeResponseGrace = 800 * time.Millisecond
	// exitGrace is how long after the drain limit a plugin may take to exit. The host
	// can then still kill it and return from Run within 2 s of the limit.
	exitGrace = 1500 * time.Millisecond
)

func (r *run) drainLimitAttr() any {
	if r.opts.drainLimit > 0 {
		return r.opts.drainLimit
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
	r.durable.Stop(ctx)
	for _, s := range r.subs {
		s.endedBeforeShutdown.Store(s.reachedEnd())
		s.consumer.StopIntake()
	}
	r.eachSubscription(func(s *servedSubscription) { unfinished.addConsumer(s.consumer.Drain(ctx)) })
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

// drainContext returns a context that ends at the drain limit or on Abort.
func (r *run) drainContext() (context.Context, context.CancelFunc) {
	if r.opts.drainLimit > 0 {
		return context.WithTimeout(r.host.abortCtx, r.opts.drainLimit)
	}
	return context.WithCancel(r.host.abortCtx)
}

// eachSubscription calls f for all subscriptions concurrently and waits.
func (r *run) eachSubscription(f func(s *servedSubscription)) {
	var all sync.WaitGroup
	for _, s := range r.subs {
		all.Go(func() { f(s) })
	}
	all.Wait()
}

// close closes the consumers, then the endpoints and their plugins, then the journal's
// components. Its timeouts derive from drain, the context from drainContext.
func (r *run) close(drain context.Context, unfinished *unfinishedWork) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout(drain, minCloseTimeout))
	defer cancel()
	r.durable.Release(ctx)
	r.eachSubscription(func(s *servedSubscription) {
		s.config.pauseState.clearConsumer()
		if err := s.consumer.Close(ctx); err != nil {
			s.endpoint.log.Warn("handlers did not return and were abandoned", "subscription", s.config.name, "error", err)
		}
	})
	r.eachEndpoint(func(a *attachedEndpoint) []Finding {
		if !a.close(drain) {
			unfinished.addUnresponsive(a)
		}
		a.window.Close()
		return nil
	})
	r.durable.Close(ctx)
	// Slow plugins may have used up ctx, and the other replicas should not wait for the lease.
	leaving, cancelLeave := context.WithTimeout(context.Background(), closeTimeout(drain, minCloseTimeout))
	defer cancelLeave()
	r.durable.Leave(leaving)
	r.clock.Close()
	r.stopGoroutines()
}

// abandonStart cleans up after a startup that failed once the engine was built.
func (r *run) abandonStart() {
	r.state.Store(stateStopping)
	r.host.setState(StateStopping, nil)
	r.close(context.Background(), new(unfinishedWork))
}

// stopGoroutines cancels r.lifetime and waits for the goroutines in r.goroutines.
func (r *run) stopGoroutines() {
	r.endLifetime()
	r.goroutines.Wait()
}

// closeTimeout returns the timeout for one step of closing. The step may end at most
// grace after the drain limit or an abort.
func closeTimeout(drain context.Context, grace time.Duration) time.Duration {
	if errors.Is(drain.Err(), context.Canceled) {
		return grace
	}
	if deadline, ok := drain.Deadline(); ok {
		return max(min(time.Until(deadline), maxCloseTimeout-grace)+grace, minCloseTimeout)
	}
	return maxCloseTimeout
}

// close asks the plugin to close its endpoint and ends its process. It returns false if
// the plugin was unresponsive.
func (a *attachedEndpoint) close(drain context.Context) (responsive bool) {
	defer a.cancelExitWait()
	responsive = true
	if g := a.current(); g != nil {
		if a.run.host.abortCtx.Err() != nil {
			g.Kill()
		} else {
			responsive = a.requestClose(drain, g)
		}
	}
	a.stopSupervisor()
	timer := time.NewTimer(closeTimeout(drain, exitGrace))
	defer timer.Stop()
	select {
	case <-a.supervisorDone:
	case <-timer.C:
		a.log.Warn("plugin did not exit in time; shutdown no longer waits for it")
		a.cancelExitWait()
		<-a.supervisorDone
		// A plugin process has been killed by now. An in-process transport cannot be
		// killed, so it counts as unresponsive.
		responsive = responsive && a.config.plugin.InProcess == nil
	}
	a.setState(EndpointStopped, nil)
	return responsive
}

// requestClose calls the plugin's Close. It returns false if there is no answer, or if closing
// outlasts the drain limit.
func (a *attachedEndpoint) requestClose(drain context.Context, g *generation) bool {
	limit := closeTimeout(drain, minCloseTimeout)
	ctx, cancel := context.WithTimeout(a.run.host.abortCtx, limit+closeResponseGrace)
	defer cancel()
	closed, err := g.Link().Close(ctx, &transportpb.CloseRequest{Limit: int64(limit)})
	if err == nil {
		a.countLost(g.Generation, closed.GetLost())
		return true
	}
	a.log.Warn("endpoint did not close cleanly", "error", err)
	if f, ok := errors.AsType[*core.Fault](err); ok && f.Code == core.FaultTimeout && drain.Err() != nil {
		return false
	}
	return !errors.Is(ctx.Err(), context.DeadlineExceeded)
}

type unfinishedWork struct {
	mu   sync.Mutex
	list []Abandoned
}

// entry finds or creates a subscription's entry. w.mu must be held.
func (w *unfinishedWork) entry(endpoint, subscription string) *Abandoned {
	i := slices.IndexFunc(w.list, func(a Abandoned) bool {
		return a.Endpoint == endpoint && a.Subscription == subscription
	})
	if i < 0 {
		i = len(w.list)
		w.list = append(w.list, Abandoned{Endpoint: endpoint, Subscription: subscription})
	}
	return &w.list[i]
}

func (w *unfinishedWork) addConsumer(left settlement.Abandoned) {
	if left.Empty() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.entry(left.Endpoint, left.Subscription)
	e.Handlers += left.Handlers
	e.Cancelled += left.Cancelled
	e.Unhandled += left.Unhandled
	e.Settlements += left.Settlements
	e.Messages = append(e.Messages, left.Running...)
	e.Lost += left.Lost
}

// addCopies adds delayed retries that were lost.
func (w *unfinishedWork) addCopies(waiting copies.Count) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entry(waiting.Endpoint, waiting.Subscription).Copies += waiting.Count
}

func (w *unfinishedWork) addHooks(s *servedSubscription, n int) {
	if n == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entry(s.endpoint.config.name, s.config.name).Hooks += n
}

// addPublishes adds the application's unconfirmed publishes.
func (w *unfinishedWork) addPublishes(a *attachedEndpoint, n int) {
	if n == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entry(a.config.name, "").Publishes += n
}

func (w *unfinishedWork) addUnresponsive(a *attachedEndpoint) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entry(a.config.name, "").Unresponsive = true
}

// err returns an *AbandonedError, or nil if all work finished.
func (w *unfinishedWork) err() error {
	if len(w.list) == 0 {
		return nil
	}
	slices.SortFunc(w.list, func(a, b Abandoned) int {
		return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Subscription, b.Subscription))
	})
	return &AbandonedError{Subscriptions: w.list}
}
