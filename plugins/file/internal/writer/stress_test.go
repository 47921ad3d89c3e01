// SPDX-License-Identifier: Apache-2.0

//go:build integration

package writer

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

func TestTornTailsAreCutOffAtEveryOffset(t *testing.T) {
	file := worn()
	dir := folder(t)
	path := filepath.Join(dir, "orders.ss")
	for size := format.HeaderSize; size <= len(file.Bytes); size++ {
		writeFile(t, path, file.Bytes[:size])
		want, end := wholeOf(file, size)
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
		got, err := parseBytes(contents(t, path))
		if err != nil {
			t.Fatalf("cut at %d, last record ends at %d: %v", size, end, err)
		}
		if d := cmp.Diff(want, got); d != "" {
			t.Fatalf("cut at %d (-want +got)\n%s", size, d)
		}
		if err := removed(path + sideSuffix); err != nil {
			t.Fatal(err)
		}
	}
}
