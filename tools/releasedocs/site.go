// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	homePage  = "README.md"
	indexPage = "docs/README.md"
	// mermaidScript is where tools/site.sh puts Mermaid.
	mermaidScript = "mermaid/mermaid.tiny.js"
)

var listItem = regexp.MustCompile(`^\s*([-*]|\d+\.) `)

// writeSite writes the input of the site's generator: the manual in dir/pages, and its
// navigation in dir/nav.json.
func writeSite(source fs.FS, dir string) error {
	m, err := readManual(source, "main", homePage, "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md")
	if err != nil {
		return err
	}
	for _, page := range m.pages() {
		// Mermaid is 3 MB, so only the pages with diagrams load it.
		if strings.Contains(m[page], "```mermaid") {
			root := strings.Repeat("../", strings.Count(page, "/"))
			m[page] += fmt.Sprintf("\n\n<script src=%q></script>\n", root+mermaidScript)
		}
	}
	if err := m.write(filepath.Join(dir, "pages")); err != nil {
		return err
	}
	nav, err := json.Marshal(map[string]any{"nav": navigation(m)})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "nav.json"), nav, 0o644)
}

// navigation returns the site's menu, which has every page once. Each "##" heading of the index
// becomes a section, with the pages of its lists. Each table row becomes a group, named by its
// first cell. The remaining pages come last.
//
// An entry is either the path of a page, which is shown by its first heading, or a map from a
// title to a path, a URL or more entries.
func navigation(m manual) []any {
	unlisted := slices.DeleteFunc(m.pages(), func(page string) bool {
		return page == homePage || page == indexPage
	})
	// take removes the pages that a line links to from unlisted, and returns them.
	take := func(line string) (pages []any) {
		replaceLinks(line, func(link string) string {
			if i := slices.Index(unlisted, linkedFile(indexPage, link)); i >= 0 {
				pages = append(pages, unlisted[i])
				unlisted = slices.Delete(unlisted, i, i+1)
			}
			return link
		})
		return pages
	}

	nav := []any{map[string]any{"Home": homePage}, indexPage}
	for _, section := range strings.Split(m[indexPage], "\n## ")[1:] {
		title, body, _ := strings.Cut(section, "\n")
		var entries []any
		for line := range strings.Lines(body) {
			if listItem.MatchString(line) {
				entries = append(entries, take(line)...)
			} else if row, ok := strings.CutPrefix(line, "|"); ok {
				topic, _, _ := strings.Cut(row, "|")
				entries = appendGroup(entries, topic, take(row))
			}
		}
		nav = appendGroup(nav, title, entries)
	}

	var rest []any
	for _, page := range unlisted {
		rest = append(rest, page)
	}
	return appendGroup(nav, "Project", append(rest, map[string]any{"Source code": repository}))
}

// appendGroup adds a titled group of entries to a menu, unless the group is empty.
func appendGroup(menu []any, title string, entries []any) []any {
	if len(entries) == 0 {
		return menu
	}
	title = strings.TrimSpace(strings.ReplaceAll(title, "`", ""))
	return append(menu, map[string]any{title: entries})
}
