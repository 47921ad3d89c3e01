// SPDX-License-Identifier: Apache-2.0

// Package pulsar is the Apache Pulsar transport, built on pulsar-client-go.
//
// A retry asks the broker to redeliver the message. During a delay, the message waits
// unacked in the plugin. On shared and key_shared subscriptions the broker counts
// deliveries, and the host applies attempt limits to that count.
//
// # Message format
//
// The format matches RustStream's. Properties become headers, sorted by name, and the last repeat
// wins. These headers stand for message fields, and override properties of the same name:
//
//   - partition-key is the key.
//   - pulsar-ordering-key is the ordering key. If that is not UTF-8, the header is
//     pulsar-ordering-key-base64.
//   - pulsar-event-time is the event time in Unix milliseconds.
//   - null-value and pulsar-null-value are "true" for a null payload. Either one publishes a null.
//
// A message can have 4,096 headers. Publishing refuses invalid UTF-8 and repeated names, ignoring
// case. Dead letters encode such headers in x-longshore-headers.
//
// Three properties are hidden from handlers. x-longshore-schema-crc ties the header
// x-longshore-schema to its payload. x-longshore-size marks the chunks that longshore
// publishes. x-longshore-empty marks an empty message without headers, which other users of
// pulsar-client-go would drop. With compression, it marks every empty payload, which is sent as
// null.
//
// A dead letter keeps its payload, properties, keys and event time, and has no
// x-ruststream-retry-count. It gains the x-longshore-* headers. If they are missing, it also gains
// REAL_TOPIC and ORIGIN_MESSAGE_ID (ledger:entry:partition, plus :index in a batch).
//
// The plugin detects an Avro payload with its fields in another order than the publish option's schema
// only when it forwards within one endpoint and can reach admin_url.
//
// # Topics
//
// A name has up to 1,024 bytes. Its parts consist of letters, digits, "-", "_" and ".".
// "-partition-" is allowed only before a final number, which selects one partition. The tenant and
// namespace must exist. If a subscription is deleted while it is read, it is recreated at the
// earliest message, along with its topic if the broker allows that.
//
// Non-persistent topics do not support patterns, seeking, ack timeouts, delays or chunking, and
// cannot hold dead letters.
//
// The plugin creates dead_letter_subscription on each dead-letter topic, unless the service itself
// subscribes to that topic.
//
// # Retries at the broker
//
// The plugin uses no retry topics. The host owns retries, so a dead letter can go to any endpoint.
//
// Without local retries, an attempt or time limit needs a dead-letter destination and a shared or
// key_shared subscription, and RetryTo is refused. On the other types, Message.Attempt is 0.
//
// The broker's redelivery count is not exact. It resets when the broker restarts, the topic is
// unloaded, the last consumer leaves or the subscription seeks. A crash of the service does not
// raise it. It counts whole batches, and Pulsar's own clients batch by default, so a message can
// reach its limit early because others in its batch failed.
//
// The broker redelivers whole batches. The plugin skips the messages that it has acked or is still
// handling. It delays a retry by up to a second, so that a batch's failures return together.
//
// A nacked message waits for its delay in the plugin, so a restart redelivers it early.
//
// To report a stall, the plugin needs the broker's limit of unacked messages. Without admin_url, it
// can only guess at that limit, and only on the sole consumer of a shared subscription. Delayed
// messages can make that guess wrong.
//
// Pulsar also limits the total of unacked messages in a subscription. Each instance of a service
// can hold about 3,300 from an unpartitioned topic, so about 60 stalled instances reach that limit.
//
// # Backlog
//
// While the admin API is unreachable or denies access, the backlog is unknown and messages
// continue. The backlog counts a batch as one message, and leaves out delayed messages.
//
// # Deduplication
//
// To have the broker remove duplicate publishes:
//
//  1. Enable brokerDeduplicationEnabled on the broker.
//  2. Give each process its own producer_name, and leave batching off.
//  3. Set an increasing sequence_id option on all of the topic's messages. Reuse the id when you
//     repeat a publish.
//
// # Seeking
//
// A seek reconnects all of the subscription's consumers, which can then no longer ack their
// in-flight messages. To seek back to acked messages, enable retention at the broker.
//
// A seek to a time is inclusive, in milliseconds. A seek to a message moves only its partition, to
// the start of its batch. A waiting consumer may take over an exclusive subscription during a seek.
//
// # Connections
//
// If a broker disconnects or is silent for 15 to 23 seconds, the plugin tries the next one, with a
// backoff from 100 ms to 5 s. It resends unconfirmed publishes. It also resends acks, unless
// KeepOrder is set or the broker has closed the consumer, as for a seek or an unload. The client
// library can add about 15 seconds before delivery resumes.
//
// A broker takes 30 to 60 seconds to drop a silent consumer.
//
// A subscription is down while its topic is missing, or once no broker has served one of its
// partitions for 20 seconds.
//
// By default, Pulsar takes about 30 seconds to replace a crashed broker. A service that starts in
// that time exits, unless host.WithConnectLimit is raised.
//
// When a failover partition moves, Pulsar notifies both replicas at the same moment. The old one
// therefore cannot wait for its handlers.
//
// The old replica's running and prefetched messages are redelivered without using an attempt. A
// disconnect or a topic unload also cancels the handlers of a failover subscription, and with
// KeepOrder those of any ordered type. With KeepOrder, messages whose acks were not yet confirmed
// then run again, in order.
//
// A broker can send a failover partition's newest messages to its new replica before it rewinds to
// the older ones. With KeepOrder, the replica therefore checks that its first message directly follows
// the acked ones. If not, it subscribes again, which costs the broker's failover delay of one second.
// That can also happen at the start of a ledger, after compaction, or at a chunked message.
//
// Pulsar 4.0 can make a replica active, and then send it nothing until the next publish. If a durable
// subscription's partition has unacked messages and stays silent after a failover, the replica
// therefore subscribes again after five to ten seconds. If a consumer leaves at the moment that it
// becomes active, this recovery needs admin_url and unique consumer names.
//
// With KeepOrder, each consumer makes a round trip every three seconds to confirm its ownership. If
// one broker is silent for eight seconds, the whole subscription waits until it is disconnected.
//
// With read_compacted, a durable subscription acks cumulatively, because the compacted view ignores
// individual acks. It handles disconnects and failovers as with KeepOrder. Messages that follow an
// unreadable one or a duplicate chunk are acked individually, until the consumer is recreated. If
// compaction has removed a topic's last messages, they count as backlog until the next one is acked.
//
// If such a subscription is of type failover and starts after a gap, a short-lived reader checks that
// the broker has skipped nothing. The reader's subscription has the same name with a random suffix. If
// the check fails, acks are individual until the next failover or reconnect.
//
// # Caveats
//
// On exclusive and failover subscriptions, a retry also redelivers later messages. A topic without
// subscriptions keeps nothing. Corrupt messages and abandoned chunks stay unacked. See
// docs/reference/transports/pulsar.md.
//
// Unreadable messages keep the broker from deleting later data, and a shared subscription stops
// delivering at 50,000 unacked messages per consumer.
//
// On its own, pulsar-client-go acks some messages without delivering them: empty ones, corrupt
// ones, and those whose chunks arrive slowly. The plugin prevents this loss, but relies on details
// of the version in go.mod.
//
// Exclusive and failover subscriptions have at most 64 MiB in flight. The client library has these
// further limits:
//
//   - A message that lacks chunks after ten minutes is logged, but stays unacked and in memory. A
//     consumer cannot tell a slow message from one whose producer has failed.
//   - Encrypted batches use up the receiver queue, and can stall a partition until it reconnects.
//   - If a topic policy forbids a message's size or delay, the message is refused only once it is
//     alone in flight. Until then, the topic's unconfirmed publishes have an unknown outcome.
//   - Binary keys, such as Java's keyBytes, cannot be published. They are delivered and forwarded
//     as base64 text, with a warning. The warning covers only the first message of a batch.
package pulsar
