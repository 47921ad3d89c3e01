// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/copies"
)

// decision is the input and the output of core.Decide. It outlives a delivery, since
// the next one usually has the same profile.
type decision struct {
	core.Case
	plan    core.Plan
	profile *core.Capabilities // that Case was built for
	// fastAck is the verdict of a success, if its plan has nothing more and nobody observes it.
	fastAck core.VerdictKind
}

func (d *decision) setProfile(e *Executor, caps *core.Capabilities) {
	o := &e.o
	d.profile = caps
	d.Case = core.Case{Source: *caps, Retry: o.RetryTo, Dead: o.Dead, Journal: o.Copies.Store() != nil, Outcome: plainAck}
	if o.RetryFunc != nil && d.Retry.State == core.RouteNone {
		d.Retry.State = core.RouteOpen // until the function says otherwise
	}
	core.Decide(&o.Policy, &d.Case, &d.plan)
	observed := o.Observe != nil || o.Finished != nil || e.OnResult != nil || o.MaxElapsed > 0
	d.fastAck = core.VerdictUnspecified
	switch first, second := &d.plan.Steps[0], &d.plan.Steps[1]; {
	case observed || d.plan.Notes != 0:
	case first.Do == core.ActAck && d.ignoresAnswer(first):
		d.fastAck = core.VerdictAck
	case first.Level == core.LevelWarnOnce && !first.End && second.Do == core.ActRelease && d.ignoresAnswer(second):
		d.fastAck = core.VerdictRelease // the source has no acks
	}
}

// ignoresAnswer reports whether a verdict ends the plan and its failure is only logged.
// The stream logs such failures by itself.
func (d *decision) ignoresAnswer(step *core.Step) bool {
	if !step.End || step.Else == 0 {
		return step.End
	}
	failure := &d.plan.Steps[step.Else]
	return failure.Do == core.ActLog && failure.Code == core.LogUnsettled && failure.End
}

// copyStep returns the first step about a copy or dead letter, or nil.
func (d *decision) copyStep() *core.Step {
	for i := range d.plan.N {
		if d.plan.Steps[i].To != core.TargetNone {
			return &d.plan.Steps[i]
		}
	}
	return nil
}

// route returns where the plan's copy goes, or would have gone.
func (d *decision) route() *core.Route {
	step := d.copyStep()
	if step != nil && step.To == core.TargetDead || step == nil && d.Outcome.Kind == core.OutcomeDeadLetter {
		return &d.Dead
	}
	return &d.Retry
}

func (d *decision) schedules() bool {
	return slices.ContainsFunc(d.plan.Steps[:d.plan.N], func(s core.Step) bool { return s.Do == core.ActPublishLater })
}

// decide makes the plan for the handler's result, and the copy if the plan has one.
func (s *Settlement) decide() {
	e, d, r := s.e, &s.decision, &s.run
	d.Outcome, d.Void, d.Spent = r.result.Outcome, s.item.Void(), r.result.Spent
	d.Held, d.Floor, d.Full = 0, 0, false
	policy := &e.o.Policy
	if !s.fromPlugin() {
		d.Retry = core.Route{} // the journal is its source, and requeues it
	}
	if r.effects.has(crashed) {
		policy = s.crashPolicy()
	}
	if s.replayed() {
		d.Dead = StoreRoute() // where it already is
		if p := &e.o.Policy; p.MaxAttempts == 0 && !p.Elapsed && !p.DeadLetter {
			d.Spent, r.result.Spent = true, true // or the replay would never end
		}
	}
	if d.Outcome.Kind != core.OutcomeAck {
		d.Held, d.Floor = time.Since(s.item.Received), e.history.minDelay(&s.Delivery, &d.Case)
	}
	firstFailure := e.history.applyMaxElapsed(&s.Delivery, &d.Case, s.item.Past)
	core.Decide(policy, &d.Case, &d.plan)
	if step := d.copyStep(); step != nil && step.To == core.TargetRetry && e.o.RetryFunc != nil {
		if d.Retry, r.routeErr = e.o.RetryFunc(&s.Delivery); r.routeErr != nil {
			d.Retry.State = core.RouteRefused
		}
		d.profile = nil
		core.Decide(&e.o.Policy, &d.Case, &d.plan)
	}
	if d.schedules() && !e.o.Copies.Offloads() {
		if size := copies.Size(&s.Delivery.Message, 0); e.o.Copies.Reserve(e.Sender, size) {
			r.reserved = size
		} else {
			d.Full = true
			core.Decide(&e.o.Policy, &d.Case, &d.plan)
		}
	}
	e.history.countReturn(&s.Delivery, d)
	var history []dlq.Attempt
	if s.retriesLocally() {
		s.notePast(firstFailure, s.noteFailure())
	} else if d.Dead.Store || d.copyStep() != nil && e.o.Copies.Offloads() {
		history = s.noteFailure()
	}
	if step := d.copyStep(); step != nil && !d.route().Store {
		r.copy = newCopy(s, step, firstFailure)
		r.copy.History = history
	}
	if d.Outcome.Kind != core.OutcomeAck {
		s.passSpan()
		e.log.identify(&s.Delivery)
	}
	if e.o.Keep != nil && e.o.Keep(&r.result, &d.plan) {
		s.Delivery.cloneData()
		r.effects |= cloned
	}
	r.effects |= planned
	r.cursor = d.plan.Start()
}
