// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
)

func TestDeadLetterExportsImportWholeAndReplay(t *testing.T) {
	t.Parallel()
	each(t, "releases/*/export.jsonl", func(t *testing.T, path string) {
		t.Parallel()
		checkExport(t, filepath.Dir(path))
	})
}

func checkExport(t *testing.T, release string) {
	export := filepath.Join(release, "export.jsonl")
	want := parseExport(t, read(t, export))
	wantExport(t, migratedSQLite(t, filepath.Join(release, "sqlite.db")), want)

	path := filepath.Join(t.TempDir(), "new.db")
	j, admin := openSQLite(t, path)
	inspect(t, path, "dlq import "+export)
	for _, letter := range want {
		// An import assigns new IDs, and does not carry over replay requests.
		delete(letter, "id")
		delete(letter, "replay")
	}
	wantExport(t, path, want)

	s := newShop(t, j, admin)
	hosttest.Start(t, s.host)
	_, err := admin.RequestReplay(t.Context(), journal.DeadLetterFilter{}, dlq.ReplayOptions{})
	check(t, err)
	s.wantCalls("bob", "bob 1, attempt 1")
	s.wantCalls("orders", "order 1, attempt 1", "order 2 edited, attempt 1", "order 3, attempt 1")
	s.wantEmptyJournal()
}

func wantExport(t *testing.T, location string, want []map[string]any) {
	t.Helper()
	got := parseExport(t, inspect(t, location, "dlq export"))
	for i := range min(len(got), len(want)) {
		dropNewFields(got[i], want[i])
	}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("longshore dlq export (-got +want):\n%s", diff)
	}
}

func parseExport(t *testing.T, export []byte) (letters []map[string]any) {
	t.Helper()
	for line := range bytes.Lines(export) {
		var letter map[string]any
		check(t, json.Unmarshal(line, &letter))
		letters = append(letters, letter)
	}
	return letters
}
