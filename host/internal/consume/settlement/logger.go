// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/fate"
)

// logger writes the log steps of plans.
type logger struct {
	sender      *copies.Sender
	noAcks      [core.OutcomeFailFast + 1]*lograte.Once // for each outcome, logs once that the source has no acks
	unsupported *lograte.Limiter
	unconfirmed *lograte.Limiter
	schemas     *lograte.Limiter
	failures    *lograte.Errors // limits the lines about failed messages that are kept
}

func newLogger(o *copies.Sender, c *clock.Clock) logger {
	l := logger{
		sender:      o,
		unsupported: lograte.NewLimiter(o.Log, c, fate.LogUnsettled, 1),
		unconfirmed: lograte.NewLimiter(o.Log, c, fate.LogCopy, 1),
		schemas:     lograte.NewLimiter(o.Log, c, fate.LogCopy, 1),
		failures:    lograte.NewErrors(o.Log, c),
	}
	for kind := range l.noAcks {
		l.noAcks[kind] = lograte.NewOnce(o.Log, c, fate.LogUnsettled,
			"this transport has no acks, so none are sent; this is expected", slog.String("outcome", core.OutcomeKind(kind).String()))
	}
	return l
}

func (l *logger) flush() {
	for _, once := range l.noAcks {
		once.Flush()
	}
	l.unsupported.Flush()
	l.unconfirmed.Flush()
	l.schemas.Flush()
	l.failures.Flush()
}

// droppedSchema logs that a copy or forward of d has no room for its core.SchemaHeader.
func (l *logger) droppedSchema(d *Delivery, to core.Destination) {
	l.schemas.Warn("message is sent without its schema header, because the destination has no room for it",
		"destination", to.String(), "schema", errtext.OneLine(d.Message.Headers.Value(core.SchemaHeader), errtext.Long),
		"fix", "raise the destination's limit on size or headers")
}

func (l *logger) badCount(d *Delivery) {
	lograte.Log(l.sender.Log, slog.LevelWarn, fate.LogCount, "retry count header is not a number; using 0",
		"attempt", d.Number, "value", strings.Clone(errtext.Truncate(d.Message.Headers.Value(core.CountHeader), errtext.Short)))
}

// identify computes the ID of a failed message now, because its buffer may be released before a
// later step logs it.
func (l *logger) identify(d *Delivery) {
	if l.sender.Log.Enabled(context.Background(), slog.LevelError) {
		d.ID()
	}
}

// step writes the log record of the run's current step.
func (l *logger) step(d *Delivery, c *decision, r *run) {
	switch step := r.step; {
	case step.Code == fate.LogUnsettled && step.Level == fate.LevelWarnOnce:
		l.noAcks[c.Outcome.Kind].Count()
	case step.Code == fate.LogUnsettled && c.Outcome.Kind == core.OutcomeRetry && c.Source.Requeue == core.RequeueNone && r.copy == nil && r.fault == nil:
		l.unsupported.Warn("message is not retried: this transport cannot requeue messages",
			"attempt", d.Number, "outcome", outcomeName(&r.result), "error", "", "fix", "set MaxAttempts (max_attempts) to retry with republished copies")
	case step.Code == fate.LogUnsettled:
		l.unsupported.Warn("the transport could not carry out the handler's result",
			"attempt", d.Number, "outcome", outcomeName(&r.result), "error", errtext.Fault(r.fault))
	case step.Code == fate.LogPanic && r.result.PanicLogged:
	case step.Level == fate.LevelInfo:
		l.line(slog.LevelInfo, step.Code, d, c, r)
	case step.Level == fate.LevelError:
		l.line(slog.LevelError, step.Code, d, c, r)
	default:
		l.line(slog.LevelWarn, step.Code, d, c, r)
	}
}

func (l *logger) line(level slog.Level, code fate.LogCode, d *Delivery, c *decision, r *run) {
	if !l.sender.Log.Enabled(context.Background(), level) {
		return
	}
	text, attrs := describe(code, c, r)
	if isLimited(code, c) && !l.failures.Allow(level, code, text, causeText(&r.result)) {
		level = slog.LevelDebug
	}
	var name []any
	if n := d.Message.Name; n != "" && n != l.sender.Subscription { // the names can differ under a wildcard subscription
		name = []any{"name", strings.Clone(errtext.Truncate(n, errtext.Short))}
	}
	ids := []any{"generation", r.generation, "delivery", r.id}
	if d.MessageID != "" {
		ids = append(ids, "message_id", d.MessageID)
	}
	if d.Type != "" {
		ids = append(ids, "type", d.shortType())
	}
	if parts := strings.Split(d.Span(), "-"); len(parts) == 4 { // version, trace, span, flags
		ids = append(ids, "trace_id", parts[1], "span_id", parts[2])
	}
	lograte.Log(l.sender.Log, level, code, text,
		slices.Concat(name, ids, []any{"attempt", d.Number}, attrs)...)
}

// isLimited reports whether a line is rate-limited. The lines of a message that may be discarded never are,
// because they are the only trace of it.
func isLimited(code fate.LogCode, c *decision) bool {
	switch code {
	case fate.LogError, fate.LogPanic, fate.LogDecode, fate.LogReply, fate.LogCapDead, fate.LogDelay:
		return c.keepsMessage()
	}
	return false
}

// causeText returns why a handler call failed, or "".
func causeText(h *HandlerResult) string {
	if h.Err == nil {
		return h.Thrown
	}
	return h.Err.Error()
}

// describe returns the message and the attributes of a log code.
func describe(code fate.LogCode, c *decision, r *run) (string, []any) {
	h := &r.result
	failedCopy := func() []any { return []any{"destination", c.route().To.String(), "error", errtext.Fault(r.fault)} }
	switch code {
	case fate.LogError:
		return "handler returned an error", []any{"outcome", outcomeName(h), "error", h.Err}
	case fate.LogPanic:
		var value any = h.Err
		if h.Thrown != "" {
			value = h.Thrown
		}
		return "handler panicked", []any{"panic", value, "stack", h.Stack}
	case fate.LogDecode:
		attrs := []any{"outcome", outcomeName(h), "error", h.Err}
		if h.Outcome.Kind == core.OutcomeDrop && c.Dead.State == fate.RouteOpen {
			attrs = append(attrs, "fix", "to keep such messages, set on_undecodable: dead_letter, or OnUndecodable(AsDeadLetter) in Go")
		}
		return "message cannot be decoded", attrs
	case fate.LogFailFast:
		if h.Outcome.Kind != core.OutcomeFailFast {
			return "there is no place for dead letters, so the service stops", []any{
				"error", h.Err, "fix", "to continue past such messages, add a journal or a dead-letter destination; to skip them, set lossy",
			}
		}
		return "failing fast, the service stops", []any{"error", h.Err}
	case fate.LogReply:
		var attrs []any
		if e, ok := errors.AsType[*PublishError](h.Err); ok {
			attrs = []any{"reply", e.To.String(), "reply_type", e.Type}
		}
		return "reply could not be published", append(attrs, "error", h.Err)
	case fate.LogCapDead:
		if r.routeErr != nil {
			return "retry has no valid destination, going to the dead letter", []any{
				"dead_letter", c.Dead.To.String(), "reason", errtext.OneLine(r.routeErr.Error(), errtext.Long),
			}
		}
		return whyLast(c.fate.Reason) + ", going to the dead letter", []any{"dead_letter", c.Dead.To.String()}
	case fate.LogCapReject:
		return whyLast(c.fate.Reason) + ", no dead letter is declared", nil
	case fate.LogCrash:
		return "message crashes the host, going to the dead letter", []any{"dead_letter", c.Dead.To.String(), "error", h.Err}
	case fate.LogDelay:
		return "this transport cannot delay the retry that long", []any{"delay", c.Outcome.After, "then", nextAction(r.cursor)}
	case fate.LogNack:
		return "requeue failed", []any{"error", errtext.Fault(r.fault)}
	case fate.LogCopy:
		return "copy could not be published", append(failedCopy(), "then", nextAction(r.cursor))
	case fate.LogLost:
		return "copy could not be published; the message is lost", failedCopy()
	case fate.LogDouble:
		return "copy was published but the original was not acked; a duplicate is possible", failedCopy()
	case fate.LogRefused:
		reason := "none is declared"
		if r.routeErr != nil {
			reason = errtext.OneLine(r.routeErr.Error(), errtext.Long)
		}
		return "message dropped: it has no valid destination", []any{"destination", c.route().To.String(), "reason", reason}
	default:
		return code.String(), nil
	}
}

func outcomeName(h *HandlerResult) string {
	if h.Spent && h.Outcome.Kind == core.OutcomeRetry {
		return "never-retry"
	}
	return h.Outcome.Kind.String()
}

func whyLast(reason fate.Reason) string {
	switch reason {
	case fate.NeverRetried:
		return "never retried"
	case fate.TimeLimit:
		return "time for attempts used up"
	default:
		return "attempts used up"
	}
}

func nextAction(c fate.Cursor) string {
	if step, ok := c.Next(fate.ResultDone); ok {
		return step.Do.String()
	}
	return "nothing"
}
