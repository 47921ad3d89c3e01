// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// This test uses the sqlite3 on PATH. To check an older version, put it first on PATH.
func TestDocumentedBackupOfABusyJournalCanBeRestored(t *testing.T) {
	script := excerpt(t, "docs/reference/journal.md", `(.*sqlite3 .*backup\.db.*)`)
	file := journaled(t, journaledService)
	j := holdJournal(t)
	large := sampleRetries()[:1]
	large[0].Copy.Message.Payload = make([]byte, 64<<10) // large, so that the backup takes several steps of 100 pages
	addRetries(t, j, slices.Repeat(large, 40))

	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	var writer sync.WaitGroup
	writer.Go(func() {
		for ctx.Err() == nil {
			if _, err := j.Write(t.Context(), host.JournalBatch{Add: sampleRetries()[:1]}); err != nil {
				t.Errorf("write during the backup: %v", err)
				return
			}
		}
	})
	out, err := exec.CommandContext(ctx, "sh", "-c", script).CombinedOutput()
	cancel()
	writer.Wait()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	if info, err := os.Stat("backup.db"); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("got %v, %v; want a private file", info, err)
	}

	restored := t.TempDir()
	if err := os.Rename("backup.db", restored+"/retries.db"); err != nil {
		t.Fatal(err)
	}
	t.Chdir(restored)
	holdJournal(t) // opening the journal verifies its structure
	if got := len(listRetries(t, file).Retries); got < 40 {
		t.Errorf("got %d retries, want at least 40", got)
	}
}
