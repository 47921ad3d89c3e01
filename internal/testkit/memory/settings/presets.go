// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// These functions return typical capability sets, which a test can adjust. All but
// CountingTopic deliver in order.

// Queue supports ack, immediate requeue and reject, but has no delivery count.
func Queue() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDrops,
		Address: Own, Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderTotal,
	}
}

// CountingTopic has a delivery count and delayed requeue, but no reject and no retry
// address.
func CountingTopic() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative,
		Unsettled: core.UnsettledOnDisconnect, Durable: true,
	}
}

// CountingQueue is Queue with a delivery count.
func CountingQueue() core.Capabilities {
	c := Queue()
	c.Counts = core.CountNative
	return c
}

// DelayQueue is Queue with delayed requeue.
func DelayQueue() core.Capabilities {
	c := Queue()
	c.Requeue = core.RequeueDelayed
	return c
}

// Log has only cumulative acks, like a log with offsets.
func Log() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckCumulative, Unsettled: core.UnsettledOnDisconnect, Durable: true, Order: core.OrderTotal,
	}
}

// Session supports only acks. Unacked messages are redelivered when the session
// resumes.
func Session() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Address: Own, Unsettled: core.UnsettledOnResume, Durable: true, Order: core.OrderTotal,
	}
}

// Lease redelivers a message that is not acked within 30 s.
func Lease() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, MaxHold: 30 * time.Second, Address: Own,
		Unsettled: core.UnsettledOnTimeout, Durable: true, Order: core.OrderTotal,
	}
}

// Stream has no acks.
func Stream() core.Capabilities {
	return core.Capabilities{Address: Own, Order: core.OrderTotal}
}
