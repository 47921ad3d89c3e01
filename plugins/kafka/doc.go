// SPDX-License-Identifier: Apache-2.0

// Package kafka is the Apache Kafka transport, built on franz-go.
//
// A subscription is a member of a consumer group. For each partition, it commits the offset of the
// first unacked record. Kafka cannot redeliver a single record, so the host retries locally.
//
// A new group commits its start position before the service is ready, so an early crash skips
// nothing.
//
// # Record format
//
// Record headers keep their names, values and order. A null header value becomes empty, and a name
// that is not UTF-8 makes the message undecodable. The key follows as the header partition-key,
// unless it is null. A null record value becomes an empty payload with the header "null-value:
// true".
//
// # Fetching
//
// Fetches start at 512 KiB. They grow to 4 MiB while the subscription has to wait for them, as it
// does with a fast handler or a distant broker. Larger records and batches still arrive. A batch or
// an uncompressed response is always decoded whole, which takes about 200 extra bytes per record.
// Once slow partitions have 16 MiB waiting, the other partitions are not fetched either.
//
// Each subscription buffers up to about 32 MiB of records, plus one batch and one response from
// each broker.
//
// Each free place in the host's window goes to the partition with the fewest unacked records. A
// busy key can fill the window while the other partitions are empty. Their next record then waits
// for a few of that key's handlers, or for about a second if those are fast.
//
// # Large messages
//
// A message above max_message_size is compressed and sent alone, and the broker decides whether it
// fits. With "compression: none", publishing such a message fails.
//
// # Shutdown
//
// A commit cannot pass an unhandled record. If a later record of a partition has already started,
// shutdown therefore handles the earlier prefetched ones too. The partition's next owner then has
// nothing to repeat. This takes at most 10 seconds, or half of the shutdown timeout if that is
// shorter.
//
// # Readiness
//
// The service is not ready when half of the cluster's listed brokers have been silent for 15
// seconds, which suggests a lost controller quorum. It cannot detect the loss of dedicated
// controllers.
//
// # Backlog
//
// The reported backlog is the group's lag in offsets. It can exceed the number of unread messages,
// because compacted records and transaction markers have offsets too. It includes the records behind
// an open transaction, although read_committed delivers them only after the transaction has ended.
//
// # Hosted services
//
// For Aiven, set tls_ca, tls_cert and tls_key to the service's ca.pem, service.cert and
// service.key. Redpanda Cloud needs TLS and SCRAM. For a password login to Amazon MSK, use port
// 9096, TLS and "sasl: scram-sha-512". These settings are untested.
//
// # Caveats
//
// After a crash or a rebalance, all records after the last committed offset are delivered again,
// including those that were acked. See docs/reference/transports/kafka.md.
//
// A seek to a message's position moves only that message's partition.
package kafka
