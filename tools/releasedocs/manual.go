// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const repository = "https://github.com/longshore-go/longshore"

var (
	// linkOrCode captures the opening and the target of an inline link or a link definition.
	// It also matches code spans and blocks, so that link-like text inside them is skipped.
	linkOrCode = regexp.MustCompile("(?sm)```.*?```|`[^`\n]*`|" + `(\]\(|^\[[^]\n]+\]: +)([^)\s]+)`)
	// headingOrCode captures the text of a heading, and skips code blocks in the same way.
	headingOrCode = regexp.MustCompile("(?sm)```.*?```|^#+ ([^\n]*)")
	// notInAnchor matches the characters of a heading that GitHub leaves out of its anchor.
	notInAnchor = regexp.MustCompile(`[^\pL\pN_ -]`)
)

// manual holds the contents of files by their paths in the repository.
type manual map[string]string

// copyManual copies the manual of a release archive to dir.
func copyManual(source fs.FS, dir, revision string) error {
	m, err := readManual(source, revision, "LICENSE", "README.md", "CHANGELOG.md", "SECURITY.md")
	if err != nil {
		return err
	}
	return m.write(dir)
}

// readManual reads docs/ and the other named files. Links to files outside the manual are
// rewritten to point to the repository at the given revision. The error lists those that are broken.
func readManual(source fs.FS, revision string, files ...string) (manual, error) {
	err := fs.WalkDir(source, "docs", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && entry.Name()[0] != '.' {
			files = append(files, name)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	m := manual{}
	var broken []error
	for _, name := range files {
		content, err := fs.ReadFile(source, name)
		if err != nil {
			return nil, err
		}
		m[name] = string(content)
		if path.Ext(name) != ".md" {
			continue
		}
		m[name] = replaceLinks(m[name], func(link string) string {
			target := linkedFile(name, link)
			if target == "" || slices.Contains(files, target) {
				return link
			}
			_, anchor, _ := strings.Cut(link, "#")
			url, err := repositoryURL(source, revision, target, anchor)
			if err != nil {
				broken = append(broken, fmt.Errorf("%s has a broken link to %s: %w", name, link, err))
			}
			return url
		})
	}
	return m, errors.Join(broken...)
}

// pages returns the sorted paths of the Markdown files.
func (m manual) pages() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(name string) bool {
		return path.Ext(name) != ".md"
	})
}

func (m manual) write(dir string) error {
	for name, content := range m {
		to := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(to, []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// replaceLinks replaces the target of each link in the text with the result of replace.
func replaceLinks(text string, replace func(link string) string) string {
	return linkOrCode.ReplaceAllStringFunc(text, func(match string) string {
		parts := linkOrCode.FindStringSubmatch(match)
		opening, link := parts[1], parts[2]
		if link == "" {
			return match
		}
		return opening + replace(link)
	})
}

// linkedFile returns the path in the repository that a page's link points to. It returns ""
// for a URL, and for a link within the page.
func linkedFile(page, link string) string {
	file, _, _ := strings.Cut(link, "#")
	if file == "" || strings.Contains(file, ":") {
		return ""
	}
	return path.Join(path.Dir(page), file)
}

// repositoryURL returns the address of a file or directory on GitHub. It fails if the target
// does not exist, or is a Markdown page without the anchor.
func repositoryURL(source fs.FS, revision, target, anchor string) (string, error) {
	info, err := fs.Stat(source, target)
	if err != nil {
		return "", err
	}
	view, shown := "blob", target
	if info.IsDir() {
		view, shown = "tree", path.Join(target, "README.md")
	}
	url := repository + "/" + path.Join(view, revision, target)
	if anchor == "" {
		return url, nil
	}
	if path.Ext(shown) == ".md" {
		if err := findAnchor(source, shown, anchor); err != nil {
			return "", err
		}
	}
	return url + "#" + anchor, nil
}

func findAnchor(source fs.FS, page, anchor string) error {
	text, err := fs.ReadFile(source, page)
	if err != nil {
		return err
	}
	for _, match := range headingOrCode.FindAllStringSubmatch(string(text), -1) {
		words := notInAnchor.ReplaceAllString(strings.ToLower(match[1]), "")
		if strings.ReplaceAll(words, " ", "-") == anchor {
			return nil
		}
	}
	return fmt.Errorf("%s has no such heading", page)
}
