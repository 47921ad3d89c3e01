// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"bytes"
	"strconv"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format/formattest"
)

// A cursor that starts deep in a 16 GiB file reads little more than the record that it delivers.
func TestStartsInSixteenGiB(t *testing.T) {
	if testing.Short() {
		t.Skip("needs messages of the largest size; make test runs it")
	}
	const payload, most = 64 << 20, 16 << 20
	large, _, at := formattest.Large(256)
	path := pathOf(t)
	if err := large.WriteFile(path); err != nil {
		t.Fatal(err)
	}
	r := open(t, path, Options{})
	for _, c := range []struct {
		name  string
		key   string
		start Start
		want  uint64
		at    int64
	}{
		{"a time", "orders", Start{Kind: Time, Time: formattest.CreatedAt + 199}, 101, at[200]},
		{"the last one", "other", Start{Kind: Sequence, Sequence: 128}, 128, at[255]},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := bytesRead(t)
			cursor, err := r.Cursor(Pattern(c.key), c.start, false)
			if err != nil {
				t.Fatal(err)
			}
			defer cursor.Close()
			if n := bytesRead(t) - before; n > most {
				t.Errorf("the start read %d bytes, want at most %d", n, most)
			}
			b, err := cursor.Next(t.Context(), 1, 1)
			if err != nil || len(b.Records) != 1 || len(b.Problems) > 0 {
				t.Fatalf("got %+v and error %v, want one record", b, err)
			}
			got := b.Records[0]
			if got.Sequence != c.want || got.At.Offset != c.at || len(got.Payload) != payload {
				t.Errorf("got sequence %d at %v with %d bytes, want %d at %d with %d", got.Sequence, got.At, len(got.Payload), c.want, c.at, payload)
			}
			if n := bytesRead(t) - before; n > 2*payload+most {
				t.Errorf("start and record read %d bytes, want at most %d", n, 2*payload+most)
			}
		})
	}
}

// bytesRead returns the total bytes that this process has read.
func bytesRead(t *testing.T) int64 {
	t.Helper()
	b := filetest.Read(t, "/proc/self/io")
	_, rest, _ := bytes.Cut(b, []byte("rchar: "))
	digits, _, _ := bytes.Cut(rest, []byte("\n"))
	n, err := strconv.ParseInt(string(digits), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
