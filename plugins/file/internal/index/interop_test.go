// SPDX-License-Identifier: Apache-2.0

//go:build integration

package index_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/interop"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/index"
)

// FindTail, ScanHeads and FindSequence work on files that the SeaStreamer client wrote, including files
// that it reopened and whose end marks it overwrote.
func TestClientsFiles(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			path := filepath.Join(t.TempDir(), "client.ss")
			interval := []uint32{1024, 4096}[r.IntN(2)]
			beacons := false
			for run := range 1 + r.IntN(5) {
				var records []interop.Record
				if run == 0 {
					records = append(records, interop.Record{Key: format.PrimeKey, Payload: interop.Bytes("1")})
				}
				for range 1 + r.IntN(12) {
					size := []int{0, 1, 10, 100, 700, 3000}[r.IntN(6)]
					payload := bytes.Repeat([]byte{byte(r.Uint32())}, size)
					records = append(records, interop.Record{Key: fmt.Sprintf("key-%d", r.IntN(5)), Payload: payload})
				}
				// Write no end mark before the first beacon. The client would leave that mark in place, and lose
				// the records after it on a later reopen.
				mark := beacons && r.IntN(2) == 0
				interop.Write(t, path, interop.WriteOptions{Interval: interval, EndMark: mark}, records...)
				size := checkClientsFile(t, path)
				if size%int64(interval) < 200 {
					break // the client sometimes fails to reopen a file that ends with a beacon
				}
				beacons = size > int64(interval)
			}
		})
	}
}

func checkClientsFile(t *testing.T, path string) int64 {
	t.Helper()
	file := filetest.Read(t, path)
	h, err := format.ParseHeader(file)
	if err != nil {
		t.Fatal(err)
	}
	from, size := bytes.NewReader(file), int64(len(file))
	var written []interop.Record
	for _, r := range interop.Dump(t, path).Records {
		if r.Key != format.EndKey {
			written = append(written, r)
		}
	}
	var seen int
	places := map[string]int64{}
	all, err := index.ScanHeads(from, size, h, format.HeaderSize, func(at int64, rec *format.Record) {
		if rec.IsEnd() {
			return
		}
		w := written[min(seen, len(written)-1)]
		if string(rec.Key) != w.Key || rec.Sequence != w.Sequence || rec.Time != w.Time {
			t.Fatalf("record %d at %d is %d of %s, want %d of %s", seen, at, rec.Sequence, rec.Key, w.Sequence, w.Key)
		}
		places[fmt.Sprint(w.Key, w.Sequence)] = at
		seen++
	})
	if err != nil || all.Damage != nil || seen != len(written) {
		t.Fatalf("got %+v and error %v after %d records, want %d", all, err, seen, len(written))
	}
	tail := findTail(t, h, file)
	if tail.Damage != nil || tail.End != all.End || tail.EndMark != all.EndMark || tail.TornBytes != all.TornBytes {
		t.Fatalf("got %+v, want %+v", *tail, *all)
	}
	for k, s := range tail.Keys {
		if s.Sequence != all.Keys[k].Sequence {
			t.Errorf("key %s: got %+v, want %+v", k, s, all.Keys[k])
		}
	}
	if tail.Complete && len(tail.Keys) != len(all.Keys) {
		t.Errorf("the complete key list is %v, want %v", tail.Keys, all.Keys)
	}
	for _, w := range written {
		got, err := index.FindSequence(from, size, h, w.Key, w.Sequence)
		if want := (index.SearchResult{Offset: places[fmt.Sprint(w.Key, w.Sequence)], OK: true, Sequence: w.Sequence}); got != want || err != nil {
			t.Errorf("record %d of %s: got %+v and error %v, want %+v", w.Sequence, w.Key, got, err, want)
		}
	}
	return size
}
