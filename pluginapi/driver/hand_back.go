// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"
	"context"

	"github.com/longshore-go/longshore/pluginapi"
)

// OnHandBack sets the function that returns unhandled messages to the broker at a graceful
// shutdown. Without it they wait for their leases to expire, and so do their keys on a broker that
// locks those. Call OnHandBack before Poll. It has an effect only with [core.UnsettledOnTimeout].
//
// handBack is called once, after the last fetch and verdict. It gets the handles of the deliveries
// that the host has released or never started, oldest first. There may be none. Its error is logged.
// With Refunds, the deliveries that were never started go to Settle instead, as refunded requeues.
func (s *Subscription) OnHandBack(handBack func(ctx context.Context, handles []any) error) {
	s.handBack = handBack
}

var _ pluginapi.Finisher = leasedStream{}

// Finish sends the unsent acks, and then hands the other deliveries back to the broker. It skips the handles
// in the argument held: those await a retry, so their leases serve as the retry delay.
func (s leasedStream) Finish(ctx context.Context, held []any) {
	session, err := s.link.acquire()
	if err != nil {
		return
	}
	defer session.release()
	buf, sub := s.buffer, s.current.Load()
	handsBack := sub != nil && (sub.handBack != nil || buf.caps.Refunds) && buf.awaitIdle(ctx) == nil
	buf.settling.Lock()
	defer buf.settling.Unlock()
	buf.resendAcks(ctx, session)
	if !handsBack {
		return
	}
	handles, refunds := buf.takeUnsettled(held)
	var failure error
	callSettle(ctx, session, refunds, func(_ int, err error) { failure = err })
	if sub.handBack != nil {
		failure = cmp.Or(callDriver(buf.log, "OnHandBack", func() error { return sub.handBack(ctx, handles) }), failure)
	}
	if failure != nil {
		buf.log.Warn("messages were not handed back; they return when their leases expire", "count", len(handles)+len(refunds), "error", failure)
	}
}

// takeUnsettled stops tracking all deliveries. For each one, it returns either the driver's handle or a
// refund verdict. It skips the deliveries in the argument held.
func (buf *receiveBuffer) takeUnsettled(held []any) (handles []any, refunds []pluginapi.Verdict) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	for _, h := range held {
		buf.ledger.finish(h.(*entry))
	}
	for _, e := range buf.ledger.leased() {
		if buf.caps.Refunds && e.inWork() {
			refunds = append(refunds, refund(e.handle))
		} else {
			handles = append(handles, e.handle)
		}
		buf.ledger.finish(e)
	}
	buf.warnOfLastDeliveries()
	buf.next.Deliveries = nil // otherwise extendBuffered would extend their leases again
	return handles, refunds
}

// warnOfLastDeliveries logs how many buffered messages have reached the broker's delivery limit. The host
// has never seen them, so it can neither store them nor log a warning. buf.mu is held.
func (buf *receiveBuffer) warnOfLastDeliveries() {
	limit, count := buf.caps.MaxDeliveries, 0
	for i := range buf.next.Deliveries {
		if limit > 0 && !buf.caps.Refunds && buf.next.Deliveries[i].Attempt >= limit {
			count++
		}
	}
	if count > 0 {
		buf.log.Warn("unstarted messages have reached the broker's delivery limit, so it gives them up; raise that limit", "count", count, "limit", limit)
	}
}
