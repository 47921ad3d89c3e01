// SPDX-License-Identifier: Apache-2.0

// Package journal stores a host's delayed retries, scheduled messages and dead letters in a
// SQLite file, so that they survive a crash. It does not need cgo.
//
// Pass the result of [Open] to [host.WithJournal]. Use [OpenAdmin] to inspect and change
// the contents, whether or not the host is running.
//
// # Retries
//
// A retry is either a copy, which the host publishes when it is due, or a local retry, which
// returns to its own subscription. Both kinds take their IDs from one sequence, and [Admin]
// lists and changes them together.
//
// Local retries with the same order key form a line, and are handled in the order they were
// stored. Only the first can be due, and the others are held. A dead letter can hold a key
// too, until it is replayed successfully, deleted or expired.
//
// A local retry can await a destination instead of its due time. The journal counts such retries
// for each destination, and returns the oldest first when the host asks for them.
//
// If the host crashes between storing a retry and acking the message, the broker redelivers it. If
// that delivery fails too, the journal recognizes its position, such as a Kafka offset, and keeps one
// retry. MQTT and RabbitMQ messages have no position, so both are retried.
//
// A message that cannot be published is parked. The host tries it again after delays that grow from 5
// seconds to 5 minutes.
//
// # Scheduled messages
//
// A scheduled message is one that the application has published for a later time. It is not a
// retry, so a [Filter] leaves it out unless asked. Without a name, it is stored as a copy that has
// no subscription.
//
// A message from [host.WithScheduleName] waits under its name. When its publish begins, it loses
// the name and becomes a copy with a new ID. If the publish of either kind fails, the message
// becomes a parked retry.
//
// # Copies
//
// The host publishes at most 1,024 stored messages per endpoint at a time, and a crash can
// publish those again. It recognizes a redelivered original while its copy is stored, and for
// up to five minutes afterwards.
//
// Copies return to the same host on MQTT without a group, on a bound ZeroMQ socket and on a
// loopback pipe. They have an x-longshore-journal header, and go out 8 to 256 at a time, which
// is about 200 ms of work. A missing MQTT copy is published again once the subscription has been
// idle for 5 s or has received 4,096 other messages. Both limits double each time.
//
// # Files
//
// A journal at PATH also uses PATH-wal, PATH-shm and PATH.lock. Only the owner can read
// the files of a new journal. After a crash, PATH-wal holds the latest retries, so move or
// copy it together with PATH. The file reuses the space of removed entries but does not
// shrink. On Windows, the system and administrators can read the files too.
//
// Claims and removals need disk space too. On Linux, an open journal reserves it with fallocate:
// up to 16 MiB in PATH-wal, and up to about 32 MiB in an unlinked file, which it gives back when the
// disk is full. Without fallocate, or on a copy-on-write file system, a backlog may not drain until
// there is room again.
//
// [Open] and [Migrate] upgrade a file in an older format, and [OpenAdmin] refuses it. The release
// that wrote the file cannot open it after the upgrade.
//
// # Damage
//
// Open checks the structure of the whole file up to a size of 32 MiB. For a larger file it
// checks the header, length and schema, and other damage fails the call that meets it.
//
// Each message has a checksum. An entry that fails it is never published or handled. It stays
// parked, with the reason, until it is cancelled. It delays only the later messages of its
// order key.
//
// # Caveats
//
// Keep the journal on a local file system. SQLite's write-ahead log does not work over a
// network. Messages are not encrypted. Due times follow the wall clock and are clamped to
// the years 1677 to 2262.
package journal
