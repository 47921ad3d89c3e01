// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"os"
	"sync/atomic"
	"syscall"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// culpritID is the ID of the message that kills the host. It is low enough to be in the first concurrent batch.
const culpritID = workers / 2

// culprit configures a handler that kills the host when it gets the message culpritID.
type culprit struct {
	// BusyWorkers delays the kill until all other workers are blocked in their handlers.
	BusyWorkers bool
	// Received delays the kill until the host has received this many messages.
	Received int

	stuck atomic.Int64
}

// handle kills the process if id is culpritID. With BusyWorkers, it blocks the handlers of the other workers.
func (c *culprit) handle(h *host.Host, k *killer, id int) {
	switch {
	case id == culpritID:
		waittest.Within(2*waittest.Timeout, func() bool {
			return (!c.BusyWorkers || c.stuck.Load() == workers-1) && counters(h).Received >= uint64(c.Received)
		})
		k.report(eventKill, anyTime)
		if err := syscall.Kill(os.Getpid(), syscall.SIGKILL); err != nil {
			panic(err)
		}
	case c.BusyWorkers && id < workers:
		c.stuck.Add(1)
	default:
		return
	}
	select {}
}
