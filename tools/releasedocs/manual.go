// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const repository = "https://github.com/longshore-go/longshore"

// linkOrCode matches the target of a Markdown link. It also matches code spans and
// blocks, so that link-like text inside them is skipped.
var linkOrCode = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`|\\]\\([^)\\s]+\\)")

// copyManual copies the manual to dir. Links to files outside the manual are rewritten
// to point to the repository at the given revision.
func copyManual(source fs.FS, dir, revision string) error {
	files := []string{"LICENSE", "README.md", "CHANGELOG.md", "SECURITY.md"}
	err := fs.WalkDir(source, "docs", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && entry.Name()[0] != '.' {
			files = append(files, name)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, name := range files {
		content, err := fs.ReadFile(source, name)
		if err != nil {
			return err
		}
		if path.Ext(name) == ".md" {
			content = []byte(relink(string(content), path.Dir(name), files, revision))
		}
		to := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(to, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// relink rewrites a page's links to files that the archive does not ship, so that they
// point to the repository. dir is the page's directory.
func relink(page, dir string, shipped []string, revision string) string {
	return linkOrCode.ReplaceAllStringFunc(page, func(match string) string {
		link, isLink := strings.CutPrefix(match, "](")
		link = strings.TrimSuffix(link, ")")
		file, _, _ := strings.Cut(link, "#")
		target := path.Join(dir, file)
		if !isLink || file == "" || strings.Contains(file, ":") || slices.Contains(shipped, target) {
			return match
		}
		return "](" + repository + "/blob/" + revision + "/" + target + link[len(file):] + ")"
	})
}
