// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// Ready waits until every dialed address has sent a subscription, so that later
// messages reach all of them. It fails after Config.PeerWait or when ctx ends. If the
// endpoint binds, it returns at once.
func (p *Pub) Ready(ctx context.Context) error {
	if p.config.Dials == 0 {
		return nil
	}
	limit := time.NewTimer(p.config.PeerWait)
	defer limit.Stop()
	select {
	case <-p.ready:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-limit.C:
		return fault.Transient(core.FaultUnavailable, "start the subscriber, or correct the address",
			"no connected subscriber at %s after %v", p.config.Address(), p.config.PeerWait)
	}
}

// Close stops accepting messages. It waits up to Config.Linger, or until ctx ends, for
// the backlog to empty, and refuses the rest. It does not drain the peers' queues.
func (p *Pub) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.config.Linger)
	defer cancel()
	p.mu.Lock()
	p.closing = true
	pumping := p.pumping
	p.mu.Unlock()
	if pumping {
		select {
		case <-p.drained:
		case <-ctx.Done():
		}
	}
	p.mu.Lock()
	unsent := p.backlog.takeAll()
	p.mu.Unlock()
	monitor.Signal(p.wake)
	p.running.Wait()
	refuseClosed(unsent)
}

// Totals returns the number of messages dropped for lack of room, and the number that
// were still queued when their subscriber disconnected. A message counts once for each
// subscriber that missed it.
func (p *Pub) Totals() (dropped, lost uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.losses.dropped, p.losses.lost
}
