// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"errors"

	"github.com/longshore-go/longshore/host"
)

// The exit statuses of a service.
const (
	ExitOK              = 0
	ExitInternal        = 1 // a bug, an output error, or any error not listed here
	ExitUsage           = 2 // wrong arguments, or an error in the service file
	ExitStart           = 3 // startup failed before any message was delivered
	ExitEndpoint        = 4 // an endpoint was lost permanently, such as a closed standard output
	ExitShutdownTimeout = 5 // the shutdown lost messages, or timed out with work unfinished
	ExitHandler         = 6 // a fail_fast outcome stopped the service, or lines of standard input failed
)

// ErrShutdownTimeout means that an application's requests, setup or cleanup outlasted the shutdown timeout.
var ErrShutdownTimeout = errors.New("shutdown timed out")

// UsageError reports an invalid argument or setting.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// JournalError reports that the journal cannot be opened.
type JournalError struct{ Err error }

func (e *JournalError) Error() string { return e.Err.Error() }
func (e *JournalError) Unwrap() error { return e.Err }

// ExitStatus returns the exit status for a result of [Run].
func ExitStatus(err error) int {
	if aborted, ok := errors.AsType[*host.SignalError](err); ok {
		return aborted.ExitCode()
	}
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, new(*UsageError)):
		return ExitUsage
	case errors.As(err, new(*host.HandlerError)):
		return ExitHandler
	case errors.As(err, new(*host.EndpointError)):
		return ExitEndpoint
	case errors.As(err, new(*host.AbandonedError)):
		return ExitShutdownTimeout
	case errors.As(err, new(*host.StartError)), errors.As(err, new(*JournalError)):
		return ExitStart
	case errors.Is(err, ErrShutdownTimeout):
		return ExitShutdownTimeout
	case errors.As(err, new(*host.FailedLinesError)):
		return ExitHandler
	}
	return ExitInternal
}
