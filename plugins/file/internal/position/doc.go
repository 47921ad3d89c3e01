// SPDX-License-Identifier: Apache-2.0

// Package position stores a consumer group's position: where to continue reading, and
// which earlier records are still unacked.
//
// A [Tracker] holds the position of one group and subscription in memory and writes it
// to a locked file, which limits the position to one reader. [Tracker.Deliver] creates
// an [Entry] for each new record, and [Tracker.Save] stores it before the host gets the
// message. [Tracker.Settle] then removes the entry or queues it for
// [Tracker.Redeliver].
//
// A position file has two slots, each with a snapshot followed by a log of changes. A
// save appends to the newer slot. When that slot is full, a new snapshot goes to the
// other one. A partial or lost write therefore leaves an earlier valid state, which can
// cause duplicates but never skips a record. Only a group's first position and its seeks
// are synced. The layout is described in encode.go.
package position
