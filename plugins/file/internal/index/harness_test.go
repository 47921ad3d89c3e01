// SPDX-License-Identifier: Apache-2.0

package index_test

import (
	"bytes"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/format/formattest"
	"github.com/longshore-go/longshore/plugins/file/internal/index"
)

// countingReader counts the bytes that are read.
type countingReader struct {
	io.ReaderAt
	n int64
}

func (c *countingReader) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.ReaderAt.ReadAt(p, off)
	c.n += int64(n)
	return n, err
}

func findTail(t testing.TB, h format.Header, file []byte) *index.Tail {
	t.Helper()
	from := &countingReader{ReaderAt: bytes.NewReader(file)}
	tail, err := index.FindTail(from, int64(len(file)), h)
	if err != nil {
		t.Fatal(err)
	}
	if tail.BytesRead != from.n {
		t.Errorf("BytesRead is %d, want %d", tail.BytesRead, from.n)
	}
	if tail.End+tail.TornBytes > int64(len(file)) || tail.End < format.HeaderSize {
		t.Fatalf("impossible: %+v of %d bytes", tail, len(file))
	}
	return tail
}

func sample(t testing.TB, name string) (format.Header, []byte) {
	t.Helper()
	b := filetest.Read(t, filepath.Join("../../testdata/samples", name))
	h, err := format.ParseHeader(b)
	if err != nil {
		t.Fatal(err)
	}
	return h, b
}

// multiKeyFile builds a file with n records per key, interleaved.
func multiKeyFile(interval uint32, n, payload int, keys ...string) *formattest.Builder {
	b := formattest.New(interval)
	b.Prime()
	for range n {
		for _, k := range keys {
			b.Add(k, strings.Repeat("x", payload))
		}
	}
	return b
}

// states returns the state of each key that a scan of all records in b should find.
func states(b *formattest.Builder) map[string]index.KeyState {
	out := map[string]index.KeyState{}
	for _, r := range b.Records {
		if r.Key != format.EndKey {
			out[r.Key] = index.KeyState{Sequence: r.Sequence, Time: r.Time, Checksum: format.Checksum(r.Payload)}
		}
	}
	return out
}

// withoutChecksums clears the checksums, which differ between records and beacon
// markers.
func withoutChecksums(in map[string]index.KeyState) map[string]index.KeyState {
	out := map[string]index.KeyState{}
	for k, s := range in {
		s.Checksum = 0
		out[k] = s
	}
	return out
}
