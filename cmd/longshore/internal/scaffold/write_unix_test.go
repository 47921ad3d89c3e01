// SPDX-License-Identifier: Apache-2.0

//go:build unix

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

// Write refuses a non-empty directory, a file and a broken symlink, and leaves the directory unchanged.
func TestWriteRefuses(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "mine.txt")
	filetest.Write(t, file, "")
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("nowhere", link); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ dir, want string }{
		{dir, "it already contains mine.txt"}, {file, "it is a file"}, {link, "it is a broken symbolic link"},
	} {
		_, err := Module{Name: "x", Dir: tt.dir}.Write()
		var wrong *ArgumentError
		if !errors.As(err, &wrong) || wrong.Argument != "--dir" || !strings.Contains(wrong.Reason, tt.want) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
	if got := filetest.Names(t, dir); !slices.Equal(got, []string{"mine.txt"}) {
		t.Errorf("got %v in the directory, want only mine.txt", got)
	}
}
