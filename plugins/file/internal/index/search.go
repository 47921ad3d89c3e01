// SPDX-License-Identifier: Apache-2.0

package index

import (
	"io"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// SearchResult is the result of FindSequence or FindTime.
type SearchResult struct {
	// Offset is the start of the matching record. Without a match, it is the end of the
	// last complete record.
	Offset int64
	OK     bool // whether a record matched
	// Sequence is the sequence of the matching record.
	Sequence uint64
	// Last is the key's last sequence if no record matched, or 0 if the key has no
	// records. FindTime does not set it.
	Last uint64
}

// FindSequence finds the first record of key with a sequence of at least seq. It does a
// binary search over the file's index entries ([format.Beacon]), which list the latest
// sequence of each key.
//
// A beacon can omit the key if the file has too many keys or RustStream reopened it.
// The search then tries the following beacons, and falls back to scanning the records.
func FindSequence(src io.ReaderAt, size int64, h format.Header, key string, seq uint64) (SearchResult, error) {
	f := open(src, size, h)
	var last uint64
	start, err := f.bisect(func(beaconOff int64) (before, ok bool, err error) {
		b, _, ok, err := f.readBeacon(beaconOff)
		if err != nil || !ok {
			return false, false, err
		}
		// A beacon can list a key once for each shard. Use the highest sequence, as
		// [FindTail] does.
		var highest uint64
		listsKey := false
		for _, m := range b.Markers {
			if m.Key == key {
				highest, listsKey = max(highest, m.Sequence), true
			}
		}
		if listsKey && highest < seq {
			last = max(last, highest)
		}
		return highest < seq, listsKey, nil
	})
	if err != nil {
		return SearchResult{}, err
	}
	found, err := f.findFirst(start, func(rec *format.Record) bool {
		if string(rec.Key) != key {
			return false
		}
		last = max(last, rec.Sequence)
		return rec.Sequence >= seq
	})
	if !found.OK {
		found.Last = last
	}
	return found, err
}

// FindTime finds the first record that is later than ms (milliseconds since the epoch)
// and has a key for which match returns true. A nil match accepts all keys.
//
// It does a binary search over the first record after each [format.Beacon], so it
// assumes that timestamps never decrease. If the writer's clock went back, the result
// can be any point where the timestamps cross ms, or the first record.
func FindTime(src io.ReaderAt, size int64, h format.Header, match func(key []byte) bool, ms int64) (SearchResult, error) {
	f := open(src, size, h)
	start, err := f.bisect(func(beaconOff int64) (before, ok bool, err error) {
		_, off, err := f.boundaryAfterBeacon(beaconOff)
		if err != nil || off == 0 || off >= f.size {
			return false, false, err
		}
		var rec format.Record
		err = f.parse(off, smallReadSize, func(b []byte) error {
			_, _, err := f.parser.ReadHead(b, off, &rec)
			return err
		})
		if isFormatError(err) {
			return false, false, nil
		}
		return rec.Time <= ms, err == nil, err
	})
	if err != nil {
		return SearchResult{}, err
	}
	return f.findFirst(start, func(rec *format.Record) bool {
		return rec.Time > ms && (match == nil || match(rec.Key))
	})
}

// bisect does a binary search over the file's index entries ([format.Beacon]). It
// returns an offset, at or before the wanted record, from which to scan.
//
// The compare function reports whether all records before a beacon precede the wanted
// record. It returns ok == false if it cannot tell from that beacon.
func (f *file) bisect(compare func(beaconOff int64) (before, ok bool, err error)) (int64, error) {
	low, high := int64(0), max(0, f.size-1)/f.interval()+1 // beacon n is at offset n*interval; 0 stands for the start of the file
	for high-low > 1 {
		middle := low + (high-low)/2
		at := middle
		for ; at < high; at++ {
			before, ok, err := compare(at * f.interval())
			if err != nil {
				return 0, err
			}
			if ok && before {
				low = at
			}
			if ok {
				break
			}
		}
		if low < middle {
			high = middle // no beacon in the upper half is known to precede the wanted record
		}
	}
	for ; low > 0; low-- {
		_, off, err := f.boundaryAfterBeacon(low * f.interval())
		if err != nil {
			return 0, err
		}
		if off != 0 && off <= f.size {
			return off, nil
		}
	}
	return format.HeaderSize, nil
}

// findFirst returns the first record at or after the given offset that satisfies the callback.
func (f *file) findFirst(start int64, match func(rec *format.Record) bool) (SearchResult, error) {
	var found SearchResult
	s := scanner{f: f}
	s.onRecord = func(at int64, rec *format.Record) bool {
		if match(rec) {
			found = SearchResult{Offset: at, OK: true, Sequence: rec.Sequence}
		}
		return !found.OK
	}
	if _, err := s.run(start); err != nil {
		return SearchResult{}, err
	}
	if !found.OK {
		found.Offset = s.end
	}
	return found, nil
}
