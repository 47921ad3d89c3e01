// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// Wider returns the name of the first field in which c claims more than the argument
// bound does, or "" if there is none. The Ack, Reject and Unsettled modes have no
// ranking, so a nonzero mode counts as wider whenever it differs from the mode in
// bound.
func (c Capabilities) Wider(bound Capabilities) string {
	switch {
	case c.Ack != AckNone && c.Ack != bound.Ack:
		return "Ack"
	case c.Requeue > bound.Requeue:
		return "Requeue"
	case c.Requeue == RequeueDelayed && exceedsLimit(c.MaxDelay, bound.MaxDelay):
		return "MaxDelay"
	case c.Ack != AckNone && exceedsLimit(c.MaxHold, bound.MaxHold): // compare ack timeouts only if c has acks
		return "MaxHold"
	case c.Extend && !bound.Extend && bound.MaxHold != 0:
		return "Extend"
	case c.Reject != RejectNone && c.Reject != bound.Reject:
		return "Reject"
	case c.Counts > bound.Counts:
		return "Counts"
	case c.Counts != CountNone && !c.Recounts && bound.Recounts:
		return "Recounts"
	case c.Address != "" && c.Address != bound.Address:
		return "Address"
	case c.Unsettled != UnsettledLost && c.Unsettled != bound.Unsettled:
		return "Unsettled"
	case c.Durable && !bound.Durable:
		return "Durable"
	case c.Order > bound.Order:
		return "Order"
	case c.Rewinds && !bound.Rewinds:
		return "Rewinds"
	case c.Counts != CountNone && !c.Overcounts && bound.Overcounts:
		return "Overcounts"
	case c.Counts != CountNone && exceedsLimit(c.MaxDeliveries, bound.MaxDeliveries):
		return "MaxDeliveries"
	case c.Exclusive && !bound.Exclusive:
		return "Exclusive"
	case c.OrdersKeys && !bound.OrdersKeys:
		return "OrdersKeys"
	case c.Refunds && !bound.Refunds:
		return "Refunds"
	}
	return ""
}

// exceedsLimit reports whether limit > bound, where 0 means unlimited for both.
func exceedsLimit[T time.Duration | uint32](limit, bound T) bool {
	return bound != 0 && (limit == 0 || limit > bound)
}
