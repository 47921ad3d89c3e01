// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// Send queues m for the next peer that has room and returns that peer. It waits until
// ctx ends, or for Config.PeerWait if no peer is connected. If it returns a fault, the
// ticket is not completed.
//
// The message is pinned to the peer. If the peer disconnects before the message is
// fully written, the ticket is refused before Detach returns.
func (p *Push) Send(ctx context.Context, m *core.Message, t sendqueue.Ticket) (*peering.Peer, *core.Fault) {
	t.Pinned = true
	start := time.Now()
	limit := time.NewTimer(p.config.PeerWait)
	defer limit.Stop()
	for {
		peer, changed, deadline, f := p.trySend(m, t, start)
		if peer != nil || f != nil {
			return peer, f
		}
		var expired <-chan time.Time
		if !deadline.IsZero() {
			limit.Reset(time.Until(deadline))
			expired = limit.C
		}
		select {
		case <-changed:
		case <-expired:
		case <-ctx.Done():
			return nil, canceledFault(m.Name, context.Cause(ctx))
		}
	}
}

// trySend queues m for a peer if it can. Otherwise it returns a fault, or a channel to
// wait on and an optional deadline.
func (p *Push) trySend(m *core.Message, t sendqueue.Ticket, start time.Time) (*peering.Peer, <-chan struct{}, time.Time, *core.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return nil, nil, time.Time{}, closedFault(m.Name)
	}
	if p.detaching == 0 && p.backlog.len() == 0 {
		if peer := p.dispatch(m, nil, t); peer != nil {
			return peer, nil, time.Time{}, nil
		}
	}
	var deadline time.Time
	if len(p.members) == 0 {
		deadline = p.backlog.deadline(&pending{queuedAt: start})
		if !deadline.After(time.Now()) {
			return nil, nil, deadline, noPeerFault("peer", p.config.Address(), m.Name, p.config.PeerWait)
		}
	}
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return nil, p.changed, deadline, nil
}

// wakeSenders makes blocked Send calls try again. p.mu must be held.
func (p *Push) wakeSenders() {
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}
