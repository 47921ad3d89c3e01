// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"time"

	"github.com/longshore-go/longshore/core"
)

// outcomeError is an error that says an outcome. Its text is its cause's.
type outcomeError struct {
	kind   core.OutcomeKind
	after  time.Duration
	snooze bool // a retry later that is not counted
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
	says := errors.As(err, &explicit)
	if !errors.As(err, &panicked) || panicked == nil {
		return explicit, nil
	}
	var inner *outcomeError
	if says && (!errors.As(panicked.Unwrap(), &inner) || inner != explicit) {
		return explicit, nil
	}
	return nil, panicked
}

// outcomeOf reads what a handler returned. The error is what is logged and put
// onto a dead letter; nil if the handler gave no cause.
func outcomeOf(err error) (core.Outcome, error) {
	if err == nil {
		return core.Outcome{Kind: core.OutcomeAck}, nil
	}
	var said *outcomeError
	if !errors.As(err, &said) {
		return core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, err
	}
	o := core.Outcome{Kind: said.kind, After: said.after}
	cause := err
	if direct, ok := err.(*outcomeError); ok { //nolint:errorlint // only the marker itself is taken off, wrapping around it is kept
		cause = direct.cause
	}
	if cause != nil && o.Kind != core.OutcomeLeave {
		o.Cause = core.CauseError
	}
	return o, cause
}
