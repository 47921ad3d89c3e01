// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"os"
	"sync/atomic"
	"syscall"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// culpritID is among the first messages, which the workers handle concurrently.
const culpritID = workers / 2

// culprit makes one message kill the host.
type culprit struct {
	// Crowded delays the kill until all other workers are blocked in their handlers.
	Crowded bool
	// Received delays the kill until the host has received this many messages.
	Received int

	stuck atomic.Int64
}

// handle kills the process if id is the culprit. If Crowded is set, it blocks on the other first messages.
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
