// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// displayName formats an untrusted name for an error message.
func displayName(name string) string { return fault.DisplayName(name) }

// fault converts r to a permanent fault of the operation op.
func (r *refusal) fault(op string) *core.Fault {
	return &core.Fault{
		Code: core.FaultInvalid, Message: op,
		Diagnostics: []core.Diagnostic{{Path: "name", Message: r.message, Fix: r.fix}},
	}
}

// wrapFault converts err to a fault and prefixes its message with op.
func wrapFault(op string, err error) *core.Fault { return fault.Wrap(op, err) }
