// SPDX-License-Identifier: Apache-2.0

package index

import (
	"io"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// KeyState describes the latest record of a key.
type KeyState struct {
	Sequence uint64
	Time     int64 // the record's timestamp, in ms since the epoch
	// Checksum is the record's checksum. If the state was read from a [format.Marker],
	// it is the marker's checksum instead, which covers all the key's records.
	Checksum uint16
}

// Tail describes the end of a file.
type Tail struct {
	// End is the offset at which to append the next record. It follows the last
	// complete record and any complete [format.Beacon] after it. If that record is an
	// end mark, End equals EndMark, so that the next record replaces the mark.
	End int64
	// EndMark is the offset of the last record if that is an end mark, the record that
	// ends a stream. Otherwise it is -1.
	EndMark int64
	// TornBytes counts the trailing bytes that are safe to truncate: an incomplete
	// record or [format.Beacon], zeros, or the leftover of a partly overwritten record.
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

// FindTail finds the end of a file by scanning from the last valid [format.Beacon]. It
// collects keys from that beacon and the records after it.
//
// The beacon is known to list every key if it has room for more keys and lists
// [format.PrimeKey], the key of the file's first record. The second condition detects a
// file that RustStream reopened, because its later beacons omit all earlier keys.
func FindTail(src io.ReaderAt, size int64, h format.Header) (*Tail, error) {
	f := open(src, size, h)
	start, beaconOff, b, err := f.boundaryAfterLastBeacon(size)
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

// scanBeforeBeacon scans again, starting one [format.Beacon] earlier than beaconOff. It
// is needed when no complete record follows the last beacon. The first scan then misses
// the file's last record, which could be the end-of-stream record.
func (t *Tail) scanBeforeBeacon(f *file, beaconOff int64) error {
	start, _, _, err := f.boundaryAfterLastBeacon(beaconOff)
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

// ScanHeads is like FindTail, but reads the metadata of every record from start, which
// must be an offset between two records. Tail.Keys is complete if start is
// format.HeaderSize.
//
// It skips large payloads. After corrupt data, it takes the keys of the unreadable
// records from the next [format.Beacon]. If visit is not nil, it is called for every
// record and must not retain rec.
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

// updateKeys records the key state in each [format.Marker]. It reports whether one of
// the keys is [format.PrimeKey].
func (t *Tail) updateKeys(markers []format.Marker) (listsPrimeKey bool) {
	for _, m := range markers {
		t.updateKey(m.Key, KeyState{Sequence: m.Sequence, Time: m.Time, Checksum: m.Checksum})
		listsPrimeKey = listsPrimeKey || m.Key == format.PrimeKey
	}
	return listsPrimeKey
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

// boundaryAfterLastBeacon finds the last usable [format.Beacon] that starts before
// limit. It returns the first offset after the beacon at which a record can start, the
// beacon's offset and the beacon.
//
// A beacon is usable if the record that it splits ends with a delimiter. If no beacon
// is usable, off is the end of the header and beaconOff is 0.
func (f *file) boundaryAfterLastBeacon(limit int64) (off, beaconOff int64, b format.Beacon, err error) {
	for beaconOff = (limit - 1) / f.interval() * f.interval(); beaconOff > 0; beaconOff -= f.interval() {
		if beaconOff < f.bufOff && f.interval() < readAhead { // the loop goes backwards, so buffer the preceding bytes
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
			last, err := f.peek(off-1, 1, smallReadSize)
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
