// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestWrite(t *testing.T) {
	for _, tt := range []struct {
		name  string
		make  []string // directories to create first
		dir   string
		want  string
		alone bool // the working directory must end up with a single entry
	}{
		{"by default", nil, "", "longshore-transport-x", true},
		{"a new directory", nil, "new", "new", true},
		{"a new directory with new parents", nil, "a/b/new", "a/b/new", true},
		{"an empty directory", []string{"old"}, "old", "old", true},
		{"the working directory", nil, ".", ".", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			for _, dir := range tt.make {
				if err := os.Mkdir(dir, 0o750); err != nil {
					t.Fatal(err)
				}
			}
			files, err := Module{Name: "x", Dir: tt.dir}.Write()
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range files {
				got, err := os.ReadFile(filepath.Join(tt.want, f.Name))
				if err != nil || string(got) != string(f.Text) {
					t.Errorf("%s: got error %v or the wrong content", f.Name, err)
				}
			}
			if left := filetest.Names(t, "."); tt.alone && len(left) != 1 {
				t.Errorf("got %v in the working directory, want one entry", left)
			}
			if left := filetest.Names(t, tt.want); slices.ContainsFunc(left, func(s string) bool { return strings.HasPrefix(s, ".longshore") }) {
				t.Errorf("got %v in the module, want no temporary files", left)
			}
			if info, err := os.Stat(tt.want); err != nil || tt.make == nil && tt.dir != "." && info.Mode().Perm()&0o050 == 0 {
				t.Errorf("%v: got mode %v, want the usual mode of a new directory", err, info.Mode())
			}
		})
	}
}

// A file system error is not reported as an ArgumentError, and leaves no files behind.
func TestWriteFails(t *testing.T) {
	dir := t.TempDir()
	filetest.Write(t, filepath.Join(dir, "file"), "")
	_, err := Module{Name: "x", Dir: filepath.Join(dir, "file", "new")}.Write()
	var wrong *ArgumentError
	if err == nil || errors.As(err, &wrong) {
		t.Errorf("got %v, want the operating system's error", err)
	}
	if got := filetest.Names(t, dir); len(got) != 1 {
		t.Errorf("got %v", got)
	}
}

// If another process has created a file of the same name in the target directory, moveAll removes the files
// that it already moved and keeps the other process's file.
func TestMoveAllUndoes(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	for _, name := range []string{filepath.Join(from, "a"), filepath.Join(from, "b"), filepath.Join(to, "b")} {
		filetest.Write(t, name, name)
	}
	if err := moveAll(from, to); err == nil {
		t.Error("got no error")
	}
	if got, err := os.ReadFile(filepath.Join(to, "b")); err != nil || string(got) != filepath.Join(to, "b") {
		t.Errorf("got %q, %v for the existing file, want it unchanged", got, err)
	}
	if got := filetest.Names(t, to); !slices.Equal(got, []string{"b"}) {
		t.Errorf("got %v", got)
	}
}
