// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
)

// outcomeError is an error that selects a handler's outcome, as returned by Retry or
// Drop.
type outcomeError struct {
	kind   core.OutcomeKind
	after  time.Duration
	snooze bool // a delayed retry that does not count as an attempt
	cause  error
}

// Retry returns an error that retries the message under the subscription's policy,
// as a plain error does. cause may be nil. Otherwise it is logged and recorded on
// any dead letter.
func Retry(cause error) error {
	return &outcomeError{kind: core.OutcomeRetry, cause: cause}
}

// RetryAfter returns an error that retries the message after d, subject to the
// subscription's policy. If d is zero or negative the retry is immediate, bypassing
// [Floor] and [Backoff].
func RetryAfter(d time.Duration, cause error) error {
	return &outcomeError{kind: core.OutcomeRetryAfter, after: max(d, 0), cause: cause}
}

// Snooze returns an error that handles the message again after d without counting
// an attempt. [Message.Attempt] stays the same and [Message.Snoozes] increases. A
// negative d is treated as 0.
//
// While it waits, the delivery stays unsettled and occupies the subscription's
// [Window]. If the host stops, redelivery depends on the transport.
//
// Snooze behaves like [RetryAfter] if [SnoozeLimit] is exceeded or the transport
// does not allow holding a delivery for d. [Host.Explain] shows which applies.
// During shutdown, a message that the transport redelivers is left unsettled instead.
func Snooze(d time.Duration, cause error) error {
	return &outcomeError{kind: core.OutcomeRetryAfter, after: max(d, 0), snooze: true, cause: cause}
}

// Drop returns an error that discards the message without a retry or a dead letter.
func Drop(cause error) error {
	return &outcomeError{kind: core.OutcomeDrop, cause: cause}
}

// DeadLetter returns an error that dead-letters the message immediately, regardless
// of remaining attempts. Without [DeadLetterTo], the message goes to the
// transport's own dead-letter mechanism if there is one, and is otherwise dropped
// with a warning.
func DeadLetter(cause error) error {
	return &outcomeError{kind: core.OutcomeDeadLetter, cause: cause}
}

// Leave returns an error that leaves the delivery unsettled. Whether it is
// redelivered depends on the transport.
func Leave() error {
	return &outcomeError{kind: core.OutcomeLeave}
}

// Error returns the cause's text, or the outcome's name without a cause.
func (e *outcomeError) Error() string {
	if e.cause != nil {
		return e.cause.Error()
	}
	switch e.kind {
	case core.OutcomeRetry:
		return "retry"
	case core.OutcomeRetryAfter:
		if e.snooze {
			return "snooze " + e.after.String()
		}
		return "retry after " + e.after.String()
	case core.OutcomeDrop:
		return "drop"
	case core.OutcomeDeadLetter:
		return "dead letter"
	default:
		return "leave"
	}
}

// Unwrap returns the cause.
func (e *outcomeError) Unwrap() error { return e.cause }

// outcomeIn returns the explicit outcome or panic in err's chain. If both are
// present, the outer one wins.
func outcomeIn(err error) (explicit *outcomeError, panicked *PanicError) {
	hasOutcome := errors.As(err, &explicit)
	if !errors.As(err, &panicked) || panicked == nil {
		return explicit, nil
	}
	var inner *outcomeError
	if hasOutcome && (!errors.As(panicked.Unwrap(), &inner) || inner != explicit) {
		return explicit, nil
	}
	return nil, panicked
}

// outcomeOf converts a handler's error to an outcome and its cause. The cause is logged
// and recorded on dead letters, and may be nil.
func outcomeOf(err error) (core.Outcome, error) {
	if err == nil {
		return core.Outcome{Kind: core.OutcomeAck}, nil
	}
	var explicit *outcomeError
	if !errors.As(err, &explicit) {
		return core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, err
	}
	o := core.Outcome{Kind: explicit.kind, After: explicit.after}
	cause := err
	if direct, ok := err.(*outcomeError); ok { //nolint:errorlint // strip only an outermost outcomeError, to keep any wrapping text
		cause = direct.cause
	}
	if cause != nil && o.Kind != core.OutcomeLeave {
		o.Cause = core.CauseError
	}
	return o, cause
}
