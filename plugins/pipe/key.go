// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/streamkey"
)

// broadcast is the message name for lines without a key. Every subscription receives
// them.
const broadcast = "broadcast"

func keyFault(op, key string) *core.Fault {
	return &core.Fault{
		Code:        core.FaultInvalid,
		Message:     op,
		Diagnostics: []core.Diagnostic{{Path: "name", Message: quote(key) + " is not a valid stream key", Fix: streamkey.Fix}},
	}
}
