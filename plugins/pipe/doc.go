// SPDX-License-Identifier: Apache-2.0

// Package pipe is the transport for the host's standard input and output. It makes a
// service a stage in a shell pipeline. A line is either a plain payload or carries a
// stream key, a sequence number and optional headers.
//
// One goroutine, the stdin reader, splits the input into lines, parses them and queues each
// for the subscriptions to its key. Another, the writer, prints published messages.
// With the loopback setting, a message published to a subscribed key goes to that
// subscription instead of the output.
//
// # Line format
//
// A line is "[timestamp | key | sequence | shard] payload", with the timestamp in UTC. Each field
// is optional, but a sequence needs a key, and a shard needs a sequence. A line with no key or an
// unclosed bracket goes to every subscription, under the name broadcast.
//
// A line is undecodable if it has an invalid field, a key that no subscription reads, or too many
// headers. It goes to one subscription, with the whole line as its payload. That is the first
// subscription to its key, or else the endpoint's first. A line that exceeds [MaxMessage] is
// undecodable too, but has no payload.
//
// Input can be UTF-8, or UTF-16 with a byte order mark. CRLF line endings and byte order marks are
// removed, unless binary_input is set. A line with invalid UTF-16 is undecodable.
//
// A CR alone does not end a line. UTF-32, or ASCII text in unmarked UTF-16, ends the endpoint
// with an error.
//
// A message can have 65,535 headers, which are written in an envelope around the payload; see
// [github.com/longshore-go/longshore/plugins/internal/envelope].
//
// Except with plain input, each delivery gets a stream-sequence header. Publishing drops it to keep
// the output readable, but copies, dead letters and empty payloads keep it. Sequences are tracked
// for 65,536 keys. Beyond that, the oldest key's numbering restarts.
//
// # Caveats
//
// There are no acks and no redelivery. The plugin is not restarted after a crash,
// because it may have read or written part of a line.
//
// If the output's disk is full, the plugin keeps trying for 30 seconds. Other write errors, such as a
// closed pipe, stop it at once.
//
// If lines are missing, read the log record at exit. It counts the lines that were read ahead but
// never delivered.
package pipe
