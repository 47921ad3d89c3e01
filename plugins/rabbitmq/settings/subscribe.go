// SPDX-License-Identifier: Apache-2.0

package settings

import "github.com/longshore-go/longshore/core"

// SubscribeOptions configures one subscription.
type SubscribeOptions struct {
	// Group names the queue of a subscription to exchange/key.
	Group string `json:"group,omitempty" doc:"The queue of a subscription to exchange/key."`
	// Bindings are further exchange/key patterns to bind the queue to.
	Bindings []string `json:"bindings,omitempty" doc:"Further exchange/key patterns to bind the queue to."`
	// Temporary reads exchange/key through a private queue that is deleted when the subscription
	// ends.
	//
	// It is refused on an exchange that divides messages among its queues, such as a
	// consistent-hash exchange. Without the configure permission, the plugin recognizes those only
	// by a numeric key.
	Temporary bool `json:"temporary,omitempty" doc:"Binds a private queue to exchange/key. The queue is deleted when the subscription ends."`
	// QueueType overrides the endpoint's QueueType.
	QueueType string `json:"queue_type,omitempty" enum:"quorum,classic" doc:"Overrides the endpoint's queue_type."`
	// DeliveryLimit is the quorum queue's delivery-limit, or -1 for none. If it is nil, queues that
	// AutoCreate creates get a limit of 1,000,000. Other queues are assumed to have RabbitMQ's
	// default of 20. On LavinMQ, you can set it instead of QueueType for a queue with a delivery
	// limit.
	DeliveryLimit *int `json:"delivery_limit,omitempty" min:"-1" max:"1000000" doc:"The quorum queue's delivery-limit, or -1 for none. If unset, 1000000 for queues that auto_create makes, and 20 for others."`
	// DeadLetterExchange declares that the queue has a dead-letter exchange. It does not configure
	// one.
	DeadLetterExchange bool `json:"dead_letter_exchange,omitempty" doc:"States that the queue has a dead-letter exchange."`
	// ConsumerTimeout declares the value of the broker's consumer_timeout. It does not change it. A
	// pause returns prefetched messages after half this time, if that is under 90 seconds.
	ConsumerTimeout core.Duration `json:"consumer_timeout,omitempty" default:"30m" min:"1s" doc:"States the broker's consumer_timeout."`
	// Prefetch sets a fixed limit on unacked messages. By default the limit follows the handler's
	// pace.
	//
	// The default limit stays within about two of the host's windows and 32 MiB of recent messages.
	// It cannot grow for a single active consumer of a RabbitMQ 3 quorum queue, so set Prefetch
	// there for batches or more speed.
	Prefetch int `json:"prefetch,omitempty" min:"1" max:"65535" doc:"Fixes the limit on unacked messages. By default the limit follows the handler's pace."`
}
