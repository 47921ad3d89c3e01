// SPDX-License-Identifier: Apache-2.0

package interop

import "encoding/binary"

// RecordOffsets returns the offsets of the complete records at the start of a file,
// followed by the offset after the last one. It checks only lengths, not checksums.
func RecordOffsets(b []byte) []int64 {
	s := &scanner{b: b, off: fileHeaderLen}
	if len(b) < fileHeaderLen {
		return nil
	}
	s.interval = int64(binary.BigEndian.Uint32(b[4+int(b[3])+8:]))
	offsets := []int64{fileHeaderLen}
	for s.skipRecord() {
		offsets = append(offsets, s.off)
	}
	return offsets
}

type scanner struct {
	b        []byte
	off      int64
	interval int64
}

// skipRecord advances past the next record and a beacon directly after it. It returns
// false if the record is incomplete.
func (s *scanner) skipRecord() bool {
	start := s.off
	key, ok := s.read(1)
	if ok {
		var body []byte
		body, ok = s.read(int64(key[0]) + 3*8 + 4)
		if ok {
			_, ok = s.read(int64(binary.BigEndian.Uint32(body[len(body)-4:])) + 2 + 1)
		}
	}
	if !ok {
		s.off = start
		return false
	}
	s.skipBeacon() // the record is complete even if the beacon after it is not written yet
	return true
}

// read returns the next n record bytes, skipping any beacons among them.
func (s *scanner) read(n int64) (got []byte, ok bool) {
	for n > 0 {
		if !s.skipBeacon() {
			return nil, false
		}
		room := min(n, s.interval-s.off%s.interval)
		if s.off+room > int64(len(s.b)) {
			return nil, false
		}
		got = append(got, s.b[s.off:s.off+room]...)
		s.off += room
		n -= room
	}
	return got, true
}

// skipBeacon advances past the beacon, if one belongs at the current offset. It returns
// false if that beacon is incomplete.
func (s *scanner) skipBeacon() bool {
	if s.off%s.interval != 0 {
		return true
	}
	at := s.off + beaconLen - 1 // offset of the first marker
	if at >= int64(len(s.b)) {
		return false
	}
	for range s.b[at-1] {
		if at >= int64(len(s.b)) {
			return false
		}
		at += markerLen + int64(s.b[at])
	}
	if at >= int64(len(s.b)) {
		return false
	}
	s.off = at + 1
	return true
}
