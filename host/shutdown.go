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
	"github.com/longshore-go/longshore/host/internal/retry"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// The limits of closing an endpoint: long enough to flush to a slow broker, and
// next to nothing once the drain limit is over.
const (
	closeLimit     = 5 * time.Second
	closeLimitLate = 100 * time.Millisecond
	// answerGrace is how much longer the host waits for the answer to Close.
	answerGrace = 800 * time.Millisecond
	// exitGrace is how long after the drain limit a plugin may exit by itself. That
	// leaves time to kill it and return within 2 s.
	exitGrace = 1500 * time.Millisecond
)

// shownLimit is the drain limit for people: 0 is none.
func (r *run) shownLimit() any {
	if r.opts.drainLimit > 0 {
		return r.opts.drainLimit
	}
	return "none"
}

// stop shuts down the run and returns cause joined with any AbandonedError.
func (r *run) stop(cause error) error {
	r.state.Store(stateStopping)
	r.host.enter(StateStopping, cause)
	attrs := []any{"limit", r.shownLimit()}
	if n := r.retryStatus().Waiting; n > 0 {
		attrs = append(attrs, "waiting_retries", n)
	}
	r.log.Info("host is shutting down", attrs...)
	ctx, cancel := r.drainContext()
	defer cancel()
	told := r.logShutdownProgress()
	var lost abandoned
	r.replays.Stop()
	r.local.Stop()
	r.retries.Stop(ctx)
	for _, s := range r.subs {
		s.ended.Store(s.over())
		s.consumer.StopIntake()
	}
	r.eachSubscription(func(s *subscribed) { lost.left(s.consumer.Drain(ctx)) })
	for _, w := range r.retries.Drain(ctx) {
		lost.copies(w)
	}
	r.relay.Stop(ctx)
	r.eachSubscription(func(s *subscribed) { // what hooks publish needs the endpoints
		if s.hooks != nil {
			lost.hooks(s, s.hooks.drain(ctx))
		}
	})
	r.each(func(a *attached) []Finding {
		if n := a.requests.room.drain(ctx); n > 0 {
			a.log.Warn("shutdown abandoned unanswered requests", "count", n)
		}
		if n := a.outbox.Drain(ctx); n > 0 {
			a.log.Warn("shutdown abandoned unconfirmed publishes", "count", n)
			lost.publishes(a, a.outbox.Awaited())
		}
		return nil
	})
	told()
	r.close(ctx, &lost)
	for _, s := range r.subs {
		if s.hooks != nil {
			lost.hooks(s, s.hooks.late())
		}
	}
	err := errors.Join(cause, lost.err())
	if failed, ok := errors.AsType[*HandlerError](r.failure()); ok && err == nil { // FailFast during the drain
		err = failed
	}
	if err != nil {
		r.log.Warn("host stopped", "error", err)
	} else {
		r.log.Info("host stopped")
	}
	return err
}

// drainContext returns the context of shutdown's waits: the drain limit, cut by an
// abort.
func (r *run) drainContext() (context.Context, context.CancelFunc) {
	if r.opts.drainLimit > 0 {
		return context.WithTimeout(r.host.alive, r.opts.drainLimit)
	}
	return context.WithCancel(r.host.alive)
}

// eachSubscription calls f for all subscriptions at once and waits.
func (r *run) eachSubscription(f func(s *subscribed)) {
	var all sync.WaitGroup
	for _, s := range r.subs {
		all.Go(func() { f(s) })
	}
	all.Wait()
}

// close ends consumers, endpoints with their plugins, and what waits, in this order.
// drain is the context of the waits before.
func (r *run) close(drain context.Context, lost *abandoned) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout(drain, closeLimitLate))
	defer cancel()
	r.relay.Close()
	r.replays.Close(ctx)
	r.local.Close(ctx)
	r.crashes.Close(ctx)
	r.eachSubscription(func(s *subscribed) {
		s.sub.pausing.end()
		if err := s.consumer.Close(ctx); err != nil {
			s.on.log.Warn("handlers did not return and were abandoned", "subscription", s.sub.name, "error", err)
		}
	})
	r.each(func(a *attached) []Finding {
		if !a.close(drain) {
			lost.unresponsive(a)
		}
		a.outbox.Close()
		return nil
	})
	r.retries.Close(ctx)
	r.leave(drain)
	r.clock.Close()
	r.finish()
}

// abandonStart takes back a start that was built but does not serve.
func (r *run) abandonStart() {
	r.state.Store(stateStopping)
	r.host.enter(StateStopping, nil)
	r.close(context.Background(), new(abandoned))
}

// finish waits for the run's own goroutines.
func (r *run) finish() {
	r.end()
	r.goroutines.Wait()
}

// closeTimeout returns the time for one step of closing, which may end up to grace
// after the drain limit or an abort.
func closeTimeout(drain context.Context, grace time.Duration) time.Duration {
	if errors.Is(drain.Err(), context.Canceled) {
		return grace
	}
	if deadline, ok := drain.Deadline(); ok {
		return max(min(time.Until(deadline), closeLimit-grace)+grace, closeLimitLate)
	}
	return closeLimit
}

// close asks the plugin to close its endpoint and ends its process. It returns false if
// the plugin was unresponsive.
func (a *attached) close(drain context.Context) (responsive bool) {
	defer a.giveUp()
	responsive = true
	if g := a.current(); g != nil {
		if a.run.host.alive.Err() != nil {
			g.Kill()
		} else {
			responsive = a.flush(drain, g)
		}
	}
	a.release()
	timer := time.NewTimer(closeTimeout(drain, exitGrace))
	defer timer.Stop()
	select {
	case <-a.supervised:
	case <-timer.C:
		a.log.Warn("plugin did not exit in time; shutdown no longer waits for it")
		a.giveUp()
		<-a.supervised
		// A process is dead by now, but an in-process transport is still running.
		responsive = responsive && a.endpoint.plugin.InProcess == nil
	}
	a.setState(EndpointStopped, nil)
	return responsive
}

// flush calls the plugin's Close. It returns false if there is no answer, or if closing
// outlasts the drain limit.
func (a *attached) flush(drain context.Context, g *generation) bool {
	limit := closeTimeout(drain, closeLimitLate)
	ctx, cancel := context.WithTimeout(a.run.host.alive, limit+answerGrace)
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

// abandoned collects the work that shutdown left unfinished.
type abandoned struct {
	mu   sync.Mutex
	list []Abandoned
}

// entry returns the entry of a subscription.
func (l *abandoned) entry(endpoint, subscription string) *Abandoned {
	i := slices.IndexFunc(l.list, func(a Abandoned) bool {
		return a.Endpoint == endpoint && a.Subscription == subscription
	})
	if i < 0 {
		i = len(l.list)
		l.list = append(l.list, Abandoned{Endpoint: endpoint, Subscription: subscription})
	}
	return &l.list[i]
}

// left adds what a consumer left.
func (l *abandoned) left(left settlement.Abandoned) {
	if left.Empty() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entry(left.Endpoint, left.Subscription)
	e.Handlers += left.Handlers
	e.Cancelled += left.Cancelled
	e.Unhandled += left.Unhandled
	e.Settlements += left.Settlements
	e.Messages = append(e.Messages, left.Running...)
	e.Lost += left.Lost
}

// copies adds waiting copies that are lost.
func (l *abandoned) copies(w retry.Count) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entry(w.Endpoint, w.Subscription).Copies += w.Count
}

// hooks adds calls that were not made.
func (l *abandoned) hooks(s *subscribed, n int) {
	if n == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entry(s.on.endpoint.name, s.sub.name).Hooks += n
}

// publishes adds the application's publishes whose receipts were cut off.
func (l *abandoned) publishes(a *attached, n int) {
	if n == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entry(a.endpoint.name, "").Publishes += n
}

// unresponsive adds an endpoint that did not close in time.
func (l *abandoned) unresponsive(a *attached) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entry(a.endpoint.name, "").Unresponsive = true
}

// err returns what was cut off as an error, nil for nothing.
func (l *abandoned) err() error {
	if len(l.list) == 0 {
		return nil
	}
	slices.SortFunc(l.list, func(a, b Abandoned) int {
		return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Subscription, b.Subscription))
	})
	return &AbandonedError{Subscriptions: l.list}
}
