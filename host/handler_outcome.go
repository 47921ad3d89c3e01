// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// outcomeMapper turns handler results into outcomes. Runners of all payload types share it.
type outcomeMapper struct {
	rules   *ruleSet
	from    *Subscription
	codecs  *codecs
	tracer  Tracer    // nil = none
	replies *replying // nil = the handler's result is no reply
	serving *subscribed
}

// serve makes it ready for deliveries of a subscription in a run.
func (c *outcomeMapper) serve(s *subscribed) {
	c.serving = s
	if c.replies != nil {
		c.replies.routes = &routes{s: s, purpose: transportpb.Purpose_PURPOSE_REPLY}
	}
}

// classify returns the outcome of a handler error. ctx is the shutdown context,
// without the Timeout rule's deadline.
func (c *outcomeMapper) classify(ctx context.Context, d *settlement.Delivery, err error) settlement.HandlerResult {
	if ctx.Err() != nil {
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeLeave}}
	}
	explicit, panicked := outcomeIn(err)
	if panicked != nil {
		return c.panicked(ctx, d, panicked)
	}
	if explicit == nil {
		result, fits, thrown := c.rules.classified(err)
		switch {
		case thrown != nil:
			return c.panicked(ctx, d, thrown)
		case fits:
			result.Err = printable(result.Err)
			return c.backedOff(d, result)
		}
	}
	result := settlement.HandlerResult{Snooze: explicit != nil && explicit.snooze}
	result.Outcome, result.Err = outcomeOf(err)
	result.Err = printable(result.Err)
	if explicit == nil && c.awaitsRestart(err) {
		result.Snooze, result.SnoozeFor = true, restartSnooze
	}
	return c.backedOff(d, result)
}

// restartSnooze is how long a handler that found an endpoint down waits to run again.
const restartSnooze = time.Second

// awaitsRestart reports whether err is a publish to an endpoint whose plugin is restarting.
func (c *outcomeMapper) awaitsRestart(err error) bool {
	e, ok := errors.AsType[*PublishError](err)
	if !ok || c.serving == nil || !errors.Is(e, ErrEndpointDown) {
		return false
	}
	a := c.serving.on.run.byName[e.To.Endpoint]
	return a != nil && !a.isGone()
}

// panicked returns the outcome of a panic in user code.
func (c *outcomeMapper) panicked(ctx context.Context, d *settlement.Delivery, e *PanicError) settlement.HandlerResult {
	result := c.rules.panics.said(core.CausePanic, printable(e))
	result.Thrown, result.Stack = fmt.Sprint(e.Value), e.Stack
	if ctx.Err() != nil {
		result.Outcome.Kind = core.OutcomeLeave
	}
	return c.backedOff(d, result)
}

// undecodable returns the outcome of a decoding failure.
func (c *outcomeMapper) undecodable(d *settlement.Delivery, err error) settlement.HandlerResult {
	return c.backedOff(d, c.rules.undecodable.said(core.CauseUndecodable, printable(err)))
}

// exited returns the outcome of runtime.Goexit in a handler.
func (c *outcomeMapper) exited(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
	return c.panicked(ctx, d, &PanicError{Value: dispatch.ErrExited})
}

// unready reports whether a delivery failed before decoding: the transport could
// not read it, or the key function failed.
func unready(d *settlement.Delivery) bool { return d.Undecodable != nil || d.KeyErr != nil }

// unread returns the outcome of a delivery that failed before decoding.
func (c *outcomeMapper) unread(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
	if d.Undecodable != nil {
		return c.undecodable(d, d.Undecodable)
	}
	var e *PanicError
	if !errors.As(d.KeyErr, &e) {
		e = &PanicError{Value: d.KeyErr} // it has ended its goroutine
	}
	return c.panicked(ctx, d, e)
}

// backedOff turns a plain retry under a Backoff into a retry later.
func (c *outcomeMapper) backedOff(d *settlement.Delivery, result settlement.HandlerResult) settlement.HandlerResult {
	if c.rules.backoff.given() && result.Outcome.Kind == core.OutcomeRetry && !result.Spent {
		result.Outcome.Kind = core.OutcomeRetryAfter
		result.Outcome.After = c.rules.backoff.draw(max(d.Number, uint64(d.Returned)+1))
	}
	return result
}

// acked fills the empty said with an ack and the publishes that must precede it.
func (c *outcomeMapper) acked(e *envelope, result *settlement.HandlerResult) {
	result.Outcome.Kind = core.OutcomeAck
	if e.held.Load() != nil {
		result.Publishes = e.release()
	}
	if !c.rules.forward.IsZero() {
		var err error
		if result.Publishes, err = c.forward(result.Publishes, e); err != nil {
			undone(c.from, e.undo, err)
			*result = NeverRetry.said(core.CauseError, err)
			return
		}
	}
	if c.replies != nil && e.replies {
		reply, ok, err := c.replies.publish(c, e)
		if err != nil {
			*result = c.failed(e.delivery, err)
			return
		}
		if ok {
			result.Publishes = append(result.Publishes, reply)
		}
	}
	if len(result.Publishes) > 0 {
		result.Failed = c.unpublished(e.undo)
	}
}

// unpublished returns the callback for a failed publish before an ack. The callback
// also runs undo.
func (c *outcomeMapper) unpublished(undo []func(error)) func(d *settlement.Delivery, err error) settlement.HandlerResult {
	if len(undo) == 0 {
		return c.failed
	}
	return func(d *settlement.Delivery, err error) settlement.HandlerResult {
		result := c.failed(d, err)
		undone(c.from, undo, result.Err)
		return result
	}
}

// failed returns the outcome of a failed publish before an ack.
func (c *outcomeMapper) failed(d *settlement.Delivery, err error) settlement.HandlerResult {
	result := settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: err}
	var failed *settlement.PublishError
	if errors.As(err, &failed) {
		result.Err = &PublishError{To: failed.To, MaybeSent: failed.MaybeSent, Err: failed}
		if failed.Purpose == purposeReply {
			result.Outcome.Cause = core.CauseReplyFailed
		}
	}
	return c.backedOff(d, result)
}
