// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
)

// toFault converts err to a fault. If err wraps a fault, the result is a copy of that
// fault. Unless the copy has diagnostics, its message becomes the full text of err. Any
// other error gets the code timeout, canceled or internal, and a message that starts
// with op.
func toFault(op string, err error) *core.Fault {
	if f, ok := errors.AsType[*core.Fault](err); ok && f != nil {
		c := *f
		if c.Code == core.FaultUnspecified {
			c.Code = core.FaultInternal
		}
		if len(c.Diagnostics) == 0 {
			c.Message = err.Error()
		}
		return &c
	}
	f := &core.Fault{Code: core.FaultInternal, Message: fmt.Sprintf("%s: %v", op, err)}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		f.Code, f.Transient = core.FaultTimeout, true
	case errors.Is(err, context.Canceled):
		f.Code, f.Transient = core.FaultCanceled, true
	}
	return f
}

// Limits on the fault text sent to the host, in bytes. A transport's error may quote a
// whole message, which could flood the host's log or exceed the frame limit.
const (
	maxFaultText   = 4 << 10
	maxDiagnostics = 64
	maxFieldText   = 1 << 10 // limit for short fields, such as Report.Position
)

// truncateFault returns f if it is within the limits, and otherwise a truncated copy.
func truncateFault(f *core.Fault) *core.Fault {
	if f == nil || withinFaultLimits(f) {
		return f
	}
	c := *f
	c.Message = truncate(c.Message, maxFaultText)
	c.Diagnostics = nil
	for _, d := range f.Diagnostics[:min(len(f.Diagnostics), maxDiagnostics)] {
		c.Diagnostics = append(c.Diagnostics, core.Diagnostic{
			Path: truncate(d.Path, maxFieldText), Message: truncate(d.Message, maxFieldText), Fix: truncate(d.Fix, maxFieldText),
		})
	}
	return &c
}

func withinFaultLimits(f *core.Fault) bool {
	if len(f.Message) > maxFaultText || len(f.Diagnostics) > maxDiagnostics {
		return false
	}
	for i := range f.Diagnostics {
		d := &f.Diagnostics[i]
		if max(len(d.Path), len(d.Message), len(d.Fix)) > maxFieldText {
			return false
		}
	}
	return true
}

// truncate shortens s to at most limit bytes without splitting a character.
func truncate(s string, limit int) string {
	const ellipsis = "..."
	if len(s) <= limit {
		return s
	}
	end := limit - len(ellipsis)
	for end > 0 && !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + ellipsis
}

func newFault(code core.FaultCode, format string, args ...any) *core.Fault {
	return &core.Fault{Code: code, Message: fmt.Sprintf(format, args...)}
}

// outOfOrderFault returns the fault for a call that the host made out of order. hint
// explains the correct order.
func outOfOrderFault(call, hint string) *core.Fault {
	return newFault(core.FaultConflict, "%s is out of order: %s", call, hint)
}

// contractFault returns the fault for a transport that violates the contract. subject
// names the call or subscription at fault, and path names the invalid field.
func contractFault(subject, path, problem, fix string) *core.Fault {
	return &core.Fault{
		Code:        core.FaultInternal,
		Message:     subject + " breaks the transport contract",
		Diagnostics: []core.Diagnostic{{Path: path, Message: problem, Fix: fix}},
	}
}
