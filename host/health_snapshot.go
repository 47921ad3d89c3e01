// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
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
		stored := r.durable.Status()
		now.addStored(&stored)
		now.Waiting += r.retryingInPlace()
		for _, a := range r.endpoints {
			now.Endpoints = append(now.Endpoints, a.health(now))
		}
		now.addDeadLetters(stored.DeadLetters)
		if now.State == StateServing {
			now.Reason = r.retryProblem(stored.Err)
			r.diagnose(&now, &stored)
		}
	case ran: // registration is over, so h.endpoints is safe to read
		for _, e := range h.endpoints {
			now.Endpoints = append(now.Endpoints, e.unopenedHealth(now))
		}
	}
	if now.State != StateNew && now.State != StateServing {
		now.addLifecycleProblem()
	}
	return now
}

// retryingInPlace counts the local retries that wait in memory.
func (top *topology) retryingInPlace() (n int) {
	for _, s := range top.subs {
		n += s.consumer.Retrying()
	}
	return n
}

// retryProblem returns why retries cannot be scheduled, or "".
func (r *run) retryProblem(journalErr error) string {
	if journalErr != nil {
		return errtext.Screenful("journal failed: " + journalErr.Error())
	}
	for _, s := range r.subs {
		if blockage := s.retryBlockage(); blockage.Reason != "" {
			return fmt.Sprintf("subscription %s: %s", s.config.name, blockage)
		}
	}
	return ""
}

// retryBlockage returns why the subscription has no room for more retries, or zero if it has room.
func (s *servedSubscription) retryBlockage() stall.Blockage {
	if waiting := s.endpoint.run.durable.Copies(); waiting.Full(waiting.Sender(s.endpoint.config.name, s.config.name)) {
		return copies.Full
	}
	return s.fullReason(s.consumer.Waiting())
}

// fullReason returns why waiting messages block new deliveries, or zero if they do not.
func (s *servedSubscription) fullReason(waiting dispatch.Waiting) stall.Blockage {
	switch {
	case waiting.Full.Reason != "":
		return waiting.Full
	case s.consumer.DelaysFull():
		return stream.DelaysFull
	default:
		return stall.Blockage{}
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

// setBuiltRun makes r visible to Health. Its consumers and supervisors must exist.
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

func (a *attachedEndpoint) health(host Health) EndpointHealth {
	st, p := a.supervisor.Status(), a.window.Counts()
	out := EndpointHealth{
		Name: a.config.name, Transport: a.plugin(), Optional: a.config.plugin.Optional,
		State: EndpointState(st.State), Since: st.Since, Reason: st.Reason, Panic: st.Panic, Stderr: st.Stderr,
		Generation: st.Generation, Restarts: st.Restarts, Lost: st.Discarded,
		Published:     Published{Confirmed: p.Confirmed, Refused: p.Refused, Unknown: p.Unknown, Missing: p.Missing},
		Subscriptions: []SubscriptionHealth{},
	}
	for _, f := range a.window.Failing() {
		out.Failing = append(out.Failing, FailingDestination{
			Name: stall.Name(f.Name), Reason: errtext.OneLine(f.Err.Error(), errtext.Long), Since: f.Since, Waiting: f.Waiting,
			OutboxID: f.OutboxID,
		})
	}
	for _, s := range a.subs {
		out.Subscriptions = append(out.Subscriptions, s.health(&st, host))
	}
	return out
}

func (s *servedSubscription) health(st *endpoint.Status, host Health) SubscriptionHealth {
	consumer, waiting, lost := s.consumer.State(), s.consumer.Waiting(), s.stream.FatalError()
	delays := s.consumer.Delays()
	problemSince, problem := s.problem(&consumer)
	out := SubscriptionHealth{
		Name: s.config.name, State: SubscriptionOpen, Counters: Counters(s.consumer.Counters()),
		Since: latest(consumer.Since, st.Since, host.Since), Paused: consumer.Paused, OldestHandler: delays.OldestHandler,
		LocalRetries: waiting.Retries, Snoozed: waiting.Snoozed, HeldKeys: waiting.BlockedKeys, Held: waiting.Blocked, Duplicates: s.inbox.duplicates.Load(),
		RateLimited: consumer.Throttled, Moving: consumer.Moving, DropsOverflow: s.declared.DropsOverflow,
		Spools: consumer.Spools, Spooled: s.consumer.Spooled(),
	}
	out.RateLimit, out.SharedRateLimit = s.rules().rates()
	if stats := s.stream.Stats(); stats != nil {
		out.Uncommitted = clampInt(stats.GetUncommitted())
		if stats.Backlog != nil && st.State == endpoint.Up && problem == "" { // the backlog is out of date while the subscription cannot read
			out.Backlog = new(clampInt(stats.GetBacklog()))
			out.BacklogUnacked = clampInt(min(stats.GetBacklogUnacked(), stats.GetBacklog()))
			out.QueuedRetries = min(clampInt(stats.GetBacklogRetries()), out.BacklogUnacked)
			out.QueuedDelayed = clampInt(stats.GetDelayed())
		}
	}
	if s.hooks != nil {
		if s.consumer.State().Reporting { // read this after the counters, or a hook call that is about to be queued could be missed
			out.Hooks = 1
		}
		out.Hooks = max(out.Hooks, int(s.hooks.pending())) //nolint:gosec // the length of an in-memory queue fits in an int
	}
	down := func(since time.Time, reason string) {
		out.State, out.Since, out.Reason = SubscriptionDown, since, errtext.Screenful(reason)
	}
	stopping := host.State == StateStopping || host.State == StateStopped
	switch {
	case consumer.Ended && consumer.Fault == nil && (!stopping || s.endedBeforeShutdown.Load()):
		out.State, out.Since = SubscriptionEnded, consumer.Since
	case lost != nil:
		down(consumer.Since, lost.Error())
	case stopping:
		out.State, out.Since = SubscriptionStopped, s.endpoint.run.host.shutdownTime()
	case st.Generation == 0:
		out.State, out.Since, out.Reason = SubscriptionWaiting, consumer.Since, st.Reason
	case host.State == StateStarting:
		out.State, out.Since = SubscriptionWaiting, host.Since
	case consumer.Ended:
		down(consumer.Since, problem)
	case st.State != endpoint.Up:
		down(st.DownSince, st.Reason)
	case problem != "":
		down(problemSince, problem)
	case consumer.Paused:
		out.State = SubscriptionPaused
	case consumer.Circuit != dispatch.CircuitClosed:
		out.State, out.Reason = SubscriptionTripped, "its circuit breaker is "+consumer.Circuit.String()
	case consumer.CaughtUp:
		out.State = SubscriptionCaughtUp
	}
	if out.State == SubscriptionOpen {
		out.Reason = cmp.Or(s.fullReason(waiting), delays.Blocked).String()
	}
	if out.State == SubscriptionOpen && consumer.Unacked > 0 {
		out.Reason = fmt.Sprintf("messages left unacked since the subscription opened: %d; the broker may stop delivering; "+
			"set MaxAttempts (max_attempts) to retry failed messages", consumer.Unacked)
	}
	return out
}

func clampInt(n uint64) int { return int(min(n, math.MaxInt)) }

func latest(ts ...time.Time) time.Time {
	var last time.Time
	for _, t := range ts {
		if t.After(last) {
			last = t
		}
	}
	return last
}
