// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/format/formattest"
)

// fileWithBeacons builds a file with beacons between, inside and directly after
// records.
func fileWithBeacons() *formattest.Builder {
	b := formattest.New(1024)
	b.Prime()
	b.Add("a", strings.Repeat("x", 200))
	b.Add("b", strings.Repeat("y", 700)) // a beacon splits the payload
	b.Add("a", "")
	room := int(format.NextBeaconOffset(int64(len(b.Bytes)), 1024)) - len(b.Bytes)
	b.Add("b", strings.Repeat("z", room-format.RecordLen("b", 0))) // ends exactly at a beacon
	room = int(format.NextBeaconOffset(int64(len(b.Bytes)), 1024)) - len(b.Bytes)
	b.Add("a", strings.Repeat("z", room-format.RecordLen("a", 0)-10))
	b.Add("c", strings.Repeat("w", 1500)) // one beacon splits the head, and another the payload
	b.Add("a", "last")
	return b
}

// completeRecords returns the records that fit in the first size bytes of the file, and the end offset of
// the last such record.
func completeRecords(b *formattest.Builder, size int) (list []parsed, end int64) {
	end = format.HeaderSize
	for _, r := range b.Records {
		if r.End <= int64(size) {
			list = append(list, parsed{r.Key, r.Sequence, string(r.Payload)})
			end = r.End
		}
	}
	return list, end
}

func TestTornTailsAreRefusedWithTheirOffset(t *testing.T) {
	file := fileWithBeacons()
	path := filepath.Join(folder(t), "orders.ss")
	for size := int(file.Records[0].End); size < len(file.Bytes); size += 7 {
		filetest.Write(t, path, file.Bytes[:size])
		_, end := completeRecords(file, size)
		w, err := Open(t.Context(), path, Options{RefuseTorn: true})
		var torn *TornError
		switch {
		case err == nil:
			mustClose(t, w) // the cut fell on a boundary, so nothing is torn
			continue
		case !errors.As(err, &torn):
			t.Fatalf("cut at %d: %v", size, err)
		}
		if torn.Path != path || torn.Offset < end || torn.Offset+torn.Bytes != int64(size) {
			t.Errorf("cut at %d, last record ends at %d: got %+v", size, end, torn)
		}
		checkBytes(t, filetest.Read(t, path), file.Bytes[:size])
	}
}

func TestZerosAtTheEndAreCutOff(t *testing.T) {
	file := fileWithBeacons()
	path := filepath.Join(folder(t), "orders.ss")
	for _, zeros := range []int{1, 31, 500, 5000} {
		for _, size := range []int{len(file.Bytes), len(file.Bytes) - 5} { // a crash can extend a file before its data reaches the disk
			filetest.Write(t, path, append(bytes.Clone(file.Bytes[:size]), make([]byte, zeros)...))
			w := open(t, path, Options{})
			put(t, w, plain("a", "after")...)
			mustClose(t, w)
			want, _ := completeRecords(file, size)
			if got := parse(t, path); len(got) != len(want)+1 {
				t.Errorf("%d bytes and %d zeros: got %d records, want %d", size, zeros, len(got), len(want)+1)
			}
		}
	}
}

func TestFileWithADamagedEndIsRefusedUnchanged(t *testing.T) {
	file := formattest.New(1 << 20)
	file.Prime()
	file.Add("a", "first")
	middle := file.Add("a", strings.Repeat("x", 200))
	last := file.Add("a", "last")
	for name, change := range map[string]func(b []byte) []byte{
		"terminator of the last":          func(b []byte) []byte { b[last.End-1] = 0x7f; return b },
		"key of the last":                 func(b []byte) []byte { b[last.At+1] = ' '; return b },
		"rubbish":                         func(b []byte) []byte { return append(b, strings.Repeat("\xee", 100)...) },
		"a whole record after a torn one": func(b []byte) []byte { return append(b[:middle.End-150], b[last.At:]...) },
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(folder(t), "orders.ss")
			b := change(bytes.Clone(file.Bytes))
			filetest.Write(t, path, b)
			_, err := Open(t.Context(), path, Options{})
			var damaged *DamagedError
			if !errors.As(err, &damaged) || damaged.Path != path || damaged.Err == nil {
				t.Fatalf("got %v", err)
			}
			checkBytes(t, filetest.Read(t, path), b)
		})
	}
}

// A last record with valid framing but a corrupt payload is kept, and the writer appends after it.
func TestWriterAppendsAfterADamagedPayload(t *testing.T) {
	file := formattest.New(1 << 20)
	file.Prime()
	last := file.Add("a", "last")
	file.Bytes[last.End-5] ^= 1
	path := filepath.Join(folder(t), "orders.ss")
	filetest.Write(t, path, file.Bytes)
	w := open(t, path, Options{})
	put(t, w, plain("a", "next")...)
	mustClose(t, w)
	checkBytes(t, filetest.Read(t, path)[:len(file.Bytes)], file.Bytes)
}

// Damage hides the later records from a scan, and only a beacon lists the last sequence. The writer must
// not reuse that sequence.
func TestSequencesContinueAfterDamage(t *testing.T) {
	file := formattest.New(1024)
	for range 10 {
		file.Add("a", "x")
	}
	cut := file.Add("a", strings.Repeat("y", 1000))
	file.Bytes[file.Records[4].At] = 0xff
	if len(file.Bytes) < 1024 || cut.End != int64(len(file.Bytes)) {
		t.Fatalf("%d bytes", len(file.Bytes))
	}
	path := filepath.Join(folder(t), "orders.ss")
	filetest.Write(t, path, file.Bytes)
	w := open(t, path, Options{})
	if got := put(t, w, plain("a", "next")...); got[0] != 12 {
		t.Errorf("got %d, want 12", got[0])
	}
}

func TestTheNextRecordTakesTheEndMarksPlace(t *testing.T) {
	for name, interval := range map[string]uint32{"no beacon": 1 << 20, "beacons": 1024} {
		for _, payload := range []string{"", strings.Repeat("x", 3000)} { // records shorter and longer than an end mark
			t.Run(name, func(t *testing.T) {
				path := filepath.Join(folder(t), "orders.ss")
				var want []parsed
				// Over 90 rounds, the end mark falls at many different offsets relative to a beacon.
				for i := range 90 {
					w := open(t, path, Options{EndMark: true, Interval: interval})
					put(t, w, plain("a", payload)...)
					want = append(want, parsed{"a", uint64(i + 1), payload})
					mustClose(t, w)
					list := parse(t, path)
					if list[len(list)-1].Key != format.EndKey {
						t.Fatalf("round %d: no mark", i)
					}
					if got := messages(list); !slices.Equal(want, got) {
						t.Fatalf("round %d (-want +got)\n%s", i, cmp.Diff(want, got))
					}
					if len(list) != len(want)+2 {
						t.Fatalf("round %d: %d records in the file, want %d", i, len(list), len(want)+2)
					}
				}
			})
		}
	}
}

func TestAnEndMarkStaysUntilThereIsANextRecord(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{EndMark: true})
	put(t, w, plain("a", "1")...)
	mustClose(t, w)
	before := filetest.Read(t, path)
	for _, mark := range []bool{true, false} {
		mustClose(t, open(t, path, Options{EndMark: mark}))
		checkBytes(t, filetest.Read(t, path), before)
	}
	w = open(t, path, Options{})
	put(t, w, plain("a", "2")...)
	mustClose(t, w)
	if got := parse(t, path); len(got) != 3 || got[2].Payload != "2" {
		t.Errorf("got %v", got)
	}
	// When RustStream overwrites an end mark with a shorter record, the rest of the mark stays in the file.
	w = open(t, path, Options{EndMark: true})
	mustClose(t, w)
	b := filetest.Read(t, path)
	short := format.AppendRecord(nil, format.Head{Key: "a", Sequence: 3, Time: startTime}, nil)
	copy(b[len(b)-format.EndLen:], short)
	filetest.Write(t, path, b)
	w = open(t, path, Options{})
	if got := put(t, w, plain("a", "4")...); got[0] != 4 {
		t.Errorf("got %d", got)
	}
	mustClose(t, w)
	if got := parse(t, path); len(got) != 5 {
		t.Errorf("got %v", got)
	}
}

func TestOpenAndCloseLeaveTheFileUnchanged(t *testing.T) {
	path := filepath.Join(folder(t), "orders.ss")
	file := fileWithBeacons()
	filetest.Write(t, path, file.Bytes)
	mustClose(t, open(t, path, Options{}))
	checkBytes(t, filetest.Read(t, path), file.Bytes)
}
