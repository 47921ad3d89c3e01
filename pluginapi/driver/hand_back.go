// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"

	"github.com/longshore-go/longshore/pluginapi"
)

// OnHandBack sets the function that returns unhandled messages to the broker at a graceful
// shutdown. Without it they wait for their leases to expire, and so do their keys on a broker that
// locks those. Call OnHandBack before Poll. It has an effect only with [core.UnsettledOnTimeout].
//
// handBack is called once, after the last fetch and verdict. It gets the handles of the deliveries
// that the host has released or never started, oldest first. There may be none. Its error is logged.
func (s *Subscription) OnHandBack(handBack func(ctx context.Context, handles []any) error) {
	s.handBack = handBack
}

var _ pluginapi.Finisher = leasedStream{}

// Finish sends the unsent acks, and then hands back the other deliveries. Those in held keep their
// leases, which stand in for their retry delays.
func (s leasedStream) Finish(ctx context.Context, held []any) {
	session, err := s.link.acquire()
	if err != nil {
		return
	}
	defer session.release()
	buf, sub := s.buffer, s.current.Load()
	handsBack := sub != nil && sub.handBack != nil && buf.awaitIdle(ctx) == nil
	buf.settling.Lock()
	defer buf.settling.Unlock()
	buf.resendAcks(ctx, session)
	if !handsBack {
		return
	}
	handles := buf.takeUnsettled(held)
	if err := callDriver(buf.log, "OnHandBack", func() error { return sub.handBack(ctx, handles) }); err != nil {
		buf.log.Warn("messages were not handed back; they return when their leases expire", "count", len(handles), "error", err)
	}
}

// takeUnsettled forgets all deliveries, and returns the driver's handles of those that are not in held.
func (buf *receiveBuffer) takeUnsettled(held []any) (handles []any) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	for _, h := range held {
		buf.ledger.finish(h.(*entry))
	}
	for _, e := range buf.ledger.leased() {
		handles = append(handles, e.handle)
		buf.ledger.finish(e)
	}
	buf.next.Deliveries = nil // or extendBuffered would lease them again
	return handles
}
