// SPDX-License-Identifier: Apache-2.0

package hostlink

import "time"

// MinDelayError is a handler's error whose retry waits for at least Delay. Unlike host.RetryAfter,
// it never shortens the backoff. Wrap it in host.Retry.
type MinDelayError struct {
	Delay time.Duration
	Err   error
}

func (e *MinDelayError) Error() string { return e.Err.Error() }

func (e *MinDelayError) Unwrap() error { return e.Err }

// HandlerDownError is a handler's error that means that its program cannot start. The message waits
// as in any other outage, without using an attempt, and the host is not ready.
type HandlerDownError struct {
	Reason string
	// Recovered reports whether the program has started since, which must not need another message.
	// It must be safe for concurrent use.
	Recovered func() bool
}

func (e *HandlerDownError) Error() string { return e.Reason }

// Summary implements [OutputError].
func (e *HandlerDownError) Summary(Token) string { return "command cannot start" }

// OutputError is a handler's error whose text quotes the output of a command or a server. That output
// can contain the handler's credentials, so only the log and stored errors have it.
type OutputError interface {
	error
	// Summary describes the failure without the output, for the readers of a published dead letter.
	Summary(Token) string
}

// StackError is an OutputError that has the end of its program's output. A stored dead letter
// keeps that in place of a panic's stack.
type StackError interface {
	OutputError
	Stack(Token) string
}
