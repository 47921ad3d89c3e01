// SPDX-License-Identifier: Apache-2.0

package index

import (
	"slices"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

const (
	// maxRemnantLen is an upper bound on the number of leftover bytes that isRemnant
	// accepts. They are at most one [format.Beacon] plus one end-of-stream record.
	maxRemnantLen = 1 << 17
	// endSignatureLen is the number of final bytes that are enough to recognize the
	// end-of-stream record: its payload, checksum and delimiter.
	endSignatureLen = len(format.EndPayload) + format.TailLen
)

// isRemnant reports whether the bytes from the given offset to the end of the file are
// leftovers of overwritten data. Anything shorter than a record also counts as such a remnant.
//
// RustStream writes new records over an end mark (the record that ends a stream)
// without truncating the file. It also rewrites a [format.Beacon] inside or before the
// mark, and the new beacon can be shorter.
func (f *file) isRemnant(begin int64) (bool, error) {
	if f.size-begin > maxRemnantLen {
		return false, nil
	}
	region, err := f.peek(begin, maxRemnantLen, readAhead)
	if err != nil {
		return false, err
	}
	region = region[:min(int64(len(region)), f.size-begin)]
	if len(region) < format.RecordOverhead || format.IsEndRemnant(region) || f.isSplitEndRemnant(region, begin) {
		return true, nil
	}
	region = slices.Clone(region)
	beaconOff := begin / f.interval() * f.interval()
	if beaconOff == 0 || f.size-beaconOff > f.interval() {
		return false, nil
	}
	for n := 0; n <= min(len(region), format.EndLen); n++ {
		beacon, mark := region[:len(region)-n], region[len(region)-n:]
		if n > 0 && !format.IsEndRemnant(mark) && !isEndMark(mark) {
			continue
		}
		if markers, ok := format.MatchBeaconRemnant(beacon); ok && (markers > 0 || n >= endSignatureLen) {
			return true, nil
		}
	}
	b, _, ok, err := f.readBeacon(beaconOff)
	if !ok || len(b.Markers) > 0 || b.Remaining > 0 {
		return false, err
	}
	_, ok = format.MatchBeaconRemnant(region)
	return ok, nil
}

// isSplitEndRemnant is like [format.IsEndRemnant], but allows a complete
// [format.Beacon] inside or after the leftover bytes.
func (f *file) isSplitEndRemnant(region []byte, begin int64) bool {
	beaconOff := int(format.NextBeaconOffset(begin, f.parser.Interval) - begin)
	if beaconOff >= min(len(region), format.EndLen) {
		return false
	}
	size, left, err := f.parser.MeasureBeacon(region[beaconOff:])
	return err == nil && int64(left) == int64(len(region)-beaconOff-size) &&
		format.IsEndRemnant(slices.Concat(region[:beaconOff], region[beaconOff+size:]))
}

// isEndMark reports whether b is exactly one end mark, the record that ends a stream.
func isEndMark(b []byte) bool {
	p := format.Parser{Interval: format.DefaultInterval}
	var rec format.Record
	n, err := p.Next(b, format.HeaderSize, &rec)
	return err == nil && n == len(b) && rec.IsEnd()
}
