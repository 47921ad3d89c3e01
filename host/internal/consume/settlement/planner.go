// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/fate"
)

// planner turns a run's result and the message's fate into a plan. It also builds what the plan
// stores or publishes.
type planner struct {
	*attempt
	decision *decision
	run      *run
}

// LocalRoute returns the route of local retries, which wait in the journal if stored is true, or else in memory.
func LocalRoute(stored bool) core.Route {
	return core.Route{
		To: core.Destination{Endpoint: "journal", Name: "local-retries"}, State: core.RouteOpen, Local: true, Store: stored,
		Caps: core.Publishing{Headers: core.HeadersNativeBytes},
	}
}

// plan makes the plan for the handler's result, and the copy if the plan has one.
func (p planner) plan() {
	e, d, r := p.e, p.decision, p.run
	p.describeCase()
	firstFailure := e.history.noteOutcome(&p.Delivery, &d.Case, p.item.Past)
	p.chooseSteps()
	e.history.countReturn(&p.Delivery, d)
	p.noteCall()
	var history []dlq.Attempt
	if p.retriesLocally() {
		p.notePast(firstFailure, p.noteFailure())
	} else if d.Dead.Store || d.copyStep() != nil && e.o.Copies.Offloads() {
		history = p.noteFailure()
	}
	if step := d.copyStep(); step != nil && !d.route().Store {
		r.copy = p.newCopy(step, firstFailure)
		r.copy.History = history
	}
	if d.Outcome.Kind != core.OutcomeAck {
		p.passSpan()
		e.log.identify(&p.Delivery)
	}
	if e.o.Keep != nil && e.o.Keep(&r.result, &d.plan) {
		p.Delivery.cloneData()
		r.cloned = true
	}
	r.start(&d.plan)
}

// describeCase fills in the input of core.Decide.
func (p planner) describeCase() {
	d, result := p.decision, &p.run.result
	if d.fate.Reason == fate.NeverRetried && result.asksForRetry() {
		result.Spent = true
	}
	// core.Decide knows the attempt number, but not the elapsed time or the origin, so adjust the case for those.
	d.Outcome, d.Void, d.Spent = result.Outcome, p.item.Void(), result.Spent || d.fate.Reason == fate.TimeLimit
	d.Held, d.Floor, d.Full = 0, 0, false
	if !p.fromPlugin() {
		d.Retry = core.Route{} // the message came from the journal, so a retry is a requeue there
	}
	if p.replayed() {
		d.Dead = StoreRoute() // a replayed letter is already in the store
	}
	if d.Outcome.Kind != core.OutcomeAck {
		d.Held = time.Since(p.item.Received)
	}
	if d.fate.Action == fate.Retry {
		d.Floor = p.e.history.minDelay(&p.Delivery, &d.Case)
	}
}

// chooseSteps calls core.Decide. It calls it again after computing a copy's destination, or if there is no
// memory for a delayed copy.
func (p planner) chooseSteps() {
	e, d, r := p.e, p.decision, p.run
	policy := &e.o.Policy
	if p.admission == crashing && d.fate.Action == fate.GiveUp {
		policy = p.crashPolicy()
	}
	core.Decide(policy, &d.Case, &d.plan)
	if step := d.copyStep(); step != nil && step.To == core.TargetRetry && e.o.RetryFunc != nil {
		if d.Retry, r.routeErr = e.o.RetryFunc(&p.Delivery); r.routeErr != nil {
			d.Retry.State = core.RouteRefused
		}
		d.profile = nil
		core.Decide(policy, &d.Case, &d.plan)
	}
	if d.schedules() && !e.o.Copies.Offloads() {
		if size := copies.Size(&p.Delivery.Message, 0); e.o.Copies.Reserve(e.Sender, size) {
			r.reserved = size
		} else {
			d.Full = true
			core.Decide(policy, &d.Case, &d.plan)
		}
	}
}

// planStorage makes the plan that stores the message in the journal without counting an attempt.
func (p planner) planStorage() {
	d := p.decision
	switch {
	case !p.fromPlugin():
		d.Retry = core.Route{}
	case !d.Retry.Local:
		d.Retry, d.profile = LocalRoute(true), nil
	}
	d.Outcome, d.Void, d.Spent = core.Outcome{Kind: core.OutcomeRetryAfter}, p.item.Void(), false
	core.Decide(&core.Policy{Local: true}, &d.Case, &d.plan)
	p.run.start(&d.plan)
}

// crashPolicy prepares the dead letter of a message that crashes the host, and returns its
// policy. Without a dead-letter destination the message goes to the store, so it is never lost.
func (p planner) crashPolicy() *core.Policy {
	d := p.decision
	if d.Dead.State != core.RouteOpen {
		d.Dead, d.profile = StoreRoute(), nil
	}
	p.Delivery.ID()
	p.e.log.line(slog.LevelError, core.LogCrash, &p.Delivery, d, p.run)
	return &core.Policy{DeadLetter: true}
}

// retriesLocally reports whether the plan ends in a local retry.
func (p planner) retriesLocally() bool {
	d := p.decision
	return slices.ContainsFunc(d.plan.Steps[:d.plan.N], func(step core.Step) bool {
		return step.Do == core.ActRedeliver || step.To == core.TargetRetry && d.Retry.Local || step.Do == core.ActRequeue && p.stored()
	})
}

// notePast stores in the item the history that its next local attempt needs.
func (p planner) notePast(firstFailure time.Time, history []dlq.Attempt) {
	if p.item.Past == nil {
		p.item.Past = new(stream.Past)
	}
	*p.item.Past = stream.Past{Attempts: p.Delivery.Number, FirstFailure: firstFailure, Span: p.Delivery.Span(), History: history}
}
