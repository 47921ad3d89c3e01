// SPDX-License-Identifier: Apache-2.0

package format

import (
	"errors"
	"fmt"
)

// MeasureBeacon returns the length and the Remaining field of the [Beacon] at the start
// of b, without decoding its markers. The error is a *ShortError or a *BeaconError.
func (p *Parser) MeasureBeacon(b []byte) (size int, remaining uint32, err error) {
	if len(b) >= beaconHeadLen && b[0] == delimiter {
		if n, limit := int(b[beaconHeadLen-1]), MarkerCapacity(p.Interval); n > limit {
			return 0, 0, &BeaconError{Reason: fmt.Sprintf("%d markers, at most %d fit", n, limit)}
		}
	}
	if size, err = beaconLen(b); err != nil {
		return 0, 0, err
	}
	return size, beaconRemaining(b), nil
}

// skipBeacon returns the length of the [Beacon] at the start of b, whose file offset is
// off. That offset is between two records, so it is an error if the beacon claims to
// split a record.
func (p *Parser) skipBeacon(b []byte, off int64) (int, error) {
	size, remaining, err := p.MeasureBeacon(b)
	if err != nil {
		return 0, toDamageError(err, off)
	}
	if remaining != 0 {
		return 0, &DamageError{
			Offset: off,
			Reason: fmt.Sprintf("a beacon says that %d bytes of a record follow where none was cut", remaining),
		}
	}
	return size, nil
}

// toDamageError converts a *BeaconError to a *DamageError at off. It returns other
// errors unchanged.
func toDamageError(err error, off int64) error {
	if bad, ok := errors.AsType[*BeaconError](err); ok {
		return &DamageError{Offset: off, Reason: bad.Error()}
	}
	return err
}

// NextBeaconOffset returns the first offset at or after off at which a file has a
// [Beacon].
func NextBeaconOffset(off int64, interval uint32) int64 {
	n := int64(interval)
	return max(n, (off+n-1)/n*n)
}

// BoundaryAfterBeacon returns the first offset after a [Beacon] at which a record can
// start. [Parser.Next] can resume there after corrupt data. b starts at the file offset
// beaconOff, which callers get from [NextBeaconOffset]. The result can be the offset of
// the next beacon, if a record ends exactly there.
//
// ok is false if the record that the beacon splits extends past the next beacon. The
// error is a *ShortError, or a *DamageError if the beacon is invalid. If ok is false or
// the beacon is invalid, try the next beacon.
func (p *Parser) BoundaryAfterBeacon(b []byte, beaconOff int64) (off int64, ok bool, err error) {
	size, remaining, err := p.MeasureBeacon(b)
	if err != nil {
		return 0, false, toDamageError(err, beaconOff)
	}
	off = beaconOff + int64(size) + int64(remaining)
	return off, off <= beaconOff+int64(p.Interval), nil
}
