// SPDX-License-Identifier: Apache-2.0

// Package file is the transport for stream files (.ss), in RustStream's
// format. Each record has a stream key, a sequence number, a timestamp, a payload
// and optional headers.
//
// A subscription reads one key, a key prefix ("orders.*") or all keys ("*"). A live
// subscription waits for new records; a replay stops at the end of the file. Without a
// group there are no acks and no redelivery. A group saves its position on disk and
// redelivers unacked records. A subscription must set the option group, start or replay.
//
// # Design
//
// [Transport.Configure] returns an endpoint, which connects to give a conn. A published
// message passes through the conn's output to internal/writer, which appends it to the
// file. Each subscription or group reads records with a cursor from internal/reader,
// and its batcher turns them into deliveries. A group tracks acks with
// internal/position, and counts its backlog in the background. The file format and its
// terms are described in internal/format.
//
// To keep the SeaStreamer format, locks, key tables and group positions live in separate files. That
// also lets the writer's lock survive rotation. Files are not memory-mapped, because truncation would
// crash the plugin.
//
// A group stores an offset and a list of unacked records. With an offset alone, one delayed record
// would hold back all later acks. Deliveries are counted before they are sent, so a message that
// crashes the service still reaches its attempt limit.
//
// Readers do not search damaged bytes for records. A payload can itself contain a stream file, so a
// search could deliver records that were never published.
//
// # Keys and files
//
// A key has 1 to 249 letters, digits, ".", "_" or "-". The keys ruststream-internal and
// SEA_STREAMER_INTERNAL are reserved. Headers are stored in an envelope around the payload; see
// [github.com/longshore-go/longshore/plugins/internal/envelope]. A record over 64 MiB or with over
// 65,536 headers is undecodable.
//
// The writer holds <path>.lock, which you can delete while there is no writer. An endpoint takes
// the lock at startup if it is certain to publish, and otherwise at its first retry copy.
// <path>.keys holds each key's last sequence. If you delete it, keys that occur only in deleted
// files restart at 1.
//
// If a writer crashes in the middle of a record, the next writer removes that record, which was
// never confirmed. Publishing fails while the disk is full, and resumes when there is space. No
// partial record remains.
//
// SeaStreamer's own writer can corrupt a file that ends in a partial record, so after a crash let
// this package write first.
//
// If the file is replaced, a live reader finishes the old file and then reads the new one from its
// beginning. If the file is deleted, the reader waits for a new one.
//
// If unread rotated files were deleted, a reader logs L-STREAM and skips to the oldest remaining
// file. A group fails at startup only if the newest file that it had reached is gone. Restore that
// file, or reset the group.
//
// By default, a publish is confirmed once it is synced to disk. Concurrent publishes share one sync,
// so use Forward, Workers or PublishAsync for a high rate.
//
// A group's position is in <groups>/<group>/<subscription>.pos, with "*" written as "+". With over
// 65,536 unacked records the position stops advancing, so later records may be redelivered.
//
// A nacked record waits for its delay in the plugin, so a restart redelivers it early. While 10,000
// of them wait, the subscription receives no new records.
//
// # Backlog
//
// A group's backlog is the unread and unacked records of the subscription's keys, including those
// that wait for a redelivery. Only the process that runs the subscription reports it, so a stopped
// service has no backlog metric.
//
// A group counts its backlog every five seconds, and reads ahead through the unread records once to
// do so. The backlog is unknown until that is done, and while the file cannot be read. A replay
// that has reached the end does not count later records.
//
// # Differences from SeaStreamer
//
// Files are compatible in both directions with sea-streamer-file 0.5.2. Unlike this package, that
// library:
//
//   - skips the records after an end mark in a short file, and later overwrites them;
//   - fails a live reader when an incomplete last record is removed;
//   - cannot open a file that ends exactly with a beacon, or has a comma in its path;
//   - searches all keys when it starts at a sequence;
//   - stops reading at a bad checksum;
//   - reads the whole file before its first publish;
//   - does not follow rotation, and restarts the sequences of keys that the active file lacks.
//
// # Caveats
//
// Only one process can write to a path at a time. Without a group or local retries, a retry
// appends a copy to the file, and the next replay reads it too. A journal makes retries local by default.
//
// Within one service, read and write a file through the same endpoint. The startup checks cannot
// detect a dead-letter loop between two endpoints.
//
// Only payloads have a checksum, of 16 bits. A corrupt sequence number or timestamp can go
// unnoticed.
//
// A writer stops permanently if a sync fails or another program writes to the file. It refuses to
// open a file that is damaged where it would append.
//
// A live reader polls once a second if the system has no file notifications. After a plugin crash,
// a reader without a group may repeat the last millisecond of records. A seek past the end is
// refused, and ends a live subscription.
package file
