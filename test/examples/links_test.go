// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

var (
	codeBlock   = regexp.MustCompile("(?s)```(\\w*)\n(.*?)```")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	inlineCode  = regexp.MustCompile("`[^`\n]*`")
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w\- ]`)
)

func TestMarkdownLinksResolve(t *testing.T) {
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", ".cache", "bin", "testdata"}, d.Name()):
			return filepath.SkipDir
		case filepath.Ext(path) == ".md":
			checkLinks(t, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func checkLinks(t *testing.T, page string) {
	t.Helper()
	prose := inlineCode.ReplaceAllString(codeBlock.ReplaceAllString(filetest.Text(t, page), ""), "")
	for _, m := range link.FindAllStringSubmatch(prose, -1) {
		path, anchor, _ := strings.Cut(m[1], "#")
		if strings.Contains(path, ":") {
			continue
		}
		target := page
		if path != "" {
			target = filepath.Join(filepath.Dir(page), path)
		}
		if _, err := os.Stat(target); err != nil {
			t.Errorf("%s links to %s: %v", page, m[1], err)
		} else if anchor != "" && !slices.Contains(anchors(t, target), anchor) {
			t.Errorf("%s links to %s: no such heading", page, m[1])
		}
	}
}

// anchors returns the anchors that GitHub generates for a page's headings.
func anchors(t *testing.T, page string) []string {
	t.Helper()
	var out []string
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(filetest.Text(t, page), ""), -1) {
		out = append(out, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return out
}

func TestIndexListsEveryExample(t *testing.T) {
	entries, err := os.ReadDir("../../examples")
	if err != nil {
		t.Fatal(err)
	}
	index := filetest.Text(t, "../../examples/README.md")
	for _, e := range entries {
		if e.IsDir() && !strings.Contains(index, "]("+e.Name()+")") {
			t.Errorf("examples/README.md does not list %s", e.Name())
		}
	}
}

func TestManualIndexListsEveryPage(t *testing.T) {
	index := filetest.Text(t, "../../docs/README.md")
	err := fs.WalkDir(os.DirFS("../../docs"), ".", func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" && path != "README.md" && !strings.Contains(index, "]("+path+")") {
			t.Errorf("docs/README.md does not list %s", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
