// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"sync/atomic"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// LossCounter counts messages that a transport discards without the host noticing, for
// example because a queue is full. Do not count a publish whose receipt reports the
// failure. The host shows the total in its health and metrics. It does not log the
// loss, so the transport should.
//
// The zero value is ready to use, and a nil counter ignores Add. It is safe for
// concurrent use.
type LossCounter struct {
	total   atomic.Uint64
	changed chan struct{}
}

// Add counts n lost messages. It never blocks, and may be called until [Conn.Close] returns.
func (c *LossCounter) Add(n int) {
	if c == nil || n <= 0 {
		return
	}
	c.total.Add(uint64(n))
	monitor.Signal(c.changed)
}

// Total returns the number of messages counted so far.
func (c *LossCounter) Total() uint64 {
	if c == nil {
		return 0
	}
	return c.total.Load()
}
