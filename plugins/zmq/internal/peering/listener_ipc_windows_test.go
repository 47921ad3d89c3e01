// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/freeport"
)

// bindAddresses returns an address of each network.
func bindAddresses(t *testing.T) []string {
	return []string{fmt.Sprintf("tcp://127.0.0.1:%d", freeport.Hold(t))}
}

func TestIPCIsRefused(t *testing.T) {
	checkAddresses(t, []addressCase{
		{text: "ipc://x.sock", reason: "not supported on Windows"},
		{text: "ipc://x.sock", bind: true, reason: "not supported on Windows"},
	})
}
