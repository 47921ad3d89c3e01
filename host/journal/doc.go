// SPDX-License-Identifier: Apache-2.0

// Package journal stores a host's delayed retries and dead letters in a SQLite file, so
// that they survive a crash. It does not need cgo.
//
// Pass the result of [Open] to [host.WithJournal]. Use [OpenAdmin] to inspect and change
// the contents, whether or not the host is running.
//
// # Files
//
// A journal at PATH also uses PATH-wal, PATH-shm and PATH.lock. Only the owner can read
// the files of a new journal. After a crash, PATH-wal holds the latest retries, so move or
// copy it together with PATH. The file reuses the space of removed entries but does not
// shrink.
//
// # Damage
//
// Open checks the structure of the whole file up to a size of 32 MiB. For a larger file it
// checks the header, length and schema, and other damage fails the call that meets it.
//
// Each message has a checksum. An entry that fails it is never published and does not
// delay the others. It stays parked, with the reason, until it is cancelled.
//
// # Caveats
//
// Keep the journal on a local file system. SQLite's write-ahead log does not work over a
// network. Messages are not encrypted. Due times follow the wall clock and are clamped to
// the years 1677 to 2262.
package journal
