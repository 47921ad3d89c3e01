// SPDX-License-Identifier: Apache-2.0

//go:build integration

package file_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/interop"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/internal/writer"
)

// asRecords converts entries without headers to records for the SeaStreamer client.
func asRecords(entries []writer.Entry) []interop.Record {
	records := make([]interop.Record, len(entries))
	for i, e := range entries {
		records[i] = interop.Record{Key: e.Key, Payload: e.Payload}
	}
	return records
}

// withoutHeaders strips the headers from entries.
func withoutHeaders(entries []writer.Entry) []writer.Entry {
	for i := range entries {
		entries[i].Headers = nil
	}
	return entries
}

// The SeaStreamer client and longshore append to one file in turns, and both read all records.
func TestWritersTakeTurns(t *testing.T) {
	t.Parallel()
	for interval, endMark := range map[uint32]bool{1024: true, 3 << 10: false, 1 << 20: false} {
		for seed := range uint64(2) {
			t.Run(fmt.Sprintf("%d %s %d", interval, endReason(endMark), seed), func(t *testing.T) {
				t.Parallel()
				r := rand.New(rand.NewPCG(seed, uint64(interval)))
				path := filepath.Join(t.TempDir(), "orders.ss")
				var all []writer.Entry
				for turn := range 6 {
					entries := withoutHeaders(mixedEntries(r.Uint64(), 1+r.IntN(25), 1+r.IntN(8), 1+r.IntN(2500)))
					all = append(all, entries...)
					if turn%2 == 0 {
						// In a file without a beacon, the client's reader stops at the first end mark.
						// Write a mark only once the file is long enough to have a beacon.
						mark := endMark && interval == 1024 && len(content(t, path)) > int(interval)
						interop.Write(t, path, interop.WriteOptions{Interval: interval, EndMark: mark}, asRecords(entries)...)
						checkRecords(t, compareReaders(t, path, endReason(mark)), all)
					} else {
						writeOurs(t, path, writer.Options{}, entries...)
						checkRecords(t, compareReaders(t, path, "eof"), all)
					}
				}
			})
		}
	}
}

// compareReaders checks that both readers return the same records, and returns them.
// The file can end with the remnant of an end mark.
func compareReaders(t *testing.T, path string, ends ...string) []interop.Record {
	t.Helper()
	theirs, why := interop.Replay(t, path)
	if !slices.Contains(ends, why.Why) {
		t.Errorf("the client's reader stopped with %+v, want one of %q", why, ends)
	}
	if len(theirs) > 0 && theirs[0].Key == primingRecord.Key {
		theirs = theirs[1:]
	}
	records, _ := readOurs(t, path, "*", reader.Start{Kind: reader.Beginning})
	if diff := cmp.Diff(theirs, records); diff != "" {
		t.Errorf("the records (-client +longshore):\n%s", diff)
	}
	return records
}

func content(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return b
}

// When the SeaStreamer client appends to a file without a beacon, it leaves the old end mark in place.
// Its own reader stops at that mark, but longshore's reader continues.
func TestReaderContinuesPastTheClientsEndMark(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "orders.ss")
	entries := withoutHeaders(mixedEntries(1, 6, 2, 50))
	interop.Write(t, path, interop.WriteOptions{EndMark: true}, asRecords(entries[:2])...)
	interop.Write(t, path, interop.WriteOptions{EndMark: true}, asRecords(entries[2:4])...)
	records, problems := readOurs(t, path, "*", reader.Start{Kind: reader.Beginning})
	if len(problems) > 0 {
		t.Errorf("longshore's reader reported problems: %v", problems)
	}
	checkRecords(t, records, entries[:4])
	writeOurs(t, path, writer.Options{EndMark: true}, entries[4:]...)
	records, _ = readOurs(t, path, "*", reader.Start{Kind: reader.Beginning})
	checkRecords(t, records, entries)
	if theirs, end := interop.Replay(t, path); len(theirs) != 2 || end.Why != "eos" {
		t.Errorf("the client's reader has %d records and stopped with %+v", len(theirs), end)
	}
}

// If the SeaStreamer client overwrites its end mark with a shorter record, the rest of the mark stays in
// the file. Longshore can still read the file and append to it.
func TestAppendAfterTheClientsPartlyOverwrittenEndMark(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 10, 20, 22, 23, 24} { // a 23-byte payload makes the record as long as an end mark
		path := filepath.Join(t.TempDir(), fmt.Sprint(n, ".ss"))
		first := writer.Entry{Key: "k", Payload: random(1, 1200)}
		short := writer.Entry{Key: "k", Payload: random(2, n)}
		interop.Write(t, path, interop.WriteOptions{Interval: 1024, EndMark: true}, asRecords([]writer.Entry{first})...)
		interop.Write(t, path, interop.WriteOptions{}, asRecords([]writer.Entry{short})...)
		// The client's own reader sometimes reports the rest of the mark as a damaged record.
		checkRecords(t, compareReaders(t, path, "eof", "error"), []writer.Entry{first, short})
		writeOurs(t, path, writer.Options{}, first)
		checkRecords(t, compareReadersStrict(t, path, "eof"), []writer.Entry{first, short, first})
	}
}

// Given the same records and timestamps, longshore and the SeaStreamer client write identical files.
func TestFilesAreIdenticalToTheClients(t *testing.T) {
	t.Parallel()
	for _, interval := range []uint32{1024, 7 << 10, 1 << 20} {
		for _, endMark := range []bool{false, true} {
			for seed := range uint64(2) {
				t.Run(fmt.Sprintf("%d %s %d", interval, endReason(endMark), seed), func(t *testing.T) {
					t.Parallel()
					r := rand.New(rand.NewPCG(seed, uint64(interval)))
					entries := withoutHeaders(mixedEntries(seed, 1+r.IntN(150), 1+r.IntN(40), 1+r.IntN(4000)))
					if seed == 0 { // make the file end exactly at a beacon offset
						entries = append(entries[:0], writer.Entry{Key: "k", Payload: make([]byte, 1024-128-52-33)})
					}
					checkSameBytes(t, interval, endMark, entries)
				})
			}
		}
	}
}

// checkSameBytes checks that the client and longshore write identical files for the
// same entries and timestamps.
func checkSameBytes(t *testing.T, interval uint32, endMark bool, entries []writer.Entry) {
	t.Helper()
	theirs := filepath.Join(t.TempDir(), "orders.ss")
	interop.Write(t, theirs, interop.WriteOptions{Interval: interval, EndMark: endMark}, append([]interop.Record{primingRecord}, asRecords(entries)...)...)
	c := interop.Dump(t, theirs)
	at := &clock{ms: c.Records[0].Time}
	path := filepath.Join(t.TempDir(), "orders.ss")
	w, err := writer.Open(t.Context(), path, writer.Options{Interval: interval, EndMark: endMark, Now: at.now})
	if err != nil {
		t.Fatal(err)
	}
	for i := range entries {
		at.ms = c.Records[i+1].Time
		w.Append(entries[i:i+1], func(_ int, _ uint64, err error) {
			if err != nil {
				t.Fatal(err)
			}
		})
	}
	at.ms = c.Records[len(c.Records)-1].Time
	if err := w.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	a, b := content(t, theirs), content(t, path)
	// The client reads its clock for the header and again for the first record.
	// Longshore uses one time for both.
	created := bytes.Index(a, binary.BigEndian.AppendUint64(nil, uint64(c.Header.Created)))
	binary.BigEndian.PutUint64(a[created:], uint64(c.Records[0].Time))
	if !bytes.Equal(a, b) {
		n := 0
		for n < min(len(a), len(b)) && a[n] == b[n] {
			n++
		}
		t.Errorf("the client's file has %d bytes, longshore's %d, the same up to offset %d:\n% x\n% x",
			len(a), len(b), n, a[n:min(n+60, len(a))], b[n:min(n+60, len(b))])
	}
}

// The SeaStreamer client's live reader receives records as longshore writes them.
func TestClientFollowsOurWriter(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "orders.ss")
	entries := mixedEntries(10, 60, 3, 5000)
	w, err := writer.Open(t.Context(), path, writer.Options{Interval: 2048, EndMark: true})
	if err != nil {
		t.Fatal(err)
	}
	follower := interop.Follow(t, path, "--beginning")
	if r, end := follower.Next(); end != nil || r.Key != primingRecord.Key {
		t.Fatalf("first record: got %+v, %+v", r, end)
	}
	var got []interop.Record
	for i := range 6 {
		w.Append(entries[10*i:10*i+10], func(_ int, _ uint64, err error) {
			if err != nil {
				t.Error(err)
			}
		})
		for range 10 {
			r, end := follower.Next()
			if end != nil {
				t.Fatalf("the client's reader stopped with %+v after %d records", end, len(got))
			}
			got = append(got, r)
		}
	}
	if err := w.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r, end := follower.Next(); end == nil || end.Why != "eos" {
		t.Errorf("at the end mark the client has %+v, %+v", r, end)
	}
	checkRecords(t, got, entries)
}

// Longshore's live reader follows the SeaStreamer client's writer, even when it appends after an end mark.
func TestOurReaderFollowsTheClient(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "orders.ss")
	entries := withoutHeaders(mixedEntries(11, 80, 3, 3000))
	interop.Write(t, path, interop.WriteOptions{Interval: 2048}, primingRecord)
	r, err := reader.New(path, reader.Options{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := r.Cursor(reader.Pattern("*"), reader.Start{Kind: reader.End}, false)
	if err != nil {
		t.Fatal(err)
	}
	var got []interop.Record
	counter := c.Counter()
	for i := range 4 {
		interop.Write(t, path, interop.WriteOptions{EndMark: true}, asRecords(entries[20*i:20*i+20])...)
		if n, err := counter.Unread(t.Context()); n != 20 || err != nil {
			t.Errorf("got %d unread records, %v; want 20", n, err)
		}
		for ended := false; !ended; {
			b, err := c.Next(t.Context(), 0, 0)
			if err != nil || len(b.Problems) > 0 {
				t.Fatalf("problems %v, %v", b.Problems, err)
			}
			for _, r := range b.Records {
				got = append(got, interop.Record{Key: r.Key, Sequence: r.Sequence, Time: r.Time, Payload: r.Payload})
			}
			ended = b.Ended
		}
		checkRecords(t, got, entries[:20*i+20])
	}
	c.Close()
	if err := r.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
