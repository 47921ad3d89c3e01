// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
)

// These constants set how long a destination counts as blocking work after its last refused publish.
const (
	// stillTried is longer than the interval between the tries of a snoozed handler. It is short enough
	// that a single refusal is not reported as a stall.
	stillTried = 45 * time.Second
	// copyStillTried applies to a refused retry copy or dead letter. It is longer than the one-minute
	// delay with which the original is then requeued.
	copyStillTried = 75 * time.Second
)

// endpointSampler finds the waiting work of an endpoint and its subscriptions.
type endpointSampler struct {
	*attachedEndpoint
	failures uint64 // the number of refused or unknown publishes at the last sample
	failedAt time.Time
}

// watchStalls samples the waiting work and the problems until shutdown begins.
func (r *run) watchStalls() {
	samplers := make([]endpointSampler, len(r.endpoints))
	for i, a := range r.endpoints {
		samplers[i].attachedEndpoint = a
	}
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
		parked := r.durable.Copies().Status().Parked > 0
		for i := range samplers {
			waits = append(waits, samplers[i].sample(parked)...)
		}
		r.sampleProblems(waits)
	}
}

// sample returns the endpoint's waiting work. The argument reports whether the journal has parked
// messages, which are retried only every few minutes.
func (a *endpointSampler) sample(parked bool) (waits []stall.Wait) {
	st, counts := a.supervisor.Status(), a.window.Counts()
	if n := counts.Refused + counts.Unknown; n != a.failures {
		a.failures, a.failedAt = n, time.Now()
	}
	up := st.State == endpoint.Up
	for _, s := range a.subs {
		waits = append(waits, s.sample(up)...)
	}
	// A lost connection returns the waiting messages to the broker, so nothing tries their destination.
	// It must still count as stalled.
	failing := a.sampleDestinations(parked || !up)
	waits = append(waits, failing...)
	if !up {
		return append(waits, a.sampleOutage(&st, counts, parked)...)
	}
	if w, ok := a.run.durable.SampleOutbox(a.config.name); ok {
		if len(failing) > 0 {
			w.For = stall.Destination
		}
		waits = append(waits, w)
	}
	return waits
}

// sampleDestinations returns a stall.Wait for each failing destination that holds up work. Pass true if
// work may be waiting without any publish attempts. Destinations with no recent failure then count too.
func (a *endpointSampler) sampleDestinations(untried bool) (waits []stall.Wait) {
	for _, f := range a.window.Failing() {
		reason, tried := "publishes keep failing", stillTried
		if f.Copy {
			reason, tried = "a dead letter or retry copy cannot be published", copyStillTried
		}
		switch {
		case f.OutboxID != "":
			reason = "messages wait in the outbox"
		case f.Waiting > 0:
			reason = stall.Messages(f.Waiting) + " to be published"
		case !f.Awaited && !untried && time.Since(f.Latest) >= tried:
			continue
		}
		if f.Unlisted > 0 {
			reason += fmt.Sprintf(" (%d more failing destinations are not listed)", f.Unlisted)
		}
		waits = append(waits, stall.Wait{
			Place: stall.Place{Endpoint: a.config.name, Destination: f.Name}, Check: "failing",
			Progress: f.Since, For: stall.Destination, Reason: reason, Err: f.Err,
		})
	}
	return waits
}

// sampleOutage returns a stall.Wait if any work needs this endpoint, which is down. An active
// subscription always counts as work, because its backlog is unknown during an outage.
func (a *endpointSampler) sampleOutage(st *endpoint.Status, counts publish.Counts, parked bool) []stall.Wait {
	stored := parked || a.run.durable.HasDue(a.config.name) || a.run.durable.Outbox(a.config.name) > 0
	needed := stored || counts.Missing > 0 || time.Since(a.failedAt) < stillTried
	moved := counts.Confirmed // deliveries count as progress too, because a broker that blocks publishers may still deliver
	for _, s := range a.subs {
		needed = needed || s.wantsMessages()
		moved += s.consumer.Delivered()
	}
	if !needed {
		return nil
	}
	return []stall.Wait{{
		Place: stall.Place{Endpoint: a.config.name}, Check: "outage", Progress: moved, For: stall.Broker,
		Reason: fmt.Sprintf("endpoint %s is %s", a.config.name, st.State), Err: stall.Reported(st.Reason),
	}}
}

// sample returns the subscription's waiting work. The argument reports whether its endpoint is up.
func (s *servedSubscription) sample(up bool) (waits []stall.Wait) {
	a, state := s.endpoint, s.consumer.State()
	place := stall.Place{Endpoint: a.config.name, Subscription: s.config.name}
	waits = s.registry.sample(place)
	_, problem := s.problem(&state)
	if up && problem != "" && s.wantsMessages() {
		awaited := stall.Broker
		if state.StaysAway {
			awaited = stall.Journal
		}
		waits = append(waits, stall.Wait{
			Place: place, Check: "outage",
			Progress: s.consumer.Delivered(), For: awaited,
			Reason: fmt.Sprintf("subscription %s on %s is %s", s.config.name, a.config.name, SubscriptionDown), Err: stall.Reported(problem),
		})
	}
	return append(waits, s.consumer.Sample(engine.Surroundings{
		Reachable: up && problem == "", Alone: a.run.durable.Alone(a.config.To(s.config.name)), Stats: s.stream.Stats(),
	})...)
}

// wantsMessages reports whether the subscription is neither paused nor at its end.
func (s *servedSubscription) wantsMessages() bool {
	state := s.consumer.State()
	return !state.Withheld && (!state.Ended || state.Fault != nil)
}

// problem returns why the subscription cannot read even if its endpoint is up, or "".
func (s *servedSubscription) problem(consumer *engine.State) (since time.Time, reason string) {
	reported, reportedSince := s.stream.Problem()
	switch lost := s.stream.FatalError(); {
	case consumer.Ended && consumer.Fault == nil:
		return time.Time{}, ""
	case lost != nil:
		return consumer.Since, lost.Error()
	case reported != "":
		return reportedSince, reported
	case consumer.Ended:
		return consumer.Since, consumer.Fault.Error()
	case !consumer.Attached:
		return consumer.Since, "its stream has ended"
	default:
		return time.Time{}, ""
	}
}
