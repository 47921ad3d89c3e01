// SPDX-License-Identifier: Apache-2.0

package servicetest

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// CheckTroubleshooting checks that each message quoted in a page's Troubleshooting
// table occurs in the Go sources under the root directories. It skips the messages
// listed in exempt.
func CheckTroubleshooting(t testing.TB, page string, exempt []string, roots ...string) {
	t.Helper()
	guide, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, table, found := strings.Cut(string(guide), "\n## Troubleshooting\n")
	table, _, _ = strings.Cut(table, "\n## ")
	var sources strings.Builder
	for _, root := range roots {
		err = errors.Join(err, filepath.WalkDir(root, func(path string, _ os.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			sources.Write(text)
			return err
		}))
	}
	if err != nil || !found {
		t.Fatalf("%v, found: %t", err, found)
	}
	for row := range strings.Lines(table) {
		first, _, _ := strings.Cut(strings.TrimPrefix(row, "| "), " | ")
		for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(first, -1) {
			if text := m[1]; !strings.Contains(sources.String(), text) && !slices.Contains(exempt, text) {
				t.Errorf("%s quotes %q, which is not in the sources", page, text)
			}
		}
	}
}
