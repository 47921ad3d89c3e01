// SPDX-License-Identifier: Apache-2.0

package format

import (
	"encoding/binary"
	"fmt"

	"github.com/longshore-go/longshore/plugins/internal/streamkey"
)

const (
	// minBeaconLen is the length of a beacon without markers. beaconHeadLen is the
	// length of the fields before the markers: delimiter, Remaining and marker count.
	minBeaconLen  = 1 + 4 + 1 + 1
	beaconHeadLen = minBeaconLen - 1
	// markerFixedLen is the length of the fields that follow the key in an encoded
	// [Marker]: shard, sequence, time and checksum.
	markerFixedLen = 8 + 8 + 8 + 2
	// maxMarkerLen is the number of bytes that [MarkerCapacity] reserves for each
	// marker.
	maxMarkerLen = 282
	// maxMarkers is the highest value of the one-byte marker count.
	maxMarkers = 255
)

// Marker is the part of a [Beacon] that describes the latest record of one key. That
// can be the record that the beacon splits. Checksum is the key's running checksum: a
// checksum over the checksums of the key's records so far.
//
// Readers do not verify the running checksum. When a writer reopens a file, it restarts
// the running checksum from the last record's checksum.
type Marker struct {
	Head
	Checksum uint16
}

// Beacon is an index entry that is written at each multiple of [Header].Interval bytes.
// If that offset falls inside a record, the beacon splits the record in two.
type Beacon struct {
	// Remaining is the number of bytes of the split record that follow this beacon, not
	// counting later beacons. It is 0 if the beacon splits no record.
	Remaining uint32
	Markers   []Marker
}

// BeaconError reports a malformed beacon.
type BeaconError struct{ Reason string }

// Error implements error.
func (e *BeaconError) Error() string { return "invalid beacon: " + e.Reason }

// MarkerCapacity returns the maximum number of markers per beacon, for beacons that are
// interval bytes apart. If a file has more keys than that, successive beacons take
// turns listing them.
func MarkerCapacity(interval uint32) int {
	if interval < minBeaconLen {
		return 0
	}
	return min(maxMarkers, int((interval-minBeaconLen)/maxMarkerLen)) / 2
}

// Len returns the encoded length of the beacon.
func (b Beacon) Len() int {
	n := minBeaconLen
	for _, m := range b.Markers {
		n += 1 + len(m.Key) + markerFixedLen
	}
	return n
}

// AppendBeacon appends the encoding of b. The markers must have valid keys, and their
// number must not exceed [MarkerCapacity].
func AppendBeacon(dst []byte, b Beacon) []byte {
	dst = append(dst, delimiter)
	dst = binary.BigEndian.AppendUint32(dst, b.Remaining)
	dst = append(dst, byte(len(b.Markers)))
	for _, m := range b.Markers {
		dst = appendHead(dst, m.Head)
		dst = binary.BigEndian.AppendUint16(dst, m.Checksum)
	}
	return append(dst, delimiter)
}

// ParseBeacon decodes the beacon at the start of b and returns its length. The error is
// a *ShortError or a *BeaconError.
func ParseBeacon(b []byte) (Beacon, int, error) {
	size, err := beaconLen(b)
	if err != nil {
		return Beacon{}, 0, err
	}
	out := Beacon{Remaining: beaconRemaining(b), Markers: make([]Marker, 0, b[beaconHeadLen-1])}
	for at := beaconHeadLen; at < size-1; {
		k := int(b[at])
		key, fixed := b[at+1:at+1+k], b[at+1+k:]
		if !streamkey.ValidChars(key) {
			return Beacon{}, 0, &BeaconError{Reason: fmt.Sprintf("a marker with the key %s", quote(key))}
		}
		out.Markers = append(out.Markers, Marker{
			Head: Head{
				Key:      string(key),
				Shard:    binary.BigEndian.Uint64(fixed),
				Sequence: binary.BigEndian.Uint64(fixed[8:]),
				Time:     int64(binary.BigEndian.Uint64(fixed[16:])),
			},
			Checksum: binary.BigEndian.Uint16(fixed[24:]),
		})
		at += 1 + k + markerFixedLen
	}
	return out, size, nil
}

// beaconRemaining returns the Remaining field of the encoded beacon in b. The caller
// must have checked b with beaconLen.
func beaconRemaining(b []byte) uint32 { return binary.BigEndian.Uint32(b[1:]) }

// beaconLen returns the length of the beacon at the start of b. It checks only lengths
// and delimiters, so callers can skip a beacon with a damaged marker.
func beaconLen(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, &ShortError{Need: minBeaconLen}
	}
	if b[0] != delimiter {
		return 0, &BeaconError{Reason: fmt.Sprintf("it begins with %02x, not with %02x", b[0], delimiter)}
	}
	if len(b) < minBeaconLen {
		return 0, &ShortError{Need: minBeaconLen}
	}
	markers := int(b[beaconHeadLen-1])
	at := beaconHeadLen
	for i := range markers {
		if len(b) <= at {
			return 0, &ShortError{Need: at + (markers-i)*(1+1+markerFixedLen) + 1}
		}
		k := int(b[at])
		if k == 0 || k > MaxKey {
			return 0, &BeaconError{Reason: fmt.Sprintf("a marker with a key of %d bytes", k)}
		}
		at += 1 + k + markerFixedLen
	}
	if len(b) <= at {
		return 0, &ShortError{Need: at + 1}
	}
	if b[at] != delimiter {
		return 0, &BeaconError{Reason: fmt.Sprintf("it closes with %02x, not with %02x", b[at], delimiter)}
	}
	return at + 1, nil
}
