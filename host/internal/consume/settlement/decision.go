// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// decision holds a message's fate, and the input and output of core.Decide. It is reused for the next
// delivery, which usually has the same profile.
type decision struct {
	fate   fate.Fate
	outage outage // the outage that the message must wait for, if any

	core.Case
	plan    core.Plan
	profile *core.Capabilities // the capabilities that Case was built for
	// fastAck is the verdict for a success, if its plan has no other step and no hook observes it.
	fastAck core.VerdictKind
}

func (d *decision) setProfile(e *Executor, caps *core.Capabilities) {
	o := &e.o
	d.profile = caps
	d.Case = core.Case{Source: *caps, Retry: o.RetryTo, Dead: o.Dead, Journal: o.Copies.Store() != nil, Outcome: plainAck}
	if o.RetryFunc != nil && d.Retry.State == core.RouteNone {
		d.Retry.State = core.RouteOpen // until RetryFunc fails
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

// ignoresAnswer reports whether the plan can end without waiting for the result of a verdict step. That is so if a
// failure would only be logged, which the stream does itself.
func (d *decision) ignoresAnswer(step *core.Step) bool {
	if !step.End || step.Else == 0 {
		return step.End
	}
	failure := &d.plan.Steps[step.Else]
	return failure.Do == core.ActLog && failure.Code == core.LogUnsettled && failure.End
}

// ran reports whether a handler ran. It did not if the delivery count was already over the limit.
func (d *decision) ran() bool { return d.plan.Notes&core.NoteOverCap == 0 }

// copyStep returns the first step that concerns a copy or dead letter, or nil.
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
