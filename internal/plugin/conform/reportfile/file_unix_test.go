// SPDX-License-Identifier: Apache-2.0

//go:build unix

package reportfile

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestReportIsReadableByAll(t *testing.T) {
	for _, name := range []string{"card.json", "card.md"} {
		path := filetest.Temp(t, name, "what was there before")
		if err := From(fullReport()).Write(path); err != nil {
			t.Fatal(err)
		}
		if i, err := os.Stat(path); err != nil || i.Mode() != 0o644 {
			t.Errorf("%s: got %v, %v; want mode 0644", name, i, err)
		}
	}
}

func TestCheckRefusesAPipe(t *testing.T) {
	dir := t.TempDir()
	fifo := filepath.Join(dir, "fifo.md")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	const want = "not a regular file"
	if err := Check(fifo); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want it to say %q", err, want)
	}
	expectFiles(t, dir, "fifo.md")
}
