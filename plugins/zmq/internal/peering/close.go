// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// closeGrace is the time allowed for goroutines to exit after their connections are
// closed. Close stops lingering this long before the context's deadline. If the context
// ends anyway, Close waits this much longer.
const closeGrace = 100 * time.Millisecond

// CancelLinger makes a current or future Close stop waiting for queues and peers.
func (p *Peering) CancelLinger() { p.cancelLinger() }

// Close stops accepting and dialing. It waits up to Config.Linger, or until ctx ends,
// for the send queues to drain and the peers to disconnect. It then closes all
// connections and waits for every goroutine, and returns an error if some do not exit.
// Later calls wait for the first.
func (p *Peering) Close(ctx context.Context) error {
	p.StopListening()
	p.closeOnce.Do(func() { go p.shutdown(ctx) })
	if monitor.Await(ctx, p.closed) {
		return nil
	}
	// ctx has ended, so p.shutdown is now closing the connections. Give their goroutines time to exit.
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeGrace)
	defer cancel()
	if monitor.Await(grace, p.closed) {
		return nil
	}
	return fmt.Errorf("close the connections: %d of %d peers are still connected: %w", len(p.Peers()), p.counters.attached.Load(), context.Cause(ctx))
}

// shutdown does the work of the first Close call.
func (p *Peering) shutdown(ctx context.Context) {
	p.mu.Lock()
	p.closing = true
	p.mu.Unlock()
	peers := p.Peers()
	p.linger(ctx, peers)
	for _, peer := range peers {
		peer.Close(ErrClosed)
	}
	p.stopWatching()
	p.cancelLinger()
	p.goroutines.Wait()
	close(p.closed)
}

// linger drains all send queues in parallel.
func (p *Peering) linger(ctx context.Context, peers []*Peer) {
	limit := p.config.Linger
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)-closeGrace)
	}
	if limit <= 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(p.lingerCtx, cancel)()
	var all sync.WaitGroup
	for _, peer := range peers {
		all.Go(func() { peer.Out.Drain(ctx) })
	}
	all.Wait()
}
