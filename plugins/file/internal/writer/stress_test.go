// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

func TestTornTailsAreCutOff(t *testing.T) {
	file := fileWithBeacons()
	dir := folder(t)
	path := filepath.Join(dir, "orders.ss")
	for size := format.HeaderSize; size <= len(file.Bytes); size++ {
		if bytes.Count(file.Bytes[size-20:min(size+20, len(file.Bytes))], file.Bytes[size-1:size]) == 40 && size%64 != 0 {
			continue // cuts in the middle of a payload are equivalent, so test only a few
		}
		filetest.Write(t, path, file.Bytes[:size])
		want, end := completeRecords(file, size)
		if len(want) == 0 {
			want = []parsed{{format.PrimeKey, 1, "1"}}
		}
		last := map[string]uint64{}
		for _, r := range want {
			last[r.Key] = r.Sequence
		}
		w, err := Open(t.Context(), path, Options{})
		if err != nil {
			t.Fatalf("cut at %d: %v", size, err)
		}
		var more []Entry
		for _, key := range []string{"a", "b", "new"} {
			last[key]++
			want = append(want, parsed{key, last[key], "after"})
			more = append(more, plain(key, "after")...)
		}
		put(t, w, more...)
		kill(t, w)
		got, err := parseBytes(filetest.Read(t, path))
		if err != nil {
			t.Fatalf("cut at %d, last record ends at %d: %v", size, end, err)
		}
		if !slices.Equal(want, got) {
			t.Fatalf("cut at %d (-want +got)\n%s", size, cmp.Diff(want, got))
		}
		if err := removeIfExists(path + keyIndexSuffix); err != nil {
			t.Fatal(err)
		}
	}
}
