// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// closeGrace is the time allowed for goroutines to exit after their connections are
// closed. Close stops lingering this long before the context's deadline. If the context
// ends anyway, Close waits this much longer.
const closeGrace = 100 * time.Millisecond

// CancelLinger makes a current or future Close stop waiting for queues and peers.
func (p *Peering) CancelLinger() { p.cancelLinger() }

// Close stops accepting and dialing. It waits up to Config.Linger, or until ctx ends,
// for the send queues to drain and the peers to disconnect. Config.AwaitRead extends
// that wait. It then closes all connections and waits for every goroutine, and returns an
// error if some do not exit.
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
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-closeGrace))
		defer cancel()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.lingerCtx, cancel)()
	var all sync.WaitGroup
	for _, peer := range peers {
		all.Go(func() {
			if !p.drain(ctx, peer) {
				p.mu.Lock()
				defer p.mu.Unlock()
				p.unflushed = append(p.unflushed, peer.Remote)
			}
		})
	}
	all.Wait()
}

// drain waits for a peer to get its messages and disconnect. It reports false if the peer
// belongs in Unflushed.
func (p *Peering) drain(ctx context.Context, peer *Peer) bool {
	behind := p.config.AwaitRead && peer.Out.Unread()
	if behind {
		if err := peer.Out.AwaitRead(ctx, p.config.MaxStall); err != nil {
			return errors.Is(err, sendqueue.ErrStalled)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, p.config.Linger)
	defer cancel()
	peer.Out.Drain(ctx)
	if !behind || p.config.MaxStall > 0 {
		return true
	}
	// A peer that exits with unread bytes also empties the send buffer, but it resets the connection.
	err := peer.Out.Err()
	return err == nil || errors.Is(err, ErrDisconnected)
}

// Unflushed returns the addresses of the peers that had not read all their messages when Close
// stopped waiting for them. It is empty without Config.AwaitRead.
func (p *Peering) Unflushed() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(slices.Values(p.unflushed))
}
