// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/internal/process"
)

// Health returns a snapshot of the status of the host, its endpoints and its
// subscriptions. It may be called at any time from any goroutine and does not
// contact the plugins.
func (h *Host) Health() Health {
	h.mustExist("Health")
	h.mu.Lock()
	now := Health{State: h.state, Since: h.since, Reason: h.reason, Endpoints: []EndpointHealth{}}
	r, ran := h.builtRun, h.runCalled
	h.mu.Unlock()
	switch {
	case r != nil:
		now.Ready = now.State == StateServing && r.ready()
		stored := r.durable.Status()
		now.addStored(&stored)
		now.Waiting += r.retryingInPlace()
		if now.State == StateServing {
			now.Reason = r.retryProblem(stored.Err)
		}
		for _, a := range r.endpoints {
			now.Endpoints = append(now.Endpoints, a.health(now))
		}
		now.addDeadLetters(stored.DeadLetters)
	case ran: // registration is over, so h.endpoints is safe to read
		for _, e := range h.endpoints {
			now.Endpoints = append(now.Endpoints, e.unopenedHealth(now))
		}
	}
	return now
}

// retryingInPlace counts the local retries that wait in memory.
func (r *run) retryingInPlace() (n int) {
	for _, s := range r.subs {
		n += s.consumer.Retrying()
	}
	return n
}

// retryProblem returns why retries cannot be scheduled, or "".
func (r *run) retryProblem(journalErr error) string {
	if journalErr != nil {
		return truncateText("journal failed: " + journalErr.Error())
	}
	waiting := r.durable.Copies()
	for _, s := range r.subs {
		if waiting.Full(waiting.Sender(s.endpoint.config.name, s.config.name)) {
			return fmt.Sprintf("subscription %s: %v", s.config.name, copies.ErrFull)
		}
		if reason := s.stallReason(s.consumer.Waiting()); reason != "" {
			return fmt.Sprintf("subscription %s: %s", s.config.name, reason)
		}
	}
	return ""
}

// stallReason returns why waiting retries keep new messages from arriving, or "".
func (s *servedSubscription) stallReason(waiting dispatch.Waiting) string {
	switch {
	case waiting.Full:
		return dispatch.WindowFull
	case s.consumer.DelaysFull():
		return stream.DelaysFull
	default:
		return ""
	}
}

// setState sets the host's state. A nil cause keeps the previous reason.
func (h *Host) setState(s State, cause error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.state != s {
		h.state, h.since = s, time.Now()
	}
	if s == StateStopping {
		h.shutdownAt = h.since
	}
	if cause != nil {
		h.reason, h.cause = cause.Error(), cause
	}
	h.changed.notify()
}

func (h *Host) shutdownTime() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.shutdownAt
}

// setBuiltRun makes r visible to Health. Its consumers and outboxes must exist.
func (h *Host) setBuiltRun(r *run) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.builtRun = r
}

func (e *Endpoint) unopenedHealth(now Health) EndpointHealth {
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

type endpointStatus struct {
	state        EndpointState
	since        time.Time
	downSince    time.Time // when the endpoint went down; valid while it is not up
	reason       string
	generation   uint64             // the last generation that was up
	starts       uint64             // attempts to start the plugin
	last         process.Generation // the last plugin started, kept for its stderr
	earlierPanic string             // the first line of an earlier plugin process's panic
	losses       pluginLosses
}

// lastPanic returns the first line of the latest panic since the endpoint was up, or "".
func (st *endpointStatus) lastPanic() string {
	if st.last != nil && st.state != EndpointUp {
		// Stderr puts a panic before all other lines.
		if lines := st.last.Stderr(); len(lines) > 0 && (strings.HasPrefix(lines[0], "panic: ") || strings.HasPrefix(lines[0], "fatal error: ")) {
			return truncateText(lines[0])
		}
	}
	return st.earlierPanic
}

// set changes the state. cause explains why the endpoint is not up.
func (st *endpointStatus) set(s EndpointState, cause string) {
	if st.state != s {
		now := time.Now()
		if st.state == EndpointUp {
			st.downSince = now
		}
		st.state, st.since = s, now
	}
	st.reason = truncateText(cause)
}

// setState sets the endpoint's state. EndpointLost is final.
func (a *attachedEndpoint) setState(s EndpointState, cause error) {
	text := ""
	if cause != nil {
		text = cause.Error()
	}
	a.updateStatus(func() {
		if a.status.state != EndpointLost {
			a.status.set(s, text)
		}
	})
}

func (a *attachedEndpoint) markUp(g process.Generation) {
	a.updateStatus(func() {
		a.status.generation, a.status.earlierPanic = g.Generation(), ""
		a.status.set(EndpointUp, "")
	})
}

// setDownReason records why the endpoint is not up, without changing its state.
func (a *attachedEndpoint) setDownReason(cause error) {
	a.updateStatus(func() { a.status.set(a.status.state, cause.Error()) })
}

// updateStatus calls f with a.mu held, and reports any state change to the meter.
func (a *attachedEndpoint) updateStatus(f func()) {
	a.mu.Lock()
	was := a.status.state
	f()
	st := a.status
	a.mu.Unlock()
	if m := a.run.opts.meter; m != nil && st.state != was {
		m.EndpointChanged(EndpointEvent{
			Endpoint: a.config.name, State: st.state, Since: st.since, Reason: st.reason, Generation: st.generation,
		})
	}
}

// recordStart counts an attempt to start the plugin. g is nil if it failed.
func (a *attachedEndpoint) recordStart(number uint64, g process.Generation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.status.starts = max(a.status.starts, number)
	if g != nil {
		a.status.earlierPanic = a.status.lastPanic()
		a.status.last = g
	}
}

// health returns the endpoint's health, given the host's.
func (a *attachedEndpoint) health(host Health) EndpointHealth {
	a.mu.Lock()
	st := a.status
	a.mu.Unlock()
	p := a.window.Counts()
	out := EndpointHealth{
		Name: a.config.name, Transport: a.plugin(), Optional: a.config.plugin.Optional,
		State: st.state, Since: st.since, Reason: st.reason, Panic: st.lastPanic(),
		Generation: st.generation, Restarts: max(st.starts, 1) - 1, Lost: st.losses.total(),
		Published:     Published{Confirmed: p.Confirmed, Refused: p.Refused, Unknown: p.Unknown, Missing: p.Missing},
		Subscriptions: []SubscriptionHealth{},
	}
	if st.last != nil {
		out.Stderr = st.last.Stderr()
	}
	for _, s := range a.subs {
		out.Subscriptions = append(out.Subscriptions, s.health(&out, &st, host))
	}
	return out
}

// health returns the subscription's health, given the endpoint's and the host's.
func (s *servedSubscription) health(endpoint *EndpointHealth, st *endpointStatus, host Health) SubscriptionHealth {
	consumer, waiting, lost := s.consumer.State(), s.consumer.Waiting(), s.fatalError()
	out := SubscriptionHealth{
		Name: s.config.name, State: SubscriptionOpen, Counters: countersOf(s.consumer.Counters()),
		Since: latest(consumer.Since, endpoint.Since, host.Since), Paused: consumer.Paused,
		LocalRetries: waiting.Retries, HeldKeys: waiting.BlockedKeys, Held: waiting.Blocked,
	}
	if stats := s.stats.Load(); stats != nil {
		out.Uncommitted = int(min(stats.GetUncommitted(), math.MaxInt))
		if stats.Backlog != nil {
			out.Backlog = new(int(min(stats.GetBacklog(), math.MaxInt)))
		}
	}
	if s.hooks != nil {
		if s.consumer.State().Reporting { // read this after the counters, or a hook call that is about to be queued could be missed
			out.Hooks = 1
		}
		out.Hooks = max(out.Hooks, int(s.hooks.pending())) //nolint:gosec // the length of an in-memory queue fits in an int
	}
	down := func(since time.Time, reason string) {
		out.State, out.Since, out.Reason = SubscriptionDown, since, truncateText(reason)
	}
	stopping := host.State == StateStopping || host.State == StateStopped
	switch {
	case consumer.Ended && consumer.Fault == nil && (!stopping || s.endedBeforeShutdown.Load()):
		out.State, out.Since = SubscriptionEnded, consumer.Since
	case lost != nil:
		down(consumer.Since, lost.Error())
	case stopping:
		out.State, out.Since = SubscriptionStopped, s.endpoint.run.host.shutdownTime()
	case st.generation == 0:
		out.State, out.Since, out.Reason = SubscriptionWaiting, consumer.Since, endpoint.Reason
	case host.State == StateStarting:
		out.State, out.Since = SubscriptionWaiting, host.Since
	case consumer.Ended:
		down(consumer.Since, consumer.Fault.Error())
	case st.state != EndpointUp:
		down(st.downSince, endpoint.Reason)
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

func latest(ts ...time.Time) time.Time {
	var last time.Time
	for _, t := range ts {
		if t.After(last) {
			last = t
		}
	}
	return last
}
