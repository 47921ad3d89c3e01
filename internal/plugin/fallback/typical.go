// SPDX-License-Identifier: Apache-2.0

package fallback

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// own duplicates the constant hosttest.Own, because services must not link that test package.
const own = "own"

// Group returns the capabilities of a stream file that a consumer group reads.
func Group() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, Address: own,
		Unsettled: core.UnsettledOnResume, Durable: true, Order: core.OrderTotal,
	}
}

// Kafka returns the capabilities of a Kafka consumer group.
func Kafka() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckCumulative, Unsettled: core.UnsettledOnRebalance, Durable: true, Order: core.OrderPerScope, FansOut: true,
	}
}

// NATS returns the capabilities of a JetStream consumer with the default ack wait.
func NATS() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops,
		Unsettled: core.UnsettledOnTimeout, MaxHold: 30 * time.Second, Extend: true,
		Counts: core.CountNative, Overcounts: true, Durable: true, FansOut: true,
	}
}

// RabbitMQ returns the capabilities of a quorum queue with the broker's default limits.
func RabbitMQ() core.Capabilities {
	const consumerTimeout = 30 * time.Minute
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxDelay: consumerTimeout, MaxHold: consumerTimeout, Reject: core.RejectDrops,
		Counts: core.CountNative, Overcounts: true, MaxDeliveries: 21, Address: own, Unsettled: core.UnsettledOnDisconnect, Durable: true,
	}
}

func postgres() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops,
		Unsettled: core.UnsettledOnTimeout, MaxHold: 30 * time.Second, Extend: true,
		Counts: core.CountNative, Overcounts: true, Durable: true, FansOut: true, OrdersKeys: true,
	}
}

// sqs returns the capabilities of a queue with a redrive policy whose limit is never reached.
func sqs() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxDelay: 12 * time.Hour, Reject: core.RejectDeadLetters,
		Unsettled: core.UnsettledOnTimeout, MaxHold: 30 * time.Second, Extend: true,
		Counts: core.CountNative, Overcounts: true, Durable: true, Address: own, OrdersKeys: true,
	}
}

func sharedTopic() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, Unsettled: core.UnsettledOnDisconnect, Durable: true,
	}
}

func session() core.Capabilities {
	return core.Capabilities{Ack: core.AckSingle, Address: own, Unsettled: core.UnsettledOnResume, Durable: true, Order: core.OrderTotal}
}

func stream() core.Capabilities { return core.Capabilities{Address: own, Order: core.OrderTotal} }
