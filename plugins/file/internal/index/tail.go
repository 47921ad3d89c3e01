// SPDX-License-Identifier: Apache-2.0

package index

import (
	"io"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// KeyState describes the latest record of a key.
type KeyState struct {
	Sequence uint64
	Time     int64 // ms since the epoch
	// Checksum is the record's checksum. If the state comes from a beacon, it is the
	// key's running checksum instead.
	Checksum uint16
}

// Tail describes the end of a file.
type Tail struct {
	// End is the offset for the next record. It follows the last complete record and
	// any complete beacon after it. If that record is an end mark, End equals EndMark.
	End int64
	// EndMark is the offset of a final end mark, or -1.
	EndMark int64
	// TornBytes counts the trailing bytes that are safe to truncate: an incomplete
	// record or beacon, zeros, or the remnant of an overwritten end mark.
	TornBytes int64
	// Damage is set if the bytes after the last complete record are corrupt. Callers
	// must not append to such a file.
	Damage *format.DamageError
	// Keys holds the latest known record of each key, except format.EndKey.
	Keys map[string]KeyState
	// Complete reports whether Keys has every key of the file.
	Complete bool
	// BytesRead is the number of bytes that the search read.
	BytesRead int64
}

// FindTail finds the end of a file by scanning from the last valid beacon. It collects
// keys from that beacon and the records after it.
//
// The beacon is known to list every key if it has room for more markers and lists the
// priming record. The second condition detects a file that RustStream reopened: from
// then on, its beacons omit all earlier keys, including the priming record's.
func FindTail(src io.ReaderAt, size int64, h format.Header) (*Tail, error) {
	f := open(src, size, h)
	start, beaconOff, b, err := f.lastBoundary(size)
	if err != nil {
		return nil, err
	}
	t := newTail()
	t.Complete = start == format.HeaderSize ||
		t.updateKeys(b.Markers) && len(b.Markers) < format.MarkerCapacity(h.Interval)
	records, err := t.scanToEnd(f, start, nil)
	if err == nil && records == 0 && beaconOff > 0 && t.Damage == nil {
		err = t.scanBeforeBeacon(f, beaconOff)
	}
	return t, err
}

// scanBeforeBeacon rescans from the beacon before beaconOff. It is needed when no
// complete record follows the last beacon, because the last record could be an end
// mark.
func (t *Tail) scanBeforeBeacon(f *file, beaconOff int64) error {
	start, _, _, err := f.lastBoundary(beaconOff)
	if err != nil {
		return err
	}
	before := newTail()
	_, err = before.scanToEnd(f, start, nil)
	t.BytesRead = before.BytesRead
	if err != nil || before.Damage != nil {
		return err
	}
	for k, s := range before.Keys {
		t.updateKey(k, s)
	}
	t.End, t.EndMark, t.TornBytes = before.End, before.EndMark, before.TornBytes
	return nil
}

// ScanHeads is like FindTail, but reads every record head from start, which must be a
// record boundary. Tail.Keys is complete if start is format.HeaderSize. It skips large
// payloads. After damage, it takes the keys of unreadable records from the next beacon.
// If visit is not nil, it is called for every record and must not retain rec.
func ScanHeads(src io.ReaderAt, size int64, h format.Header, start int64, visit func(at int64, rec *format.Record)) (*Tail, error) {
	f := open(src, size, h)
	t := newTail()
	t.Complete = start == format.HeaderSize
	_, err := t.scanToEnd(f, start, visit)
	return t, err
}

func newTail() *Tail { return &Tail{EndMark: -1, Keys: map[string]KeyState{}} }

// updateKey records a key's state, unless a higher sequence is already known. It
// ignores shards, so that a writer continues after the highest sequence of any shard.
func (t *Tail) updateKey(key string, s KeyState) {
	if key == format.EndKey {
		return
	}
	if known, ok := t.Keys[key]; !ok || s.Sequence >= known.Sequence {
		t.Keys[key] = s
	}
}

// updateKeys calls updateKey for each marker. It reports whether one of them describes
// the priming record.
func (t *Tail) updateKeys(markers []format.Marker) (primed bool) {
	for _, m := range markers {
		t.updateKey(m.Key, KeyState{Sequence: m.Sequence, Time: m.Time, Checksum: m.Checksum})
		primed = primed || m.Key == format.PrimeKey
	}
	return primed
}

// scanToEnd fills t by scanning from start to the end of the file. It returns the
// number of complete records.
func (t *Tail) scanToEnd(f *file, start int64, visit func(at int64, rec *format.Record)) (records int, err error) {
	s := scanner{f: f}
	s.onRecord = func(at int64, rec *format.Record) bool {
		records++
		t.EndMark = -1
		if rec.IsEnd() {
			t.EndMark = at
		}
		t.updateKey(string(rec.Key), KeyState{Sequence: rec.Sequence, Time: rec.Time, Checksum: rec.Checksum})
		if visit != nil {
			visit(at, rec)
		}
		return true
	}
	s.onResync = func(b format.Beacon) {
		t.EndMark = -1
		t.updateKeys(b.Markers)
	}
	parseErr, err := s.run(start)
	if err != nil {
		return records, err
	}
	t.End = s.end
	if parseErr != nil {
		if t.Damage, err = f.classifyTail(s.end, parseErr); err != nil {
			return records, err
		}
	}
	if t.Damage == nil {
		t.TornBytes = f.size - s.end
	}
	if t.EndMark >= 0 {
		t.End = t.EndMark
	}
	t.BytesRead = f.bytesRead
	return records, nil
}

// lastBoundary finds the last usable beacon that starts before limit. It returns the
// first record boundary after the beacon, the beacon's offset and the beacon. A beacon
// is usable if the record that it splits ends with a delimiter. If no beacon is usable,
// off is the end of the header and beaconOff is 0.
func (f *file) lastBoundary(limit int64) (off, beaconOff int64, b format.Beacon, err error) {
	for beaconOff = (limit - 1) / f.interval() * f.interval(); beaconOff > 0; beaconOff -= f.interval() {
		if beaconOff < f.bufOff && f.interval() < readAhead { // buffer the preceding beacons with the same read
			from := max(0, beaconOff+f.interval()-readAhead)
			if _, err := f.peek(from, int(beaconOff+f.interval()-from), 0); err != nil {
				return 0, 0, b, err
			}
		}
		if b, off, err = f.boundaryAfterBeacon(beaconOff); err != nil {
			return 0, 0, b, err
		}
		if off == 0 || off > f.size {
			continue
		}
		if b.Remaining > 0 {
			last, err := f.peek(off-1, 1, probeSize)
			if err != nil {
				return 0, 0, b, err
			}
			if !format.IsDelimiter(last[0]) {
				continue
			}
		}
		return off, beaconOff, b, nil
	}
	return format.HeaderSize, 0, format.Beacon{}, nil
}
