// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// run is the progress of one plan.
type run struct {
	result         HandlerResult
	generation, id uint64 // of the delivery, for the log
	routeErr       error  // why Options.RetryFunc gave no destination

	cursor  core.Cursor
	step    core.Step
	effects effects
	fault   *core.Fault      // of the last receipt, answer or journal write
	final   frame.VerdictRun // sent by finish, without awaiting the answer
	trace   []core.Done      // only for Options.Observe

	copy     *copies.Record
	reserved int64 // of the scheduler's quota
}

// effects is the set of things that have happened to a delivery.
type effects uint32

const (
	planned      effects = 1 << iota
	cloned               // Delivery no longer points into the frame
	settled              // a verdict went through
	released             // that verdict was a release
	requeued             // that verdict was a requeue
	republished          // a retry copy went out
	deadLettered         // a dead letter went out
	unrouted             // to a destination without readers
	saved                // the journal has the copy
	parked               // the journal has it as unpublishable
	lost                 // logged as L-LOST
	stale                // the broker took the delivery back
	interrupted          // by shutdown
	yielded              // left to the broker without a verdict
	diverted             // it goes to the journal at no cost, behind an earlier message of its key or through an outage
	renewed              // an outage has made it go back to its source as a new message
	crashed              // it is known to crash the host

	published = republished | deadLettered
)

func (e effects) has(anyOf effects) bool { return e&anyOf != 0 }

// record notes the result of the current step.
func (r *run) record(result core.Result, trace bool) {
	if trace {
		r.trace = append(r.trace, core.Done{Step: r.step, Result: result})
	}
	switch {
	case result == core.ResultCut:
		r.effects |= interrupted
	case result == core.ResultStaleReturns:
		r.effects |= stale
	case result == core.ResultDone,
		result == core.ResultStaleGone && r.step.Do != core.ActRequeue,
		result == core.ResultUnknown && !r.step.Again: // counted as sent
		r.effects |= effectOf(r.step)
	}
}

// recordResends tells the cursor about inconclusive receipts: the copy may be out even
// if the step fails.
func (r *run) recordResends(n int, trace bool) {
	for range n {
		r.record(core.ResultUnknown, trace)
		r.cursor.Next(core.ResultUnknown)
	}
}

func effectOf(step core.Step) effects {
	switch step.Do {
	case core.ActAck, core.ActReject:
		return settled
	case core.ActRelease:
		return settled | released
	case core.ActRequeue:
		return settled | requeued
	case core.ActPublish:
		return publishedTo(step.To)
	case core.ActStore:
		return saved
	case core.ActPark:
		return parked
	case core.ActLog:
		if step.Code == core.LogLost {
			return lost
		}
	}
	return 0
}

func publishedTo(t core.Target) effects {
	if t == core.TargetDead {
		return deadLettered
	}
	return republished
}

// classify returns how the delivery ended and whether its message is lost. returns says
// whether the broker redelivers it.
func (r *run) classify(d *decision, returns bool) (Result, bool) {
	switch e := r.effects; {
	case e.has(saved) && d.route().Local, e.has(renewed) && e.has(settled):
		return ResultRetried, false
	case e.has(deadLettered), e.has(saved) && d.route().Store:
		return ResultDeadLettered, e.has(unrouted)
	case e.has(republished):
		return ResultRetried, e.has(unrouted)
	case e.has(parked):
		return ResultParked, false
	case e.has(lost):
		return ResultDropped, true
	case e.has(stale), e.has(planned) && d.Void == core.VoidReturns:
		return ResultStale, false
	case e.has(interrupted) && e.has(saved):
		return ResultParked, false
	case e.has(interrupted) && !returns:
		return ResultDropped, true
	case e.has(requeued):
		return ResultRetried, false
	case !r.conclusive(d):
		return ResultReleased, false
	case d.plan.Notes&core.NoteOverCap != 0:
		return ResultDropped, false
	case d.Outcome.Kind == core.OutcomeAck:
		return ResultAcked, false
	case e.has(released) && d.Source.Unsettled != core.UnsettledLost:
		return ResultReleased, false
	default:
		return ResultDropped, false
	}
}

// conclusive reports whether the plan disposed of the delivery, rather than leaving it
// to the broker.
func (r *run) conclusive(d *decision) bool {
	left := d.Outcome.Kind == core.OutcomeLeave || d.Outcome.Kind == core.OutcomeFailFast
	if r.effects.has(stale|interrupted|requeued) || left && d.plan.Notes&core.NoteOverCap == 0 {
		return false
	}
	return r.effects.has(settled) || d.Void == core.VoidGone
}

// rejectReason returns the one-line reason that goes with a reject.
func (r *run) rejectReason() string {
	switch {
	case r.routeErr != nil:
		return errtext.OneLine(r.routeErr.Error(), errtext.Short)
	case r.result.Err != nil:
		return errtext.OneLine(r.result.Err.Error(), errtext.Short)
	default:
		return r.result.Outcome.Kind.String()
	}
}
