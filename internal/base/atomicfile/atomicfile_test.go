// SPDX-License-Identifier: Apache-2.0

package atomicfile

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestFailedWriteLeavesNoTemporaryFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "report.md")
	if err := os.MkdirAll(filepath.Join(path, "x"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, []byte("text")); err == nil {
		t.Error("a directory was overwritten")
	}
	if got := filetest.Names(t, dir); !slices.Equal(got, []string{"report.md"}) {
		t.Errorf("the directory holds %q, want only report.md", got)
	}
}
