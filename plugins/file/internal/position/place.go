// SPDX-License-Identifier: Apache-2.0

package position

import "fmt"

// Place is the location of a record. It identifies one of the stream's files by its
// creation time, because rotation renames files, and gives an offset in that file.
type Place struct {
	Created int64 // the file's creation time, from its header, in ms since the epoch
	Offset  int64
}

// String describes the location for use in error messages.
func (p Place) String() string {
	return fmt.Sprintf("offset %d of the file created at %d", p.Offset, p.Created)
}

// RecordRef identifies a delivered record.
type RecordRef struct {
	Place
	Sequence uint64
	Time     int64 // the record's timestamp, in ms since the epoch
}

// savedEntry is the stored form of an unsettled record.
type savedEntry struct {
	place      Place
	deliveries uint32 // number of deliveries, minus those undone by Tracker.RefundAttempts
}

// state is the stored form of a position.
type state struct {
	next      Place     // where reading continues
	last      RecordRef // the last delivered record
	hasLast   bool      // whether the field last is valid
	unsettled []savedEntry
}
