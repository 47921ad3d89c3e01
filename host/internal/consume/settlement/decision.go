// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// decision is a message's fate, and the input and the output of core.Decide. It outlives a
// delivery, since the next one usually has the same profile.
type decision struct {
	fate   fate.Fate
	outage outage // the cause, if the fate is a wait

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

// ran reports whether the plan follows a handler, and not just a count of deliveries over the limit.
func (d *decision) ran() bool { return d.plan.Notes&core.NoteOverCap == 0 }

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
