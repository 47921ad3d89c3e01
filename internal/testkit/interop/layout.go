// SPDX-License-Identifier: Apache-2.0

package interop

import "fmt"

// Sizes in bytes of the format's fixed parts, excluding keys and payloads.
const (
	fileHeaderLen = 128
	recordHeadLen = 1 + 8 + 8 + 8     // key length, time, sequence and shard, which start a record or marker
	bodyOverhead  = 4 + 2 + 1         // a record's payload length, checksum and terminator
	markerLen     = recordHeadLen + 2 // a marker is a record head and a checksum
	beaconLen     = 1 + 4 + 1 + 1     // a beacon without its markers
	maxKeyLen     = 255               // the key length assumed when computing how many markers fit in a beacon
	maxMarkerLen  = markerLen + maxKeyLen
)

// Layout computes the file offset of each record from the record sizes. The last
// element is the offset after the last record. Layout returns an error for the first
// beacon that is misplaced or contradicts the records.
func (c Content) Layout() ([]int64, error) {
	l := layout{c: c, latest: map[string]Record{}, off: fileHeaderLen}
	offsets := []int64{fileHeaderLen}
	for _, r := range c.Records {
		if err := l.addRecord(r); err != nil {
			return nil, err
		}
		offsets = append(offsets, l.off)
	}
	if l.nextBeacon < len(c.Beacons) {
		return nil, fmt.Errorf("%d beacons, want %d", len(c.Beacons), l.nextBeacon)
	}
	return offsets, nil
}

type layout struct {
	c          Content
	latest     map[string]Record
	off        int64
	nextBeacon int // index of the next beacon
}

// addRecord advances past one record, and any beacons inside it or directly after it.
func (l *layout) addRecord(r Record) error {
	l.latest[r.Key] = r
	left := int64(recordHeadLen + len(r.Key) + bodyOverhead + len(r.Payload))
	for {
		room := int64(l.c.Header.Interval) - l.off%int64(l.c.Header.Interval)
		n := min(room, left)
		l.off += n
		left -= n
		if n < room {
			return nil
		}
		if l.nextBeacon == len(l.c.Beacons) && left == 0 {
			return nil // the file ends here, before the beacon that belongs at this offset
		}
		if err := l.checkBeacon(uint32(left)); err != nil {
			return err
		}
		if left == 0 {
			return nil
		}
	}
}

// checkBeacon compares the next beacon with the computed layout, and advances past it.
func (l *layout) checkBeacon(left uint32) error {
	if l.nextBeacon == len(l.c.Beacons) {
		return fmt.Errorf("no beacon at offset %d", l.off)
	}
	b := l.c.Beacons[l.nextBeacon]
	l.nextBeacon++
	if at := int64(b.Number) * int64(l.c.Header.Interval); at != l.off || b.Remaining != left {
		return fmt.Errorf("beacon %d at %d says that %d bytes remain, want %d at %d", b.Number, at, b.Remaining, left, l.off)
	}
	l.off += beaconLen
	if maxMarkers := min(255, (int(l.c.Header.Interval)-beaconLen)/maxMarkerLen) / 2; len(b.Markers) > maxMarkers {
		return fmt.Errorf("beacon %d has %d markers, want at most %d", b.Number, len(b.Markers), maxMarkers)
	}
	seen := map[string]bool{}
	for _, m := range b.Markers {
		l.off += int64(markerLen + len(m.Key))
		// A marker's time may be later than its record's. The client writes such
		// markers after the clock went back, and for a new key in an existing file.
		if r := l.latest[m.Key]; m.Sequence != r.Sequence || m.Time < r.Time || m.Shard != r.Shard || seen[m.Key] {
			return fmt.Errorf("beacon %d has the marker %+v, the latest record is %d of time %d", b.Number, m, r.Sequence, r.Time)
		}
		seen[m.Key] = true
	}
	return nil
}
