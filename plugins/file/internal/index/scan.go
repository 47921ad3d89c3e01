// SPDX-License-Identifier: Apache-2.0

package index

import (
	"errors"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// scanner iterates over the records of a file. After corrupt data it resyncs: it uses
// the next valid [format.Beacon] to find where a record starts, and continues there.
type scanner struct {
	f   *file
	end int64 // offset after the last complete record, and after a beacon that directly follows it

	// onRecord is called for every complete record, even one with a damaged payload.
	// Returning false stops the scan.
	onRecord func(at int64, rec *format.Record) bool
	// onResync is called for each [format.Beacon] that the scan used to get past
	// corrupt data. The call comes only after a complete record has been found beyond
	// the beacon.
	onResync func(format.Beacon)

	damage          *format.DamageError // the first corrupt data skipped since the last complete record
	endBeforeDamage int64               // the value of s.end when that corrupt data was found
	resyncBeacons   []format.Beacon     // beacons to pass to onResync at the next complete record
}

// run scans from the given offset, which must be between two records. The result parseErr is
// the *format.ShortError or *format.DamageError for the bytes after the last complete
// record, or nil if the file ends cleanly. The result err is an I/O error.
func (s *scanner) run(start int64) (parseErr, err error) {
	if s.end, err = s.f.skipBeacon(start); err != nil {
		return nil, err
	}
	for parseErr == nil && s.end < s.f.size {
		var rec format.Record
		end, err := s.f.readRecord(s.end, &rec)
		if bad, ok := errors.AsType[*format.DamageError](err); ok && bad.Resume == 0 {
			if parseErr, err = s.skipDamage(bad); err != nil {
				return nil, err
			}
			continue
		} else if errors.As(err, new(*format.ShortError)) {
			parseErr = err
			break
		} else if err != nil && !ok {
			return nil, err
		}
		s.reportResyncBeacons()
		if !s.onRecord(s.end, &rec) {
			return nil, nil
		}
		if s.end, err = s.f.skipBeacon(end); err != nil {
			return nil, err
		}
	}
	if s.damage != nil {
		s.end, parseErr = s.endBeforeDamage, s.damage
	}
	return parseErr, nil
}

// skipDamage moves the scan past corrupt data, to the first record that a later
// [format.Beacon] locates. If there is no such beacon, it returns its argument as
// parseErr.
func (s *scanner) skipDamage(bad *format.DamageError) (parseErr, err error) {
	b, resumeAt, err := s.findResyncPoint(bad)
	if err != nil {
		return nil, err
	}
	if resumeAt == 0 {
		return bad, nil
	}
	if s.damage == nil {
		s.damage, s.endBeforeDamage = bad, s.end
	}
	s.end, s.resyncBeacons = resumeAt, append(s.resyncBeacons, b)
	return nil, nil
}

// reportResyncBeacons is called for each complete record. If the scan skipped corrupt
// data to reach that record, it passes each [format.Beacon] that it used to s.onResync,
// and clears s.damage.
func (s *scanner) reportResyncBeacons() {
	for _, b := range s.resyncBeacons {
		if s.onResync != nil {
			s.onResync(b)
		}
	}
	s.damage, s.resyncBeacons = nil, s.resyncBeacons[:0]
}

// skipBeacon returns the offset after the [format.Beacon] at off, which must be between
// two records. It returns off if no valid beacon starts there.
func (f *file) skipBeacon(off int64) (int64, error) {
	if off%f.interval() != 0 {
		return off, nil
	}
	end := off
	err := f.parse(off, readAhead, func(b []byte) error {
		size, left, err := f.parser.MeasureBeacon(b)
		if err == nil && left == 0 {
			end = off + int64(size)
		}
		return err
	})
	if err != nil && !isFormatError(err) {
		return 0, err
	}
	return end, nil
}

// findResyncPoint returns the first usable [format.Beacon] after the corrupt data, and
// the offset of the first record after that beacon. The offset is 0 if there is no such
// beacon.
func (s *scanner) findResyncPoint(bad *format.DamageError) (format.Beacon, int64, error) {
	for beaconOff := format.NextBeaconOffset(bad.Offset, s.f.parser.Interval); beaconOff < s.f.size; beaconOff += s.f.interval() {
		b, off, err := s.f.boundaryAfterBeacon(beaconOff)
		if err != nil {
			return b, 0, err
		}
		if off != 0 && off < s.f.size && off > s.end {
			off, err = s.f.skipBeacon(off)
			return b, off, err
		}
	}
	return format.Beacon{}, 0, nil
}

// boundaryAfterBeacon returns the [format.Beacon] at beaconOff and the first offset
// after it at which a record can start. The offset is 0 if the beacon is invalid, or if
// the record that it splits extends past the next beacon.
func (f *file) boundaryAfterBeacon(beaconOff int64) (b format.Beacon, off int64, err error) {
	b, end, ok, err := f.readBeacon(beaconOff)
	if err != nil || !ok {
		return b, 0, err
	}
	off = end + int64(b.Remaining)
	if off > beaconOff+f.interval() {
		return b, 0, nil
	}
	return b, off, nil
}
