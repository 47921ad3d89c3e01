// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host/internal/endpoint"
	"github.com/longshore-go/longshore/host/internal/engine"
	"github.com/longshore-go/longshore/host/internal/stall"
)

// watchStalls samples the waiting work until shutdown begins.
func (r *run) watchStalls() {
	ticker := time.NewTicker(stall.Interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-r.lifetime.Done():
			return
		}
		if r.stopping() {
			return
		}
		waits := r.durable.Sample()
		for _, a := range r.endpoints {
			waits = append(waits, a.sample()...)
		}
		r.stalls.Update(waits)
	}
}

// sample returns the waiting work of the endpoint and its subscriptions.
func (a *attachedEndpoint) sample() (waits []stall.Wait) {
	st := a.supervisor.Status()
	for _, s := range a.subs {
		waits = append(waits, s.sample(st.State == endpoint.Up)...)
	}
	if st.State != endpoint.Up {
		return append(waits, a.sampleOutage(&st)...)
	}
	if w, ok := a.run.durable.SampleOutbox(a.config.name); ok {
		waits = append(waits, w)
	}
	return waits
}

// sampleOutage returns a wait if any work needs an endpoint that is not up. A subscription always
// does, because its backlog is then unknown.
func (a *attachedEndpoint) sampleOutage(st *endpoint.Status) []stall.Wait {
	counts := a.window.Counts()
	needed := counts.Missing > 0 || a.run.durable.Outbox(a.config.name) > 0
	moved := counts.Confirmed // a broker that blocks publishers may still deliver
	for _, s := range a.subs {
		needed = needed || s.wantsMessages()
		moved += s.consumer.Delivered()
	}
	if !needed {
		return nil
	}
	reason := fmt.Sprintf("endpoint %s is %s", a.config.name, st.State)
	if st.Reason != "" {
		reason += ": " + st.Reason
	}
	return []stall.Wait{{Place: stall.Place{Endpoint: a.config.name}, Check: "outage", Progress: moved, For: stall.Broker, Reason: reason}}
}

// sample returns the subscription's waiting work. up is the state of its endpoint.
func (s *servedSubscription) sample(up bool) (waits []stall.Wait) {
	a, state := s.endpoint, s.consumer.State()
	_, problem := s.problem(&state)
	if up && problem != "" && s.wantsMessages() {
		waits = append(waits, stall.Wait{
			Place: stall.Place{Endpoint: a.config.name, Subscription: s.config.name}, Check: "outage",
			Progress: s.consumer.Delivered(), For: stall.Broker,
			Reason: fmt.Sprintf("subscription %s on %s is %s: %s", s.config.name, a.config.name, SubscriptionDown, problem),
		})
	}
	return append(waits, s.consumer.Sample(engine.Surroundings{
		Reachable: up && problem == "", Alone: a.run.durable.Alone(a.config.To(s.config.name)), Stats: s.stream.Stats(),
	})...)
}

// wantsMessages reports whether the subscription is neither paused nor at its end.
func (s *servedSubscription) wantsMessages() bool {
	state := s.consumer.State()
	return !state.Withheld() && (!state.Ended || state.Fault != nil)
}

// problem returns why the subscription cannot read even if its endpoint is up, or "".
func (s *servedSubscription) problem(consumer *engine.State) (since time.Time, reason string) {
	reported, reportedSince := s.stream.Problem()
	switch lost := s.stream.FatalError(); {
	case consumer.Ended && consumer.Fault == nil:
		return time.Time{}, ""
	case lost != nil:
		return consumer.Since, lost.Error()
	case consumer.Ended:
		return consumer.Since, consumer.Fault.Error()
	case reported != "":
		return reportedSince, reported
	case !consumer.Attached:
		return consumer.Since, "its stream has ended"
	default:
		return time.Time{}, ""
	}
}
