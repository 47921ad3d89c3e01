// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"
	"time"
)

// probeInterval is the least time between two measurements of the round trip.
const probeInterval = 100 * time.Millisecond

// roundTrip measures how long a plugin takes to apply acks, which is when their credit returns.
// It includes the round trip to the broker, if the plugin waits for that.
type roundTrip struct {
	samples [3]time.Duration
	taken   int
	sent    time.Time // when the latest probe was sent
	pending bool
}

// RoundTrip returns the shortest of the latest measurements, so that a pause of the plugin
// does not count. It is 0 until there are enough of them.
func (s *Source) RoundTrip() time.Duration {
	if s.conn == nil {
		return 0
	}
	return slices.Min(s.conn.roundTrip.samples[:])
}

// probe times a request that the plugin answers after the queued acks. It does so at most once per
// probeInterval, and only if the window is sized automatically.
func (c *conn) probe() {
	r := &c.roundTrip
	if c.window.workers == 0 || r.pending || c.state != connOpen || !c.out.hasAck() {
		return
	}
	now := time.Now()
	if r.sent.IsZero() {
		r.sent = now // skip the first interval: a short run needs no measurement
	}
	if now.Sub(r.sent) < probeInterval {
		return
	}
	r.sent, r.pending = now, true
	c.barrier(func() {
		r.samples[r.taken%len(r.samples)] = time.Since(r.sent)
		r.taken++
		r.pending = false
	})
}
