// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/erasure"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func TestLargeJournalIsRewrittenOnlyOnceItsHostHasStopped(t *testing.T) {
	j := openAt(t, tempPath(t))
	store := func(text string, times int) []string {
		e := entry("a", 0)
		e.Copy.Message.Payload = bytes.Repeat([]byte(text), times)
		return add(j, e)
	}
	inFiles := func(text string) bool {
		log, _ := os.ReadFile(j.db.path + "-wal") // the WAL file may not exist
		return bytes.Contains(append(must(os.ReadFile(j.db.path)), log...), []byte(text))
	}
	must(j.Write(t.Context(), host.JournalBatch{Remove: store("finished", 10_000)}))
	listed := store("listed", 1000) // this is the table's only row, so no page split can leave a stale copy of it
	e := eraser{Admin: adminAt(t, j.db.path), onlineLimit: 1}
	must(e.Delete(t.Context(), stored.Entries, []erasure.Row{{ID: listed[0]}}))

	if err := e.Scrub(t.Context()); !errors.Is(err, erasure.ErrBytesRemain) {
		t.Errorf("got %v while the host runs, want ErrBytesRemain", err)
	}
	equal(t, []bool{inFiles("listed"), inFiles("finished")}, []bool{false, true})
	check(t, j.Close())
	check(t, e.Scrub(t.Context()))
	equal(t, inFiles("finished"), false)
}
