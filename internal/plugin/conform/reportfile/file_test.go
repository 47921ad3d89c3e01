// SPDX-License-Identifier: Apache-2.0

package reportfile

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestWrite(t *testing.T) {
	dir := t.TempDir()
	c := From(fullReport())
	text, err := c.JSON()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][]byte{"card.json": text, "card.md": c.Markdown()} {
		path := filepath.Join(dir, name)
		filetest.Write(t, path, "what was there before")
		if err := c.Write(path); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(path)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s holds %d bytes, %v; want the %d of the report", name, len(got), err, len(want))
		}
	}
	expectFiles(t, dir, "card.json", "card.md")
}

// expectFiles checks that dir holds exactly the given files.
func expectFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	got := filetest.Names(t, dir)
	if strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("the directory holds %q, want %q", got, want)
	}
}

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file.md")
	filetest.Write(t, file, "")
	for name, tt := range map[string]struct{ path, want string }{
		"new":             {filepath.Join(dir, "card.json"), ""},
		"overwritten":     {file, ""},
		"other form":      {filepath.Join(dir, "card.txt"), "end it with .json or .md"},
		"standard output": {"/dev/stdout", "end it with .json or .md"},
		"no folder":       {filepath.Join(dir, "none", "card.md"), filepath.Join(dir, "none") + " does not exist"},
		"file as folder":  {filepath.Join(file, "card.md"), "file.md is not a directory; choose another"},
	} {
		t.Run(name, func(t *testing.T) {
			err := Check(tt.path)
			if tt.want == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want it to say %q", err, tt.want)
			}
		})
	}
	expectFiles(t, dir, "file.md")
}
