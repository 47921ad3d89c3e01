// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// The backoff for reopening a subscription after a transient fault. The fault's
// RetryAfter, if set, replaces the first delay.
const (
	minReopenDelay = 250 * time.Millisecond
	maxReopenDelay = 30 * time.Second
	// maxStartupDelay replaces maxReopenDelay at startup, which has a timeout.
	maxStartupDelay = 2 * time.Second
)

// SubscriptionOptions describe a subscription.
type SubscriptionOptions struct {
	Registration *transportpb.Registration
	Consumer     *engine.Consumer
	// Profiles are the capabilities that the plugin declared at startup.
	Profiles []core.Capabilities
	// Check validates the capabilities of a stream that has opened.
	Check func([]core.Capabilities) error
}

// Subscription keeps a consumer attached to a stream of the endpoint's current plugin.
type Subscription struct {
	o          SubscriptionOptions
	supervisor *Supervisor

	reopening   atomic.Bool
	fatalErr    error // guarded by the supervisor's lock
	stats       atomic.Pointer[transportpb.SubscriptionStats]
	problem     atomic.Pointer[problem] // the problem that the plugin reports, or nil
	unopened    atomic.Pointer[problem] // why the subscription could not be opened again; otherwise nil
	staleBefore atomic.Uint64           // the value of Counters.Stale when the current generation came up
}

// AddSubscription adds a subscription. The calls must be in the order of the registrations' IDs.
func (s *Supervisor) AddSubscription(o SubscriptionOptions) *Subscription {
	sub := &Subscription{o: o, supervisor: s}
	s.subs = append(s.subs, sub)
	return sub
}

// ReopenFailed reopens the subscriptions that have ended with a transient fault, and gives up on
// those with a permanent one. It also opens those that a restarted plugin could not open. Call it
// whenever a consumer's state may have changed.
func (s *Supervisor) ReopenFailed() {
	for _, sub := range s.subs {
		if sub.unopened.Load() != nil {
			if sub.FatalError() == nil && !sub.reopening.Swap(true) {
				s.o.Host.Goroutines.Go(sub.keepReopening)
			}
			continue
		}
		state := sub.o.Consumer.State()
		if !state.Ended || state.Fault == nil || state.StaysAway || sub.FatalError() != nil || sub.reopening.Swap(true) {
			continue
		}
		if state.Left {
			s.o.Host.Goroutines.Go(sub.keepReopening)
			continue
		}
		if state.Fault.Transient {
			s.o.Log.Warn("subscription failed; reopening it", "subscription", sub.name(),
				"code", fate.LogStream.String(), "error", state.Fault)
			s.o.Host.Goroutines.Go(sub.keepReopening)
			continue
		}
		sub.failPermanently(state.Fault)
		sub.reopening.Store(false)
	}
}

// Stats returns the statistics that the current plugin last reported, or nil.
func (sub *Subscription) Stats() *transportpb.SubscriptionStats { return sub.stats.Load() }

// ReachedEnd reports whether the subscription has ended without an error. Such a
// subscription is not reopened after a plugin restart, because it would read everything
// again.
func (sub *Subscription) ReachedEnd() bool {
	state := sub.o.Consumer.State()
	return state.Ended && state.Fault == nil
}

// Lost reports whether the endpoint is optional, and it or the subscription has failed
// permanently.
func (sub *Subscription) Lost() bool {
	s := sub.supervisor
	return s.o.Restart.Optional && (s.Lost() || sub.FatalError() != nil)
}

// FatalError returns the error that failed the subscription permanently, or nil.
func (sub *Subscription) FatalError() error {
	sub.supervisor.mu.Lock()
	defer sub.supervisor.mu.Unlock()
	return sub.fatalErr
}

func (sub *Subscription) setFatalError(err error) {
	sub.supervisor.mu.Lock()
	defer sub.supervisor.mu.Unlock()
	sub.fatalErr = err
}

func (sub *Subscription) name() string { return sub.o.Registration.GetName() }

// keepReopening tries to reopen the subscription, with backoff, until that succeeds,
// the plugin goes down or the run ends.
func (sub *Subscription) keepReopening() {
	host := &sub.supervisor.o.Host
	defer host.Changed()
	defer sub.reopening.Store(false)
	pause := minReopenDelay
	if f := sub.o.Consumer.State().Fault; f != nil && f.RetryAfter > 0 {
		pause = f.RetryAfter
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for failures := 1; ; failures++ {
		select {
		case <-timer.C:
		case <-host.Lifetime.Done():
			return
		}
		unopened, state := sub.unopened.Load(), sub.o.Consumer.State()
		if host.Stopping() || state.StaysAway || unopened == nil && !state.Ended {
			return // a plugin restart has already reopened the subscription
		}
		err := sub.reopen(host.Lifetime)
		if err == nil {
			return
		}
		var f *core.Fault
		switch {
		case (unopened != nil || state.Left) && mayRecover(err), isPolicyError(err):
			sub.setUnopened(unopened, err)
		case errors.As(err, &f) && !f.Transient:
			sub.failPermanently(err)
			return
		default:
			sub.supervisor.o.Log.Warn("subscription could not be opened", "subscription", sub.name(), "error", err)
		}
		timer.Reset(backoff.Delay(pause, maxReopenDelay, failures))
	}
}

// reopen opens a new stream on the live generation. It does nothing if the plugin is down,
// because the next one opens all subscriptions.
func (sub *Subscription) reopen(ctx context.Context) error {
	s := sub.supervisor
	g := s.Current()
	if g == nil {
		return nil
	}
	at, err := sub.open(ctx, g)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.live == g {
		sub.attach(at)
	} else {
		at.Cancel()
	}
	return nil
}
