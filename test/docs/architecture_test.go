// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestArchitectureTreeMatchesTheFolders(t *testing.T) {
	children, path := make(map[string][]string), []string{"../.."}
	for line := range strings.Lines(codeBlocks(t, filetest.Text(t, "../../docs/internals/architecture.md"), "text")[0]) {
		indented, _, _ := strings.Cut(line, "/")
		path = path[:1+strings.Count(indented, "  ")]
		parent, name := filepath.Join(path...), strings.TrimSpace(indented)
		children[parent] = append(children[parent], name)
		path = append(path, name)
	}
	for parent, listed := range children {
		entries, err := os.ReadDir(parent)
		var folders []string
		for _, e := range entries {
			if name := e.Name(); e.IsDir() && name[0] != '.' && name != "bin" && name != "testdata" {
				folders = append(folders, name)
			}
		}
		slices.Sort(listed)
		if err != nil || !slices.Equal(listed, folders) {
			t.Errorf("the tree lists %v in %s, which has %v (error: %v)", listed, parent, folders, err)
		}
	}
}
