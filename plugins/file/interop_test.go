// SPDX-License-Identifier: Apache-2.0

//go:build integration

package file_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/interop"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
	"github.com/longshore-go/longshore/plugins/file/internal/writer"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

// primingRecord is the first record of files written by longshore or RustStream.
var primingRecord = interop.Record{Key: "ruststream-internal", Payload: interop.Bytes("1")}

// clock is a fake clock that the test sets.
type clock struct{ ms int64 }

func (c *clock) now() time.Time { return time.UnixMilli(c.ms) }

// writeOurs writes entries with longshore's writer, a millisecond apart, and returns
// their sequences.
func writeOurs(t *testing.T, path string, o writer.Options, entries ...writer.Entry) []uint64 {
	t.Helper()
	c := &clock{ms: time.Now().UnixMilli()}
	if o.Now == nil {
		o.Now = c.now
	}
	w, err := writer.Open(t.Context(), path, o)
	if err != nil {
		t.Fatal(err)
	}
	var sequences []uint64
	for i := range entries {
		c.ms++
		w.Append(entries[i:i+1], func(_ int, sequence uint64, err error) {
			if err != nil {
				t.Fatalf("append entry %d to %s: %v", i, path, err)
			}
			sequences = append(sequences, sequence)
		})
	}
	if err := w.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	return sequences
}

// readOurs uses longshore's reader to read from the given start position to the end of the file.
func readOurs(t *testing.T, path, pattern string, start reader.Start) ([]interop.Record, []*reader.Problem) {
	t.Helper()
	r, err := reader.New(path, reader.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := r.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	c, err := r.Cursor(reader.Pattern(pattern), start, true)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	records := []interop.Record{} // not nil, to compare equal with interop's empty result
	var problems []*reader.Problem
	for {
		b, err := c.Next(t.Context(), 100, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range b.Records {
			records = append(records, interop.Record{Key: r.Key, Sequence: r.Sequence, Time: r.Time, Payload: r.Payload})
		}
		problems = append(problems, b.Problems...)
		if b.CaughtUp || b.Ended {
			return records, problems
		}
	}
}

// compareReadersStrict checks the file's layout, and that longshore and the SeaStreamer client read the same
// records. It returns those records without the priming record. The argument end is the reason that the client
// should give for stopping.
func compareReadersStrict(t *testing.T, path, end string) []interop.Record {
	t.Helper()
	theirs, why := interop.Replay(t, path)
	if why.Why != end {
		t.Errorf("the client's reader stopped with %+v, want %q", why, end)
	}
	if len(theirs) > 0 && theirs[0].Key == primingRecord.Key {
		theirs = theirs[1:]
	}
	records, problems := readOurs(t, path, "*", reader.Start{Kind: reader.Beginning})
	if len(problems) > 0 {
		t.Errorf("longshore's reader reported problems: %v", problems)
	}
	if diff := cmp.Diff(theirs, records); diff != "" {
		t.Errorf("the records (-client +longshore):\n%s", diff)
	}
	checkLayout(t, path)
	return records
}

// checkLayout checks that the beacons are at the right offsets and that the file ends
// with its last record.
func checkLayout(t *testing.T, path string) []int64 {
	t.Helper()
	c := interop.Dump(t, path)
	at, err := c.Layout()
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	if c.End.Why != "eof" {
		t.Errorf("the client's parser stopped with %+v", c.End)
	}
	if info, err := os.Stat(path); err != nil || info.Size() != at[len(at)-1] {
		t.Errorf("%s has %d bytes (%v), %d by its records", path, info.Size(), err, at[len(at)-1])
	}
	return at
}

// checkRecords checks that the records match the entries, in order.
func checkRecords(t *testing.T, records []interop.Record, entries []writer.Entry) {
	t.Helper()
	if len(records) != len(entries) {
		t.Fatalf("%d records, want %d", len(records), len(entries))
	}
	next := map[string]uint64{}
	for i, r := range records {
		e := entries[i]
		next[e.Key]++
		headers, payload, err := envelope.Decode(r.Payload)
		if r.Key != e.Key || r.Sequence != next[e.Key] || r.Shard != 0 || err != nil || !bytes.Equal(payload, e.Payload) || !cmp.Equal(headers, e.Headers) {
			t.Fatalf("record %d is %d of %s with %v and %d bytes, %v; want %d of %s with %v and %d bytes",
				i, r.Sequence, r.Key, headers, len(payload), err, next[e.Key], e.Key, e.Headers, len(e.Payload))
		}
	}
}

// random returns pseudorandom bytes for a seed.
func random(seed uint64, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b) // never fails
	return b
}

// mixedEntries returns entries for several keys, some long and some with headers.
func mixedEntries(seed uint64, n, keys, longest int) []writer.Entry {
	r := rand.New(rand.NewPCG(seed, 78))
	entries := make([]writer.Entry, n)
	for i := range entries {
		entries[i] = writer.Entry{Key: fmt.Sprint("key.", r.IntN(keys)), Payload: random(seed+uint64(i), r.IntN(1+r.IntN(longest)))}
		switch r.IntN(4) {
		case 0:
			entries[i].Headers = core.Headers{{Name: "x-number", Value: fmt.Append(nil, i)}}
		case 1:
			entries[i].Headers = core.Headers{{Name: "x-bytes", Value: random(uint64(i), 9)}}
		}
	}
	return entries
}

// endReason returns the reason that the SeaStreamer client should give when it stops reading.
func endReason(endMark bool) string {
	if endMark {
		return "eos"
	}
	return "eof"
}

// The SeaStreamer client reads every record that longshore writes.
func TestClientReadsOurFiles(t *testing.T) {
	t.Parallel()
	large := []writer.Entry{
		{Key: "large", Payload: random(1, 70<<10)}, {Key: "empty"},
		{Key: "large", Payload: random(2, 20<<10), Headers: core.Headers{{Name: "x", Value: []byte("y")}}},
	}
	for name, entries := range map[string][]writer.Entry{
		"nothing":   nil,
		"one":       {{Key: "orders", Payload: []byte(`{"id":7}`)}},
		"headers":   {{Key: "orders", Payload: []byte(`{"id":7}`), Headers: core.Headers{{Name: "x-tenant", Value: []byte("acme")}}}, {Key: "orders", Headers: core.Headers{{Name: "x-pad", Value: []byte(" v")}}}},
		"empty":     {{Key: "orders"}, {Key: "orders"}},
		"large":     large,
		"one key":   mixedEntries(1, 30, 1, 2000),
		"some keys": mixedEntries(2, 50, 5, 2500),
		"many keys": mixedEntries(3, 200, 200, 400),
	} {
		for interval, endMark := range map[uint32]bool{1024: true, 5 << 10: false} {
			t.Run(fmt.Sprintf("%s %d %s", name, interval, endReason(endMark)), func(t *testing.T) {
				t.Parallel()
				path := filepath.Join(t.TempDir(), "orders.ss")
				o := writer.Options{Interval: interval, EndMark: endMark}
				writeOurs(t, path, o, entries...)
				checkRecords(t, compareReadersStrict(t, path, endReason(endMark)), entries)
				// Reopen the file and append the first half of the entries again.
				more := entries[:len(entries)/2]
				writeOurs(t, path, o, more...)
				checkRecords(t, compareReadersStrict(t, path, endReason(endMark)), append(entries[:len(entries):len(entries)], more...))
			})
		}
	}
}

// The client can read each rotated file separately, and sequence numbers continue across the files.
func TestClientReadsRotatedFiles(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "orders.ss")
	entries := mixedEntries(4, 300, 6, 900)
	writeOurs(t, path, writer.Options{Interval: 1024, RotateBytes: 16 << 10, EndMark: true}, entries...)
	segments, err := segment.List(path)
	if err != nil || len(segments) < 5 {
		t.Fatalf("%d files, %v", len(segments), err)
	}
	var theirs []interop.Record
	for i, s := range segments {
		checkLayout(t, s.Path)
		records, end := interop.Replay(t, s.Path)
		if last := i == len(segments)-1; end.Why != endReason(last) || len(records) < 2 {
			t.Errorf("%s: %d records, the reader stopped with %+v", s.Path, len(records), end)
		}
		theirs = append(theirs, records[1:]...) // without the priming record
	}
	checkRecords(t, theirs, entries)
	records, problems := readOurs(t, path, "*", reader.Start{Kind: reader.Beginning})
	if diff := cmp.Diff(theirs, records); diff != "" || len(problems) > 0 {
		t.Errorf("problems %v, records (-client +longshore):\n%s", problems, diff)
	}
}

// Payloads that resemble an envelope, and empty or binary ones, round-trip unchanged and gain no headers.
func TestPayloadsThatLookLikeEnvelopes(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "orders.ss")
	var entries []writer.Entry
	for _, p := range []string{"rs1:", "rs2:", "rs1:AAAA", "rs1:AAAAAA==", "rs2:3q2+796tvu8=", "rs1:3q2+796tvu8=", "", "\xff", string(random(5, 2000))} {
		entries = append(entries, writer.Entry{Key: "orders", Payload: []byte(p)})
	}
	writeOurs(t, path, writer.Options{}, entries...)
	records := compareReadersStrict(t, path, "eof")
	checkRecords(t, records, entries)
	for i, r := range records {
		if plain := bytes.Equal(r.Payload, entries[i].Payload); plain == bytes.HasPrefix(entries[i].Payload, []byte("rs")) {
			t.Errorf("payload %.20q is stored as %.20q", entries[i].Payload, r.Payload)
		}
	}
}

// Wherever a file is cut off, longshore's writer continues after the last complete record. Both readers
// then read the file without errors.
func TestAppendAfterATornTail(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(at []int64) int64{
		"in the first record":     func(at []int64) int64 { return at[0] + 5 },
		"in the head":             func(at []int64) int64 { return at[len(at)-2] + 9 },
		"in the payload":          func(at []int64) int64 { return at[len(at)-2] + 60 },
		"in the checksum":         func(at []int64) int64 { return at[len(at)-1] - 2 },
		"before the closing byte": func(at []int64) int64 { return at[len(at)-1] - 1 },
		"at a beacon":             func([]int64) int64 { return 2048 },
		"in a beacon":             func([]int64) int64 { return 2048 + 20 },
		"after a beacon":          func([]int64) int64 { return 2048 + 7 + 27 + int64(len("orders")) },
		"after the beacon's head": func([]int64) int64 { return 2048 + 6 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "orders.ss")
			var entries []writer.Entry
			for i := range 10 {
				entries = append(entries, writer.Entry{Key: "orders", Payload: random(uint64(i), 201)})
			}
			writeOurs(t, path, writer.Options{Interval: 1024}, entries...)
			at := checkLayout(t, path)
			if err := os.Truncate(path, cut(at)); err != nil {
				t.Fatal(err)
			}
			whole := 0
			for _, end := range at[2:] { // at[1] is the end of the priming record
				if end <= cut(at) {
					whole++
				}
			}
			more := mixedEntries(6, 3, 1, 300)
			for i := range more {
				more[i].Key = "orders"
			}
			writeOurs(t, path, writer.Options{}, more...)
			checkRecords(t, compareReadersStrict(t, path, "eof"), append(entries[:whole:whole], more...))
		})
	}
}

func TestWriterRefusesAFileWithATornHeader(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "orders.ss")
	writeOurs(t, path, writer.Options{}, mixedEntries(7, 3, 1, 30)...)
	if err := os.Truncate(path, 60); err != nil {
		t.Fatal(err)
	}
	var kind *segment.NotStreamError
	if _, err := writer.Open(t.Context(), path, writer.Options{}); !errors.As(err, &kind) || kind.Path != path {
		t.Errorf("got %v, want a *segment.NotStreamError", err)
	}
	if info, err := os.Stat(path); err != nil || info.Size() != 60 {
		t.Errorf("the file has %d bytes, %v", info.Size(), err)
	}
}
