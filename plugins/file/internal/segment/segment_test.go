// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

func TestMain(m *testing.M) {
	if os.Getenv(childPath) != "" {
		holdLock()
		return
	}
	leaktest.Main(m)
}

// folder returns a temporary directory with symbolic links resolved.
func folder(t *testing.T) string { return tempdir.Real(t) }

func touch(t *testing.T, paths ...string) {
	t.Helper()
	for _, p := range paths {
		filetest.Write(t, p, "")
	}
}

func TestListIgnoresUnrelatedFiles(t *testing.T) {
	dir := folder(t)
	for _, name := range []string{
		"orders.ss", "orders.000001.ss", "orders.000010.ss", "orders.000002.ss", "orders.1234567.ss",
		"orders.00003.ss", "orders.0000003.ss", "orders.000000.ss", "orders.00000x.ss", "orders.+00004.ss", "orders.-00004.ss",
		"orders.000004.ss.lock", "orders.ss.lock", "orders.ss.keys", "orders.000005", "other.000001.ss", "orders000001.ss",
		"orders.99999999999999999999.ss",
	} {
		touch(t, filepath.Join(dir, name))
	}
	if err := os.Mkdir(filepath.Join(dir, "orders.000006.ss"), 0o700); err != nil {
		t.Fatal(err)
	}
	got, err := List(filepath.Join(dir, "orders.ss"))
	if err != nil {
		t.Fatal(err)
	}
	want := []Segment{
		{Number: 1, Path: filepath.Join(dir, "orders.000001.ss")},
		{Number: 2, Path: filepath.Join(dir, "orders.000002.ss")},
		{Number: 10, Path: filepath.Join(dir, "orders.000010.ss")},
		{Number: 1234567, Path: filepath.Join(dir, "orders.1234567.ss")},
		{Number: 1234568, Path: filepath.Join(dir, "orders.ss"), Active: true},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("(-want +got)\n%s", d)
	}
	for _, s := range want[:4] {
		if got := RotatedPath(filepath.Join(dir, "orders.ss"), s.Number); got != s.Path {
			t.Errorf("rotated file %d: got %s, want %s", s.Number, got, s.Path)
		}
	}
}

func TestListWithoutExtensionOrActiveFile(t *testing.T) {
	dir := folder(t)
	touch(t, filepath.Join(dir, "orders.000001"), filepath.Join(dir, "orders.000001.ss"))
	got, err := List(filepath.Join(dir, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	want := []Segment{{Number: 1, Path: filepath.Join(dir, "orders.000001")}}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("(-want +got)\n%s", d)
	}
	if got, err := List(filepath.Join(dir, "none.ss")); err != nil || len(got) != 0 {
		t.Errorf("no file at all: got %v, %v", got, err)
	}
	if _, err := List(filepath.Join(dir, "missing", "orders.ss")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no folder: got %v", err)
	}
}
