// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"time"

	"github.com/longshore-go/longshore/internal/backoff"
)

// A peer that does not answer is dialed after 100 ms, then after twice as long
// each time. A file on this machine costs nothing to dial, so the one that
// listens there again has its peers within a second.
const (
	backoffFirst   = 100 * time.Millisecond
	backoffLastTCP = 5 * time.Second
	backoffLastIPC = 800 * time.Millisecond
)

// settled is how long a peer stays before the pauses begin from the first again:
// one that takes connections and drops them is not dialed ten times a second.
const settled = time.Second

// newBackoff returns the delays between dials of an address.
func newBackoff(a Address) backoff.Sequence {
	b := backoff.Sequence{First: backoffFirst, Limit: backoffLastTCP, Jitter: 0.5, Stable: settled}
	if a.Network == IPC {
		b.Limit = backoffLastIPC
	}
	return b
}
