// SPDX-License-Identifier: Apache-2.0

// Package fault builds the faults that are common to all transports.
package fault

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/longshore-go/longshore/core"
)

// Permanent returns a fault that retrying cannot fix.
func Permanent(code core.FaultCode, format string, args ...any) *core.Fault {
	return &core.Fault{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Transient returns a fault for an operation that may succeed on a retry. The fix argument is the
// advice for the user.
func Transient(code core.FaultCode, fix, format string, args ...any) *core.Fault {
	f := Permanent(code, format, args...)
	f.Transient, f.Diagnostics = true, []core.Diagnostic{{Fix: fix}}
	return f
}

// Closed returns the fault for the operation op on a closed endpoint.
func Closed(op string) *core.Fault {
	return &core.Fault{Code: core.FaultClosed, Message: op + ": the endpoint is closed"}
}

// Wrap converts err to a fault and prefixes its message with op. If err is already a
// fault, the result keeps its code, Transient flag and diagnostics.
func Wrap(op string, err error) *core.Fault {
	if f, ok := errors.AsType[*core.Fault](err); ok {
		c := *f
		c.Message = op + ": " + f.Message
		return &c
	}
	f := &core.Fault{Code: core.FaultUnavailable, Message: op + ": " + err.Error()}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		f.Code = core.FaultTimeout
	case errors.Is(err, context.Canceled):
		f.Code = core.FaultCanceled
	}
	return f
}

// maxName is the length in bytes at which names are truncated in messages.
const maxName = 80

// PublishTo returns the prefix for the message of a publish fault, without the colon.
// The host strips this prefix if its own error already names the destination.
func PublishTo(name string) string {
	if len(name) > maxName {
		name = name[:maxName] + "..."
	}
	return "publish to " + strconv.Quote(name)
}

// DisplayName formats an untrusted name for an error or log message. It quotes a name
// that is empty, too long or needs escaping, and truncates a long one.
func DisplayName(name string) string {
	if len(name) > maxName {
		return strconv.Quote(name[:maxName] + "...")
	}
	if q := strconv.Quote(name); name == "" || q[1:len(q)-1] != name {
		return q
	}
	return name
}
