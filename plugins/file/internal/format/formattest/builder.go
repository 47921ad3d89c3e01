// SPDX-License-Identifier: Apache-2.0

// Package formattest builds stream files for tests, byte for byte as RustStream writes
// them. It is deliberately simple and independent of package writer.
package formattest

import (
	"maps"
	"slices"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// CreatedAt is the creation time of the test files, in ms since the epoch.
const CreatedAt = 1_700_000_000_000

// AddedRecord is a record that a Builder wrote, with its location.
type AddedRecord struct {
	format.Head
	Payload []byte
	At      int64 // start offset
	End     int64 // end offset, not counting a [format.Beacon] that follows
}

// Builder builds one file. Its fields may be changed between calls.
type Builder struct {
	Header     format.Header
	Bytes      []byte
	Records    []AddedRecord
	MaxMarkers int // maximum number of keys that one [format.Beacon] lists

	latest      map[string]format.Marker
	markerCount int // total number of keys listed by the beacons so far
}

// New returns a builder whose file holds only a header.
func New(interval uint32) *Builder {
	h := format.Header{Name: "test.ss", Created: CreatedAt, Interval: interval}
	return &Builder{
		Header:     h,
		Bytes:      h.Append(nil),
		MaxMarkers: format.MarkerCapacity(interval),
		latest:     map[string]format.Marker{},
	}
}

// Prime adds the priming record, which RustStream expects first in every file.
func (b *Builder) Prime() { b.Add(format.PrimeKey, "1") }

// Add adds a record with the key's next sequence, one millisecond after the
// record before it.
func (b *Builder) Add(key, payload string) AddedRecord {
	h := format.Head{Key: key, Sequence: b.latest[key].Sequence + 1, Time: CreatedAt + int64(len(b.Records)) + 1}
	return b.Put(h, []byte(payload))
}

// End adds an end mark, the record that ends a stream.
func (b *Builder) End() AddedRecord {
	return b.Put(format.Head{Key: format.EndKey, Time: CreatedAt + int64(len(b.Records)) + 1}, []byte(format.EndPayload))
}

// Reopen simulates RustStream reopening the file. Each later [format.Beacon] lists only
// the keys written after this call.
func (b *Builder) Reopen() {
	b.latest, b.markerCount = map[string]format.Marker{}, 0
}

// Put adds a record with the key, sequence and time given in h.
func (b *Builder) Put(h format.Head, payload []byte) AddedRecord {
	state, known := b.latest[h.Key]
	if !known {
		state.Checksum = format.InitialChecksum
	}
	state.Head = h
	state.Checksum = format.UpdateRunning(state.Checksum, format.Checksum(payload))
	b.latest[h.Key] = state

	p := AddedRecord{Head: h, Payload: payload, At: int64(len(b.Bytes))}
	rest := format.AppendRecord(nil, h, payload)
	for len(rest) > 0 {
		n := min(len(rest), int(b.Header.Interval)-len(b.Bytes)%int(b.Header.Interval))
		b.Bytes, rest = append(b.Bytes, rest[:n]...), rest[n:]
		p.End = int64(len(b.Bytes))
		if len(b.Bytes)%int(b.Header.Interval) == 0 {
			b.Bytes = format.AppendBeacon(b.Bytes, b.nextBeacon(len(rest)))
		}
	}
	b.Records = append(b.Records, p)
	return p
}

// nextBeacon builds the next index entry, which lists the latest record of each key. If
// not all keys fit, successive beacons take turns listing them.
func (b *Builder) nextBeacon(remaining int) format.Beacon {
	keys := slices.Sorted(maps.Keys(b.latest))
	out := format.Beacon{Remaining: uint32(remaining)}
	for i := range min(len(keys), b.MaxMarkers) {
		out.Markers = append(out.Markers, b.latest[keys[(b.markerCount+i)%len(keys)]])
	}
	b.markerCount += len(out.Markers)
	return out
}
