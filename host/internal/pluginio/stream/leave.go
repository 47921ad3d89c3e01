// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/longshore-go/longshore/core"
)

// spareDeliveries is how far a message must be below its delivery limit for Leave to give it back.
const spareDeliveries = 3

// The faults with which Leave ends a stream.
var (
	// ErrLeftGroup means that the stream must stay closed until the journal is back. Otherwise the
	// broker would assign keys to it again.
	ErrLeftGroup = &core.Fault{
		Code: core.FaultUnavailable, Transient: true,
		Message: "this replica was cut off from its journal and has left its messages to the others; it rejoins when the journal is stable",
	}
	// ErrSteppedBack means that the stream must be reopened at once, because a queue without
	// consumers can expire. The new consumer is then a standby, after the other replicas' consumers.
	ErrSteppedBack = &core.Fault{
		Code: core.FaultUnavailable, Transient: true,
		Message: "this replica is cut off from its journal, so it lets another become the queue's active consumer",
	}
)

// Leave ends the stream, so that the broker gives its messages to other replicas. It returns the
// stream's fault. If leaving would not help or could lose messages, it does nothing and returns nil.
func (s *Source) Leave() *core.Fault {
	c := s.conn
	if c == nil || c.ended() || s.intake != intakeOpen || !c.keepsMessagesAfterClose() {
		return nil
	}
	var fault *core.Fault
	blocksOthers := !slices.ContainsFunc(c.Profiles, locksNoKeys)
	switch {
	case blocksOthers, !slices.ContainsFunc(c.Profiles, keepsNoOrderAcrossReplicas):
		fault = ErrLeftGroup
	case c.ownership.required && !slices.ContainsFunc(c.Profiles, needsItsConsumer):
		fault = ErrSteppedBack
	default:
		return nil
	}
	c.detach(nil)
	s.advance(Ended, fault)
	return fault
}

// locksNoKeys reports whether other replicas can work without waiting for this replica's unacked messages.
func locksNoKeys(c core.Capabilities) bool { return !c.OrdersKeys || c.Exclusive }

// needsItsConsumer reports whether a queue's consumer must not close even for a moment. No capability
// marks a queue that is deleted with its last consumer, so any queue that does not count deliveries qualifies.
func needsItsConsumer(c core.Capabilities) bool {
	return c.Unsettled != core.UnsettledOnDisconnect || c.Exclusive || c.Counts != core.CountNative
}

// keepsMessagesAfterClose reports whether the source is durable, and no message is near its
// delivery limit.
func (c *conn) keepsMessagesAfterClose() bool {
	deliveries := uint64(1)
	for i := c.window.first; i != nil; i = i.next {
		if i.frame != nil {
			deliveries = max(deliveries, uint64(i.Delivery().Attempt))
		}
	}
	return !slices.ContainsFunc(c.Profiles, func(p core.Capabilities) bool {
		return !p.Durable || p.MaxDeliveries > 0 && deliveries+spareDeliveries > uint64(p.MaxDeliveries)
	})
}
