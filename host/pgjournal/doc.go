// SPDX-License-Identifier: Apache-2.0

// Package pgjournal keeps a service's journal in PostgreSQL 14 or later, where all of its replicas
// share retries, held keys, dead letters and replays. Pass the result of [Open] to
// [host.WithJournal].
//
// The journal also has an outbox and an inbox. [Journal.Tx] and [host.Publisher.PublishTx] publish
// within the application's own transaction. Under the [host.Inbox] rule, a handler does its
// database work in [InboxTx] or [InboxSQLTx], and a duplicate message has no effect.
//
// # Replicas
//
// Each running host renews a lease once a second. When one has been silent for 10 seconds, another
// ends its open transactions and releases its claims. If it was only stalled, it starts no more of
// those, its late results are ignored, and it joins again.
//
// A replica that cannot reach the database hands its KeepOrder and inbox subscriptions over to the
// others. On Kafka and Pulsar, it rejoins once the database has worked for 10 seconds, so that one
// successful heartbeat causes no rebalance.
//
// A failover to an asynchronous standby can undo a handler's commit. A retry's result therefore
// counts only on the server that it was claimed from, which is recognized by its start time. As a
// consequence, a plain restart of the database also repeats the retries that were in flight.
//
// # Caveats
//
// All replicas of a service must use one database role, or roles with pg_signal_backend, so that
// they can end each other's transactions. Services that share a database are kept apart by name,
// not by privileges. Messages are not encrypted.
//
// A backup or another long transaction does not slow the outbox, unless over 4,096 destinations or
// keys have a backlog.
package pgjournal
