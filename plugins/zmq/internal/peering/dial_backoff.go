// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// The reconnect delay starts at 100 ms and doubles. Dialing an ipc socket is cheap, so
// its limit is lower: peers find a restarted listener within a second.
const (
	backoffFirst  = 100 * time.Millisecond
	backoffMaxTCP = 5 * time.Second
	backoffMaxIPC = 800 * time.Millisecond
)

// stableAfter is how long a connection must last to reset the backoff. Otherwise a peer
// that accepts and drops connections would be dialed ten times a second.
const stableAfter = time.Second

func newBackoff(a Address) backoff.Sequence {
	b := backoff.Sequence{First: backoffFirst, Limit: backoffMaxTCP, Jitter: 0.5, Stable: stableAfter}
	if a.Network == IPC {
		b.Limit = backoffMaxIPC
	}
	return b
}
