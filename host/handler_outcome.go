// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// ErrReassigned is the cause of a handler's cancelled context when its message is moving to
// another replica. Check for it with errors.Is(context.Cause(ctx), ErrReassigned).
//
// A rebalance waits for running handlers, and cancels them shortly before the broker's timeout
// or the drain limit. Under [KeepOrder], a handler is also cancelled when its replica has lost
// the key, or can no longer confirm that it has it. After PostgreSQL restarts, its transport cancels
// slow handlers whose messages must run again in order. A handler that returns an error after that
// uses no attempt, and its message runs again.
//
// A batch is cancelled as a whole, so its messages from other partitions run again too.
var ErrReassigned = settlement.ErrReassigned

// outcomeMapper turns handler results into outcomes. Runners of all payload types share it.
type outcomeMapper struct {
	rules        *ruleSet
	subscription *Subscription
	codecs       *codecs
	tracer       Tracer   // nil without WithTracer
	replies      *replier // nil except for HandleReply
	served       *servedSubscription
	versions     *versionWatch // nil if the handler reads the writer's schema
}

func (om *outcomeMapper) bind(s *servedSubscription) {
	om.served, om.versions = s, s.versions
	if om.replies != nil {
		om.replies.routes = &routeResolver{sub: s, purpose: transportpb.Purpose_PURPOSE_REPLY}
	}
}

// classify returns the outcome of a handler error. ctx must be the context that only
// shutdown cancels, without the Timeout rule's deadline.
func (om *outcomeMapper) classify(ctx context.Context, d *settlement.Delivery, err error) settlement.HandlerResult {
	if ctx.Err() != nil {
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeLeave}}
	}
	explicit, panicked := outcomeIn(err)
	if panicked != nil {
		return om.panicked(ctx, d, panicked)
	}
	if explicit == nil {
		result, matched, recovered := om.rules.matchError(err)
		switch {
		case recovered != nil:
			return om.panicked(ctx, d, recovered)
		case matched:
			result.Err, result.Stack = guard.Printable(result.Err), stackIn(err)
			return om.applyBackoff(d, result)
		}
	}
	result := settlement.HandlerResult{Snooze: explicit != nil && explicit.snooze}
	result.Outcome, result.Err = outcomeOf(err)
	result.Err, result.Stack = guard.Printable(result.Err), stackIn(err)
	_, scheduleFailed := errors.AsType[*schedule.WriteError](err)
	if explicit == nil && (om.isPublishOutage(err) || errors.Is(err, schemacodec.ErrUnavailable) || scheduleFailed) {
		result.Snooze, result.Outage = true, true
		if failed, ok := errors.AsType[*PublishError](err); ok {
			result.Awaits = om.awaited(failed.To)
		}
	} else if down, ok := errors.AsType[*hostlink.HandlerDownError](err); ok {
		result.Snooze, result.Outage = true, true
		result.HandlerDown, result.TypeDown = !om.served.hasManyHandlers, om.served.hasManyHandlers
		om.served.handlerDown.note(down)
	}
	result = om.applyBackoff(d, result)
	if least, ok := errors.AsType[*hostlink.MinDelayError](err); ok {
		result.Outcome.Kind, result.Outcome.After = core.OutcomeRetryAfter, max(result.Outcome.After, least.Delay)
	}
	return result
}

// stackIn returns the end of a failed command's output, or "" for any other error.
func stackIn(err error) string {
	if e, ok := errors.AsType[hostlink.StackError](err); ok {
		return e.Stack(hostlink.Token{})
	}
	return ""
}

// outageResult returns the result of a handler call that failed through no fault of its message.
func (om *outcomeMapper) outageResult(ctx context.Context, d *settlement.Delivery, err error) settlement.HandlerResult {
	result := om.classify(ctx, d, Snooze(0, err))
	result.Outage = result.Snooze
	return result
}

// isPublishOutage reports whether err comes from a publish that failed because of its connection,
// or because of a destination that was declared at startup.
func (om *outcomeMapper) isPublishOutage(err error) bool {
	e, ok := errors.AsType[*PublishError](err)
	if !ok || om.served == nil || errors.Is(e, errBufferFull) {
		return false
	}
	a := om.served.endpoint.run.byName[e.To.Endpoint]
	if a == nil || a.supervisor.Lost() {
		return false
	}
	if errors.Is(e, ErrEndpointDown) {
		return true
	}
	declared := om.isDeclared(e.To)
	if errors.Is(e, context.DeadlineExceeded) {
		return declared && !a.window.FailingSince(e.To.Name).IsZero()
	}
	r := frame.Receipt{Status: frame.ReceiptRefused}
	r.Fault, _ = errors.AsType[*core.Fault](e)
	blame := a.window.Blame(r)
	return blame == publish.BlameConnection || blame == publish.BlameDestination && declared
}

func (om *outcomeMapper) isDeclared(to core.Destination) bool {
	return om.served != nil && om.served.endpoint.run.targetReport(to, transportpb.Purpose_PURPOSE_APPLICATION) != nil
}

// awaited returns the destination that a message waits for after a failed publish. It clears the
// destination's name unless that was declared at startup; see settlement.HandlerResult.Awaits.
func (om *outcomeMapper) awaited(to core.Destination) *core.Destination {
	if !om.isDeclared(to) {
		to.Name = ""
	}
	return &to
}

func (om *outcomeMapper) panicked(ctx context.Context, d *settlement.Delivery, e *PanicError) settlement.HandlerResult {
	result := om.rules.onPanic.handlerResult(core.CausePanic, guard.Printable(e))
	result.Thrown, result.Stack = fmt.Sprint(e.Value), e.Stack
	if ctx.Err() != nil {
		result.Outcome.Kind = core.OutcomeLeave
	}
	return om.applyBackoff(d, result)
}

func (om *outcomeMapper) undecodable(d *settlement.Delivery, err error) settlement.HandlerResult {
	return om.applyBackoff(d, om.rules.onUndecodable.handlerResult(core.CauseUndecodable, guard.Printable(err)))
}

// exited returns the outcome for a handler that called runtime.Goexit.
func (om *outcomeMapper) exited(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
	return om.panicked(ctx, d, &PanicError{Value: dispatch.ErrExited})
}

// failedEarly reports whether a delivery failed before decoding: the transport could
// not read it, or the key function failed.
func failedEarly(d *settlement.Delivery) bool { return d.Undecodable != nil || d.KeyErr != nil }

// earlyFailure returns the outcome of a delivery that failed before decoding.
func (om *outcomeMapper) earlyFailure(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
	if d.Undecodable != nil {
		return om.undecodable(d, d.Undecodable)
	}
	var e *PanicError
	if !errors.As(d.KeyErr, &e) {
		e = &PanicError{Value: d.KeyErr} // the key function called runtime.Goexit
	}
	return om.panicked(ctx, d, e)
}

// applyBackoff adds the Backoff rule's delay to an immediate retry.
func (om *outcomeMapper) applyBackoff(d *settlement.Delivery, result settlement.HandlerResult) settlement.HandlerResult {
	if om.rules.backoff.isSet() && result.Outcome.Kind == core.OutcomeRetry && !result.Spent {
		result.Outcome.Kind = core.OutcomeRetryAfter
		result.Outcome.After = om.rules.backoff.jitteredDelay(max(d.Number, uint64(d.Returned)+1))
	}
	return result
}

// fillAck sets an empty result to an ack, and adds the messages to publish before the
// ack. If a forward or reply cannot be built, it sets a failure instead.
func (om *outcomeMapper) fillAck(e *envelope, result *settlement.HandlerResult) {
	result.Outcome.Kind = core.OutcomeAck
	if e.buffer.Load() != nil {
		result.Publishes = resolveSchedules(e.closeBuffer())
	}
	if !om.rules.forward.IsZero() {
		var err error
		if result.Publishes, err = om.forward(result.Publishes, e); err != nil {
			*result = NeverRetry.handlerResult(core.CauseError, err)
			return
		}
	}
	if len(result.Publishes) > 1 {
		numberInheritedEventIDs(result.Publishes, e.content.unwrap(&e.message).Headers)
	}
	if om.replies != nil && e.hasReply {
		reply, ok, err := om.replies.publish(om, e)
		if err != nil {
			*result = om.publishFailed(e.delivery, err)
			return
		}
		if ok {
			result.Publishes = append(result.Publishes, reply)
		}
	}
	for i := range result.Publishes {
		p := &result.Publishes[i]
		cloudevent.Fit(&p.Message, p.Caps)
	}
	if len(result.Publishes) > 0 {
		result.Failed = om.publishFailureFunc(e.undo)
	}
}

// publishFailureFunc returns the function that the engine calls if a publish fails
// before the ack. That function also runs the OnNotAcked callbacks in undo.
func (om *outcomeMapper) publishFailureFunc(undo []func(error)) func(d *settlement.Delivery, err error) settlement.HandlerResult {
	if len(undo) == 0 {
		return om.publishFailed
	}
	return func(d *settlement.Delivery, err error) settlement.HandlerResult {
		result := om.publishFailed(d, err)
		runUndo(om.subscription, undo, result.Err)
		return result
	}
}

// publishFailed returns the outcome of a failed publish before an ack.
func (om *outcomeMapper) publishFailed(d *settlement.Delivery, err error) settlement.HandlerResult {
	result := settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: err}
	if errors.Is(err, schemacodec.ErrUnavailable) {
		result.Snooze, result.Outage = true, true
	}
	var failed *settlement.PublishError
	if errors.As(err, &failed) {
		result.Err = &PublishError{To: failed.To, MaybeSent: failed.MaybeSent, Err: failed}
		if failed.Purpose == purposeReply {
			result.Outcome.Cause = core.CauseReplyFailed
		}
		result.Spent = failed.Rejected
	}
	return om.applyBackoff(d, result)
}
