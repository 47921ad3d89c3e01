// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// run is the progress of one plan.
type run struct {
	result         HandlerResult
	generation, id uint64 // the delivery's plugin generation and ID, for the log
	routeErr       error  // why Options.RetryFunc gave no destination
	purpose        purpose
	keepsClaim     bool // the message's new journal entry must be claimed; see stream.Past.Claim
	cloned         bool // the Delivery no longer points into the frame

	planned      bool
	cursor       core.Cursor
	step         core.Step
	verdict      core.Action // the verdict that succeeded, or core.ActNone
	interruption interruption
	fault        *core.Fault      // the fault of the last publish, verdict or journal write
	final        frame.VerdictRun // the last verdict, which is sent without waiting for its result
	trace        []core.Done      // the executed steps, recorded only for Options.Observe

	copy     *copies.Record
	copied   copyState
	saved    bool  // the journal has the copy or local retry
	unrouted bool  // the copy went to a destination without readers
	reserved int64 // bytes reserved in the scheduler's quota
}

// purpose is the reason why a plan runs.
type purpose uint8

const (
	settling  purpose = iota // to carry out the handler's result
	diverting                // to store the message until its key is free or an outage ends, without counting an attempt
	renewing                 // to republish the message to its own queue during an outage
)

// copyState says what has become of a retry copy or dead letter. A higher state replaces a lower one.
type copyState uint8

const (
	copyUnsent copyState = iota
	copyLost             // logged as L-LOST
	copyParked           // the journal has it as unpublishable
	copyRetried
	copyDeadLettered
)

// interruption is why a plan did not reach its end. A higher value replaces a lower one.
type interruption uint8

const (
	uninterrupted interruption = iota
	cutOff                     // shutdown or a handover ended a step, so the delivery is released
	yielded                    // the delivery is left to the broker without a verdict
	stale                      // the broker took the delivery back
)

func (i interruption) byHost() bool { return i == cutOff || i == yielded }

func (r *run) begin(item *stream.Item, result *HandlerResult) {
	r.result, r.generation, r.id = *result, item.Generation(), item.ID
}

// start positions the run before the first step of its plan.
func (r *run) start(plan *core.Plan) { r.planned, r.cursor = true, plan.Start() }

func (r *run) interrupt(i interruption) { r.interruption = max(r.interruption, i) }

func (r *run) noteCopy(state copyState) { r.copied = max(r.copied, state) }

// notePublished records that the copy of the current step was published.
func (r *run) notePublished() {
	if r.step.To == core.TargetDead {
		r.noteCopy(copyDeadLettered)
	} else {
		r.noteCopy(copyRetried)
	}
}

func (r *run) published() bool { return r.copied >= copyRetried }

// onlyWaits reports whether a delivery that runs again has not failed. A failed attempt always has a plan.
func (r *run) onlyWaits() bool { return r.purpose != settling || !r.planned }

// record notes the result of the current step.
func (r *run) record(result core.Result, trace bool) {
	if trace {
		r.trace = append(r.trace, core.Done{Step: r.step, Result: result})
	}
	switch {
	case result == core.ResultCut:
		r.interrupt(cutOff)
	case result == core.ResultStaleReturns:
		r.interrupt(stale)
	case result == core.ResultDone,
		result == core.ResultStaleGone && r.step.Do != core.ActRequeue,
		result == core.ResultUnknown && !r.step.Again: // an unknown result that is not retried counts as sent
		r.noteSuccess()
	}
}

// recordResends records n receipts with an unknown result in the plan's cursor. The copy may then have been
// published even if the step fails.
func (r *run) recordResends(n int, trace bool) {
	for range n {
		r.record(core.ResultUnknown, trace)
		r.cursor.Next(core.ResultUnknown)
	}
}

func (r *run) noteSuccess() {
	switch r.step.Do {
	case core.ActAck, core.ActReject, core.ActRelease, core.ActRequeue:
		r.verdict = r.step.Do
	case core.ActPublish:
		r.notePublished()
	case core.ActStore:
		r.saved = true
	case core.ActPark:
		r.noteCopy(copyParked)
	case core.ActLog:
		if r.step.Code == core.LogLost {
			r.noteCopy(copyLost)
		}
	}
}

// classify reports how the delivery ended and whether its message is lost. The second argument is true if the
// broker will redeliver the message.
func (r *run) classify(d *decision, returns bool) (Result, bool) {
	switch {
	case r.saved && d.route().Local, r.purpose == renewing && r.verdict != core.ActNone:
		return ResultRetried, false
	case r.copied == copyDeadLettered, r.saved && d.route().Store:
		return ResultDeadLettered, r.unrouted
	case r.copied == copyRetried:
		return ResultRetried, r.unrouted
	case r.copied == copyParked:
		return ResultParked, false
	case r.copied == copyLost:
		return ResultDropped, true
	case r.interruption == stale, r.planned && d.Void == core.VoidReturns:
		return ResultStale, false
	case r.interruption.byHost() && r.saved:
		return ResultParked, false
	case r.interruption.byHost() && !returns:
		return ResultDropped, true
	case r.verdict == core.ActRequeue:
		return ResultRetried, false
	case !r.conclusive(d):
		return ResultReleased, false
	case d.plan.Notes&core.NoteOverCap != 0:
		return ResultDropped, false
	case d.Outcome.Kind == core.OutcomeAck:
		return ResultAcked, false
	case r.verdict == core.ActRelease && d.Source.Unsettled != core.UnsettledLost:
		return ResultReleased, false
	default:
		return ResultDropped, false
	}
}

// conclusive reports whether the plan disposed of the delivery, rather than leaving it
// to the broker.
func (r *run) conclusive(d *decision) bool {
	left := d.Outcome.Kind == core.OutcomeLeave || d.Outcome.Kind == core.OutcomeFailFast
	if r.interruption != uninterrupted || r.verdict == core.ActRequeue || left && d.plan.Notes&core.NoteOverCap == 0 {
		return false
	}
	return r.verdict != core.ActNone || d.Void == core.VoidGone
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
