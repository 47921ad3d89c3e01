// SPDX-License-Identifier: Apache-2.0

package position

import "fmt"

// Place locates a record by its segment's creation time and its offset in that segment.
type Place struct {
	Created int64 // from the segment header, in ms since the epoch
	Offset  int64
}

// String formats the place for messages.
func (p Place) String() string {
	return fmt.Sprintf("offset %d of the file created at %d", p.Offset, p.Created)
}

// RecordRef identifies a delivered record.
type RecordRef struct {
	Place
	Sequence uint64
	Time     int64 // ms since the epoch
}

// savedEntry is the stored form of an unsettled record.
type savedEntry struct {
	place      Place
	deliveries uint32 // number of deliveries, excluding refunded attempts
}

// state is the stored form of a position.
type state struct {
	next      Place     // where reading continues
	last      RecordRef // the last delivered record
	hasLast   bool      // last is set
	unsettled []savedEntry
}
