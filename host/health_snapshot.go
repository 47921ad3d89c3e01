// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/retry"
	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/internal/process"
)

// Health returns a snapshot of the status of the host, its endpoints and its
// subscriptions. It may be called at any time from any goroutine and does not
// contact the plugins.
func (h *Host) Health() Health {
	h.made("Health")
	h.mu.Lock()
	now := Health{State: h.state, Since: h.since, Reason: h.reason, Endpoints: []EndpointHealth{}}
	r, ran := h.shown, h.ran
	h.mu.Unlock()
	switch {
	case r != nil:
		now.Ready = now.State == StateServing && r.ready()
		retries := r.retryStatus()
		now.Waiting, now.Parked, now.Orphaned = retries.Waiting, retries.Parked, retries.Orphaned
		r.addReplicas(&now)
		if now.State == StateServing {
			now.Reason = r.retryProblem(retries)
		}
		for _, a := range r.endpoints {
			now.Endpoints = append(now.Endpoints, a.health(now))
		}
	case ran: // nothing is registered any more
		for _, e := range h.endpoints {
			now.Endpoints = append(now.Endpoints, e.unbuilt(now))
		}
	}
	return now
}

// retryProblem returns why retries cannot be scheduled, or "".
func (r *run) retryProblem(status retry.Status) string {
	if status.Err != nil {
		return shorten("journal failed: " + status.Err.Error())
	}
	for _, s := range r.subs {
		if r.retries.Full(r.retries.Origin(s.on.endpoint.name, s.sub.name)) {
			return fmt.Sprintf("subscription %s: %v", s.sub.name, retry.ErrFull)
		}
		if reason := s.stallReason(s.consumer.Waiting()); reason != "" {
			return fmt.Sprintf("subscription %s: %s", s.sub.name, reason)
		}
	}
	return ""
}

// stallReason returns why waiting retries keep new messages from arriving, or "".
func (s *subscribed) stallReason(waiting dispatch.Waiting) string {
	switch {
	case waiting.Full:
		return dispatch.WindowFull
	case s.consumer.DelaysFull():
		return stream.DelaysFull
	default:
		return ""
	}
}

// enter sets the host's state. A nil cause keeps the previous reason.
func (h *Host) enter(s State, cause error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.state != s {
		h.state, h.since = s, time.Now()
	}
	if s == StateStopping {
		h.stop = h.since
	}
	if cause != nil {
		h.reason, h.cause = cause.Error(), cause
	}
	h.changed.notify()
}

// stopped returns when shutdown began.
func (h *Host) stopped() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.stop
}

// show lets Health read a run, whose consumers and outboxes are there.
func (h *Host) show(r *run) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shown = r
}

// unbuilt returns the health of an endpoint that has not been opened.
func (e *Endpoint) unbuilt(now Health) EndpointHealth {
	out := EndpointHealth{
		Name: e.name, Transport: e.plugin.Name, Optional: e.plugin.Optional, State: EndpointStarting, Since: now.Since,
		Subscriptions: []SubscriptionHealth{},
	}
	state := SubscriptionWaiting
	if now.State == StateStopped {
		out.State, state = EndpointStopped, SubscriptionStopped
	}
	for _, s := range e.subs {
		out.Subscriptions = append(out.Subscriptions, SubscriptionHealth{Name: s.name, State: state, Since: now.Since})
	}
	return out
}

// endpointStatus is the endpoint status that Health reports.
type endpointStatus struct {
	state      EndpointState
	since      time.Time
	fell       time.Time // when it ceased to be up; valid while it is not
	reason     string
	generation uint64             // that is up, or was last
	tries      uint64             // starts so far
	last       process.Generation // the one that was started last, for what it printed
	panicked   string             // the panic of a process before last
	losses     pluginLosses
}

// lastPanic returns the first line of the latest panic since the endpoint was up, or "".
func (c *endpointStatus) lastPanic() string {
	if c.last != nil && c.state != EndpointUp {
		// Stderr puts a panic before all other lines.
		if lines := c.last.Stderr(); len(lines) > 0 && (strings.HasPrefix(lines[0], "panic: ") || strings.HasPrefix(lines[0], "fatal error: ")) {
			return shorten(lines[0])
		}
	}
	return c.panicked
}

// set changes the condition; cause is why it is not up.
func (c *endpointStatus) set(s EndpointState, cause string) {
	if c.state != s {
		now := time.Now()
		if c.state == EndpointUp {
			c.fell = now
		}
		c.state, c.since = s, now
	}
	c.reason = shorten(cause)
}

// setState sets the endpoint's state. EndpointLost is final.
func (a *attached) setState(s EndpointState, cause error) {
	text := ""
	if cause != nil {
		text = cause.Error()
	}
	a.change(func() {
		if a.status.state != EndpointLost {
			a.status.set(s, text)
		}
	})
}

// isUp notes that a generation is up.
func (a *attached) isUp(g process.Generation) {
	a.change(func() {
		a.status.generation, a.status.panicked = g.Generation(), ""
		a.status.set(EndpointUp, "")
	})
}

// stillDown notes why the endpoint is not up yet.
func (a *attached) stillDown(cause error) {
	a.change(func() { a.status.set(a.status.state, cause.Error()) })
}

// change calls f with a.mu held, and tells the meter where that has changed the
// endpoint's state.
func (a *attached) change(f func()) {
	a.mu.Lock()
	was := a.status.state
	f()
	c := a.status
	a.mu.Unlock()
	if m := a.run.opts.meter; m != nil && c.state != was {
		m.EndpointChanged(EndpointEvent{
			Endpoint: a.endpoint.name, State: c.state, Since: c.since, Reason: c.reason, Generation: c.generation,
		})
	}
}

// started notes a start of its plugin; g is nil if it failed.
func (a *attached) started(number uint64, g process.Generation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.status.tries = max(a.status.tries, number)
	if g != nil {
		a.status.panicked = a.status.lastPanic()
		a.status.last = g
	}
}

// health returns the endpoint's health, given the host's.
func (a *attached) health(host Health) EndpointHealth {
	a.mu.Lock()
	c := a.status
	a.mu.Unlock()
	p := a.outbox.Counts()
	out := EndpointHealth{
		Name: a.endpoint.name, Transport: a.plugin(), Optional: a.endpoint.plugin.Optional,
		State: c.state, Since: c.since, Reason: c.reason, Panic: c.lastPanic(),
		Generation: c.generation, Restarts: max(c.tries, 1) - 1, Lost: c.losses.total(),
		Published:     Published{Confirmed: p.Confirmed, Refused: p.Refused, Unknown: p.Unknown, Missing: p.Missing},
		Subscriptions: []SubscriptionHealth{},
	}
	if c.last != nil {
		out.Stderr = c.last.Stderr()
	}
	for _, s := range a.subs {
		out.Subscriptions = append(out.Subscriptions, s.health(&out, &c, host))
	}
	return out
}

// health returns the subscription's health, given the endpoint's and the host's.
func (s *subscribed) health(on *EndpointHealth, c *endpointStatus, host Health) SubscriptionHealth {
	consumer, waiting, lost := s.consumer.State(), s.consumer.Waiting(), s.lostFor()
	out := SubscriptionHealth{
		Name: s.sub.name, State: SubscriptionOpen, Counters: countersOf(s.consumer.Counters()),
		Since: latest(consumer.Since, on.Since, host.Since), Paused: consumer.Paused,
		LocalRetries: waiting.Retries, HeldKeys: waiting.HeldKeys, Held: waiting.Held,
	}
	if s.hooks != nil {
		if s.consumer.State().Reporting { // read after the counters, so that no call goes unseen
			out.Hooks = 1
		}
		out.Hooks = max(out.Hooks, int(s.hooks.waiting())) //nolint:gosec // of what is in memory
	}
	down := func(since time.Time, reason string) {
		out.State, out.Since, out.Reason = SubscriptionDown, since, shorten(reason)
	}
	stops := host.State == StateStopping || host.State == StateStopped
	switch {
	case consumer.Ended && consumer.Fault == nil && (!stops || s.ended.Load()):
		out.State, out.Since = SubscriptionEnded, consumer.Since
	case lost != nil:
		down(consumer.Since, lost.Error())
	case stops:
		out.State, out.Since = SubscriptionStopped, s.on.run.host.stopped()
	case c.generation == 0:
		out.State, out.Since, out.Reason = SubscriptionWaiting, consumer.Since, on.Reason
	case host.State == StateStarting:
		out.State, out.Since = SubscriptionWaiting, host.Since
	case consumer.Ended:
		down(consumer.Since, consumer.Fault.Error())
	case c.state != EndpointUp:
		down(c.fell, on.Reason)
	case !consumer.Attached:
		down(consumer.Since, "its stream has ended")
	case consumer.Paused:
		out.State = SubscriptionPaused
	case consumer.Circuit != dispatch.CircuitClosed:
		out.State, out.Reason = SubscriptionTripped, "its circuit breaker is "+consumer.Circuit.String()
	case consumer.CaughtUp:
		out.State = SubscriptionCaughtUp
	}
	if out.State == SubscriptionOpen {
		out.Reason = s.stallReason(waiting)
	}
	if out.State == SubscriptionOpen && consumer.Unacked > 0 {
		out.Reason = fmt.Sprintf("messages left unacked since the subscription opened: %d; the broker may stop delivering; "+
			"set MaxAttempts (max_attempts) to retry failed messages", consumer.Unacked)
	}
	return out
}

// latest returns the latest of times.
func latest(ts ...time.Time) time.Time {
	var last time.Time
	for _, t := range ts {
		if t.After(last) {
			last = t
		}
	}
	return last
}
