// SPDX-License-Identifier: Apache-2.0

package peering

import "sync/atomic"

// Counters holds totals since Start and current connection counts.
type Counters struct {
	Accepted     int64 // connections accepted by the listener
	Attached     int64 // successful handshakes, dialed or accepted
	Failed       int64 // failed handshakes
	TooMany      int64 // connections rejected because of MaxPeers
	Dropped      int64 // accepted peers that were closed because of an error
	AcceptErrors int64
	DialErrors   int64
	Peers        int // peers that are connected now
	Handshakes   int // accepted connections currently in the handshake
}

type counters struct {
	accepted, attached, failed, tooMany, dropped, acceptErrors, dialErrors atomic.Int64
}

// Counters returns the counters.
func (p *Peering) Counters() Counters {
	c := Counters{
		Accepted: p.counters.accepted.Load(), Attached: p.counters.attached.Load(), Failed: p.counters.failed.Load(),
		TooMany: p.counters.tooMany.Load(), Dropped: p.counters.dropped.Load(),
		AcceptErrors: p.counters.acceptErrors.Load(), DialErrors: p.counters.dialErrors.Load(),
	}
	_, c.Handshakes = p.slots.counts()
	p.mu.Lock()
	c.Peers = len(p.peers)
	p.mu.Unlock()
	return c
}
