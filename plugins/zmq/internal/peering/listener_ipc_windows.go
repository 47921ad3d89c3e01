// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"

	"github.com/longshore-go/longshore/core"
)

// parseIPC refuses every ipc address. Replacing a stale socket file safely needs a lock on its
// directory, which Windows lacks.
func parseIPC(text, _ string) (Address, error) {
	return Address{}, &AddressError{Text: text, Reason: "ipc is not supported on Windows", Fix: "use a loopback address, such as tcp://127.0.0.1:5555"}
}

// listenIPC fails for an address that did not come from ParseAddress.
func listenIPC(_ context.Context, a Address) (*listener, *core.Fault) {
	_, err := parseIPC(a.String(), a.Path)
	return nil, &core.Fault{Code: core.FaultInvalid, Message: err.Error()}
}
