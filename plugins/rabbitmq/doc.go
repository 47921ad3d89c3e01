// SPDX-License-Identifier: Apache-2.0

// Package rabbitmq is the RabbitMQ transport, built on amqp091-go.
//
// A name is either a queue, such as orders, or an exchange and a routing key, such as
// events/order.created. With a journal, retries are local by default. Without one, the host requeues
// a message on a quorum queue, which counts deliveries. Classic queues do not, so with an attempt limit
// the host retries by publishing a copy that carries the count.
//
// # Header format
//
// The headers content-type, content-encoding, correlation-id, reply-to, message-id, amqp-type and
// amqp-app-id map to AMQP properties. Others go in the header table. Published names cannot repeat
// or exceed 255 bytes, and all headers must fit in 124 KiB.
//
// In a delivery, numbers become text and tables become JSON. CC arrives as amqp-cc, and the user id
// as amqp-user-id. x-delivery-count is removed. If names differ only in case, all but one move into
// x-longshore-headers.
//
// Copies, dead letters and forwarded messages keep the original's header types, priority and
// timestamp. Only copies keep its TTL.
//
// # Retries at the broker
//
// Without local retries, a delayed retry from a quorum queue waits unacked, so the delay must be
// shorter than the consumer timeout. Startup refuses an attempt limit above the delivery limit. If
// there is no attempt limit, retries are local. A message that runs out of attempts and has no
// dead-letter destination is rejected, so that a dead-letter exchange gets it. Startup refuses
// a subscription with no journal, dead-letter destination or dead_letter_exchange option, unless it is lossy.
//
// Without a journal, a message that waits for its destination or for a local retry is republished
// to the end of its queue when it nears the delivery limit. Under KeepOrder, so are the messages
// behind it.
//
// Publishing a copy needs write permission on amq.default. So does a circuit breaker without a
// journal, which republishes a failed probe that is near the delivery limit.
//
// # Consumer timeout
//
// A handler has overrun the timeout if the broker takes its message back after consumer_timeout, or
// takes the same message back twice. Until the service restarts, redelivered messages are then stored
// in the journal before they run. On a classic queue, only those whose handlers were running are stored.
//
// # Replies
//
// A reply to a missing queue is refused as not found, which the host takes to mean that the requester
// has left. auto_create never creates a reply queue. A correlation ID may be binary.
//
// With direct reply-to, the broker discards a reply to a client that has left, and nothing is logged.
//
// # Prefetch
//
// The prefetch count adapts to the handler. Set the prefetch option to a fixed count in these cases:
//
//   - Long jobs can follow many quick ones, or share a key and so run one at a time. Prefetched jobs
//     could then reach the consumer timeout before they start.
//   - Large messages can follow many small ones. RabbitMQ cannot limit prefetched bytes.
//   - Long jobs come from a RabbitMQ 3 quorum queue, where the count starts at 16 plus two per worker.
//
// # Pauses
//
// When a subscription is paused or its circuit breaker opens, it keeps its prefetched messages at
// first. After 90 seconds, it returns them to a quorum queue so that other replicas can take them.
// That counts once toward each message's delivery limit. If the queue is classic or one of the
// messages is a redelivery, they return only at the consumer timeout. The subscription stops
// consuming once it has given its messages back.
//
// # Order
//
// With KeepOrder, a replica starts messages only if the broker has answered within the heartbeat
// timeout. Otherwise it cancels its handlers, because another replica may have their messages.
//
// A quorum queue puts returned messages behind those that were returned earlier. A replica that
// takes over therefore prefetches all of its predecessor's messages. Their order can change if it
// stops before that, or once they have used half of their delivery limit.
//
// All routing keys of an exchange are published on one channel, to keep their order.
//
// # Connections
//
// With the default heartbeat, the plugin detects a dead connection within 15 seconds.
//
// If the service's node loses the cluster's majority, the service is not ready within 20 seconds. If
// a subscription's queue or exchange is deleted, that subscription is down until it is declared
// again.
//
// # OAuth 2
//
// When the token in password_file is replaced, open connections switch to it within two seconds and
// keep their unacked messages. If the broker refuses the token, the service is not ready until the
// file holds a valid one.
//
// # Caveats
//
// An AMQP client cannot query a queue's delivery limit, dead-letter exchange or consumer timeout,
// so you must declare them in the subscription's options. See docs/reference/transports/rabbitmq.md.
//
// The plugin can check a queue's type only if its name is under about 140 bytes, and an exchange's
// type only with the configure permission. If it knows that an exchange routes by headers, an
// unroutable message fails without delaying the others. On LavinMQ it cannot check types, so it
// does not refuse a stream.
//
// "longshore sub" refuses an exchange that divides its messages among queues, because it would take
// them from other consumers. Its user needs the configure permission for that check.
//
// If one of an exchange's bound queues is full, each repeated publish gives the other queues a
// duplicate. If one has no leader, all publishing to the exchange is delayed.
//
// The delay between such tries therefore grows to five minutes. If the routing key is chosen per
// message, each try uses an attempt instead.
//
// A message larger than the queue's max-length-bytes never fits, so it blocks the outgoing messages
// behind it.
//
// If a change of leader interrupts a change of the prefetch, the plugin reconnects after 25
// seconds, and unacked messages are redelivered.
package rabbitmq
