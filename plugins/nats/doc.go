// SPDX-License-Identifier: Apache-2.0

// Package nats is the NATS JetStream transport, built on the jetstream package of nats.go.
//
// A subscription reads a subject through a pull consumer. To retry a message, the transport sends a
// nak, and the server delays the redelivery. The host enforces attempt limits using the server's
// delivery count.
//
// Messages that wait for a retry at the server count toward the consumer's max_ack_pending.
// Consumers that the plugin creates have no such limit, unless the stream or account sets one.
//
// # Header format
//
// All headers are NATS headers, and can repeat. Dead letters encode those that NATS cannot carry in
// x-longshore-headers. Every publish also moves the headers that start with "Nats-" there.
// Otherwise the server could discard a forwarded message or a dead letter as a duplicate.
//
// Headers must total less than 64 KiB. Publishing fails if a name has spaces, non-ASCII characters
// or separators such as "/". It also fails if a value has line breaks or surrounding spaces.
//
// host.WithDedupID sets Nats-Msg-Id. The stream then ignores messages with the same ID, for two
// minutes by default.
//
// # Existing consumers
//
// An existing consumer cannot have a backoff, priority groups or headers-only delivery. If its
// max_deliver is lowered too far while the service runs, the subscription is down until it is
// raised again.
//
// It must also be a pull consumer for exactly the subscription's subject, with explicit acks.
//
// If the consumer is deleted while the plugin runs, the plugin recreates it with the same
// configuration. The deliver policies new, last and last_per_subject then become the time at which
// the subscription opened.
//
// # Order
//
// A crash or a network fault can lose deliveries. With KeepOrder, the subscription then waits up to
// ack_wait for them, and restores their order. It gives up after a minute and logs a warning. It
// does not wait within a minute of another replica's reading.
//
// # Pauses
//
// A paused subscription keeps the messages that the host has already received, and runs them when
// it resumes. An open circuit breaker has the same effect.
//
// A pause closes the subscription's pull request. Messages that the host has not received yet get a
// nak so that other replicas get them, which counts as a delivery. A message that is in transit
// returns after the ack wait. With KeepOrder, or if one of them is a redelivery, the plugin keeps
// those messages instead, because a nak could reorder them.
//
// A pause never uses up max_deliver. On a consumer with that limit, the pull is left to expire,
// within 30 seconds. The plugin keeps any message whose next delivery would be its last.
//
// # Denied acks
//
// If the server denies an ack, the subscription stops reading and the service is not ready. When
// the permission returns, the plugin sends the denied acks again and continues. Expect some
// duplicates if it restarted meanwhile, or if other replicas could still read.
//
// # Streams in another account
//
//  1. In the account that has the streams, export $JS.API.> with "response_type: stream".
//  2. Import it under a prefix, and set api_prefix to that prefix. Use the prefix instead of
//     $JS.API in permissions.
//  3. Import $JS.ACK.> and the subjects that you publish to, as services with unchanged names.
//  4. Import $JS.EVENT.ADVISORY.>, so that the service can report the messages that the server
//     gives up on.
//
// # Synadia Cloud
//
// Use tls://connect.ngs.global and credentials_file. Set max_payload, stream_max_bytes and
// stream_replicas to fit your plan. These settings are untested.
//
// # Failover
//
// Reading resumes once the cluster has elected new leaders. Each request that was lost during the
// election adds up to ten seconds.
//
// If the cluster loses its majority, the service reports that it is not ready within 30 seconds.
//
// The plugin pings the server every second, and detects a dead connection within 11 seconds.
//
// # Caveats
//
// Messages that are unacked at a shutdown or crash are redelivered only after the consumer's ack
// wait, except after a graceful shutdown with KeepOrder.
// A stream's limits can delete messages that no consumer has read. See
// docs/reference/transports/nats.md.
//
// nats.go cannot read an empty message with a Status header, so publishing one is refused. If
// another client publishes one, it is reported, and slows the subscription until you delete it.
//
// If a consumer is edited to give weaker guarantees, the host checks its retry policy again. Dropping a message
// terminates it at the server. In a cluster, the limit on prefetched bytes is estimated from recent
// messages.
//
// Forwarded messages wait while their stream is missing, full, sealed, forbidden or leaderless. A
// message above the stream's max_msg_size or max_bytes fails without delaying the others.
package nats
