// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/index"
)

// For any file content, Open either fails and changes nothing, or removes at most a torn tail.
// A record that is appended afterwards can be found again.
func FuzzOpen(f *testing.F) {
	file := fileWithBeacons()
	body := file.Bytes[format.HeaderSize:]
	for _, cut := range []int{0, 30, 52, 300, 900, 1100, 2000, 3000, len(body)} {
		f.Add(body[:cut])
	}
	f.Add(format.AppendEnd(bytes.Clone(body[:52]), startTime))
	f.Add(append(bytes.Clone(body[:300]), make([]byte, 100)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(folder(t), "orders.ss")
		before := append(file.Header.Append(nil), b...)
		filetest.Write(t, path, before)
		w, err := Open(t.Context(), path, Options{})
		if err != nil {
			checkBytes(t, filetest.Read(t, path), before)
			return
		}
		found, err := index.FindTail(bytes.NewReader(before), int64(len(before)), w.file.Header)
		if err != nil || found.Damage != nil {
			t.Fatalf("it was opened with %+v, %v", found, err)
		}
		checkBytes(t, filetest.Read(t, path)[:found.End], before[:found.End])
		sequences := put(t, w, plain("fuzz", "the next record")...)
		off, size, h := w.block.off, w.size, w.file.Header
		tail, err := index.FindTail(w.file, size, h)
		if err != nil || tail.Damage != nil || tail.TornBytes != 0 || tail.End != off || off != size {
			t.Fatalf("after the next record: %+v, %v; want the end at %d of %d", tail, err, off, size)
		}
		if tail.Keys["fuzz"].Sequence != sequences[0] {
			t.Fatalf("got sequence %d, want %d", tail.Keys["fuzz"].Sequence, sequences[0])
		}
		mustClose(t, w)
	})
}
