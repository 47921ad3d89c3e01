// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"os"
	"sync/atomic"
	"syscall"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// culpritID is one of the first messages that the workers take together.
const culpritID = workers / 2

// culprit makes one message kill the host.
type culprit struct {
	// Crowded delays the kill until all other workers are stuck in a neighbour's handler.
	Crowded bool
	// Received delays the kill until the host has received this many messages.
	Received int

	stuck atomic.Int64
}

// handle returns unless the message is the culprit or has to be stuck.
func (c *culprit) handle(h *host.Host, k *killer, id int) {
	switch {
	case id == culpritID:
		waittest.Within(2*waittest.Timeout, func() bool {
			return (!c.Crowded || c.stuck.Load() == workers-1) && counters(h).Received >= uint64(c.Received)
		})
		k.report(eventKill, anyTime)
		if err := syscall.Kill(os.Getpid(), syscall.SIGKILL); err != nil {
			panic(err)
		}
	case c.Crowded && id < workers:
		c.stuck.Add(1)
	default:
		return
	}
	select {}
}
