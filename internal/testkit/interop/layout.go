// SPDX-License-Identifier: Apache-2.0

package interop

import "fmt"

// Sizes in bytes of the format's fixed parts, excluding keys and payloads.
const (
	headerLen    = 128
	headLen      = 1 + 8 + 8 + 8 // of a record or marker
	bodyLen      = 4 + 2 + 1     // of a record
	markerLen    = headLen + 2   // checksum
	beaconLen    = 1 + 4 + 1 + 1 // without markers
	maxKeyLen    = 255           // assumed when computing how many markers fit
	maxMarkerLen = markerLen + maxKeyLen
)

// Layout recomputes the offset of each record, followed by the offset after the last
// one. It returns an error for the first beacon that is misplaced or contradicts the
// records.
func (c Content) Layout() ([]int64, error) {
	l := layout{c: c, latest: map[string]Record{}, off: headerLen}
	offsets := []int64{headerLen}
	for _, r := range c.Records {
		if err := l.addRecord(r); err != nil {
			return nil, err
		}
		offsets = append(offsets, l.off)
	}
	if l.next < len(c.Beacons) {
		return nil, fmt.Errorf("%d beacons, want %d", len(c.Beacons), l.next)
	}
	return offsets, nil
}

type layout struct {
	c      Content
	latest map[string]Record
	off    int64
	next   int // index of the next beacon
}

// addRecord advances past one record, and any beacons inside it or directly after it.
func (l *layout) addRecord(r Record) error {
	l.latest[r.Key] = r
	left := int64(headLen + len(r.Key) + bodyLen + len(r.Payload))
	for {
		room := int64(l.c.Header.Interval) - l.off%int64(l.c.Header.Interval)
		n := min(room, left)
		l.off += n
		left -= n
		if n < room {
			return nil
		}
		if l.next == len(l.c.Beacons) && left == 0 {
			return nil // a beacon is due but not written yet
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
	if l.next == len(l.c.Beacons) {
		return fmt.Errorf("no beacon at offset %d", l.off)
	}
	b := l.c.Beacons[l.next]
	l.next++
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
		// The client can write a later time, after the clock went back or for a new key
		// in an old file.
		if r := l.latest[m.Key]; m.Sequence != r.Sequence || m.Time < r.Time || m.Shard != r.Shard || seen[m.Key] {
			return fmt.Errorf("beacon %d has the marker %+v, the latest record is %d of time %d", b.Number, m, r.Sequence, r.Time)
		}
		seen[m.Key] = true
	}
	return nil
}
