// SPDX-License-Identifier: Apache-2.0

//go:build integration

package file_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/interop"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/internal/writer"
)

// Longshore and the SeaStreamer client seek to the same record, by sequence and by time, whichever of them
// wrote the file.
func TestSeeksMatchTheClients(t *testing.T) {
	t.Parallel()
	entries := withoutHeaders(mixedEntries(9, 120, 1, 300))
	for name, write := range map[string]func(path string){
		"client":    func(path string) { interop.Write(t, path, interop.WriteOptions{Interval: 1024}, asRecords(entries)...) },
		"longshore": func(path string) { writeOurs(t, path, writer.Options{Interval: 1024}, entries...) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "orders.ss")
			write(path)
			key := entries[0].Key
			all, _ := readOurs(t, path, key, reader.Start{Kind: reader.Beginning})
			for n := uint64(1); n <= uint64(len(entries)); n += 29 {
				ours, _ := readOurs(t, path, key, reader.Start{Kind: reader.Sequence, Sequence: n})
				theirs, end := interop.Replay(t, path, "--key", key, "--sequence", fmt.Sprint(n))
				if diff := cmp.Diff(theirs, ours); diff != "" || len(ours) != len(entries)+1-int(n) {
					t.Errorf("from sequence %d the client stopped with %+v, records (-client +longshore):\n%s", n, end, diff)
				}
				ms := all[n-1].Time
				ours, _ = readOurs(t, path, key, reader.Start{Kind: reader.Time, Time: ms})
				if len(ours) == 0 {
					continue // the client cannot seek past the last record
				}
				theirs, end = interop.Replay(t, path, "--key", key, "--time", fmt.Sprint(ms))
				if diff := cmp.Diff(theirs, ours); diff != "" {
					t.Errorf("later than %d the client stopped with %+v, records (-client +longshore):\n%s", ms, end, diff)
				}
			}
		})
	}
}
