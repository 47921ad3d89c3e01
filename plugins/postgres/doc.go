// SPDX-License-Identifier: Apache-2.0

// Package postgres is the transport that keeps topics and consumer groups in PostgreSQL 14 or later.
// Its manual is docs/reference/transports/postgres.md.
//
// Database calls time out after 20 seconds, which also detects a dead connection.
//
// # Design
//
// The queue is a set of SQL functions in the schema longshore_queue. The directory schema has each
// version's changes, so look for a function's latest definition. Only publish, publish_bytes,
// create_group, remove_group and the views are meant for other programs.
//
//  1. A publish inserts one row into the table messages for each group. It takes no lock that a
//     reader or another publisher waits for, except on its deduplication ID.
//  2. A claim admits the group's next messages to the table deliveries, and leases those that are
//     due. With KeepOrder, it leases a run of each key's oldest messages, and the key's others wait
//     until the whole run is settled.
//  3. A nack stores the handler's error with the message, and makes the delivery due after its delay.
//  4. An ack deletes both rows.
//
// After a restart or failover, acks of earlier deliveries are refused, because the handlers' writes may be
// lost. A subscription therefore returns those deliveries to the queue before it claims again.
//
// It first waits up to three seconds for its running handlers. Slower ones are cancelled if they
// could break key order.
//
// Idle subscriptions wait for a notification, and share one query that polls for them all. After a
// message, a subscription also claims at growing intervals. It skips the first of these claims while
// all its messages come with notifications.
//
// While a subscription keeps up, its acks wait up to 120 ms for each other, unless it has KeepOrder.
//
// Claims and acks hold an advisory lock on their group. Each is a single query with a small result,
// so a client that freezes or disappears cannot keep that lock.
//
// pgmq and MassTransit find the next rows with SKIP LOCKED from the start of an index. That slows
// down with each deleted row while a snapshot is held. Here every scan starts at a cursor instead.
// A cursor would skip a transaction that commits late, so it records which transactions were open,
// as PgQ does. Unlike PgQ, the transport needs no ticker, and no TRUNCATE that a backup would block.
//
// A publish stores a copy for each group so that an ack can delete its row. There is then no retention
// to configure and no log to trim. The price is that a new group cannot read the past.
//
// A group's lock is held until the commit is on disk. Otherwise a crash could undo a lease that
// another replica has seen.
//
// A key's messages are leased in one claim. A replica could otherwise receive the next one just after
// returning an earlier one.
//
// # Slow replicas
//
// Like a paused replica, a slow one without a fixed Window returns its prefetched messages after about
// one lease, if that cannot reorder them. That holds with KeepOrder on the publisher's key (WithKey),
// or with several workers and no key.
//
// # Backlog
//
// The backlog is an estimate above 100,000 messages. It leaves out delayed messages, unless more than
// 100,000 are waiting or 10,000 unread messages precede them.
//
// # Grants
//
// A migration copies the grants of the first form of publish to its new forms, and those of claim to
// all other new functions.
//
// # Caveats
//
// Keys are compared by a 64-bit hash, so two keys can, very rarely, wait for each other.
//
// Do not reset the schema's sequences, or give them a CACHE. A cursor relies on IDs that only grow,
// so messages would arrive seconds late and out of order.
//
// To remove the messages of a topic that has no group, such as a mistyped one, pass NULL as the group
// to remove_group.
//
// The plugin's publishes wait for the disk even if synchronous_commit is off, because a confirmed
// message must survive a crash. So does the creation of a group. The SQL functions use the setting of their caller.
//
// pgx's pool settings in the URL do not change the number of connections.
package postgres
