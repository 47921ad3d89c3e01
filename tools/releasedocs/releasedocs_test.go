// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

// noticesOf returns the notices for the package a/b of a module with these files.
func noticesOf(t *testing.T, files ...string) (string, error) {
	t.Helper()
	root, module := t.TempDir(), fstest.MapFS{"a/b/b.go": {}}
	for _, name := range files {
		module[name] = &fstest.MapFile{Data: []byte("text of " + name)}
	}
	if err := os.CopyFS(root, module); err != nil {
		t.Fatal(err)
	}
	text, err := notices(strings.NewReader(fmt.Sprintf(`{"Module": {"Main": true}}
		{"Dir": %q, "Module": {"Path": "example.com/m", "Version": "v1.0.0", "Dir": %q}}`, root+"/a/b", root)))
	return string(text), err
}

func TestNoticesCoverLinkedPackagesOnly(t *testing.T) {
	linked := []string{"LICENCE", "LICENSE-3RD-PARTY.md", "NOTICE.txt", "edl-v10", "a/COPYING", "a/b/PATENTS"}
	got, err := noticesOf(t, append(linked, "license.go", "licenserc.toml", "unused/LICENSE")...)
	if err != nil || strings.Count(got, "text of") != len(linked) {
		t.Fatalf("got %v, want %d texts:\n%s", err, len(linked), got)
	}
	for _, name := range linked {
		if want := "example.com/m@v1.0.0: " + name + "\n\ntext of " + name; !strings.Contains(got, want) {
			t.Errorf("the notices lack %q", want)
		}
	}
}

func TestModuleWithoutALicenseFailsTheRelease(t *testing.T) {
	_, err := noticesOf(t, "NOTICE", "license.go", "a/LICENSE")
	if got := fmt.Sprint(err); !strings.Contains(got, "example.com/m@v1.0.0") || !strings.Contains(got, "has no license file") {
		t.Errorf("got %v, want an error that names the module", err)
	}
}

func TestOnlyLinksThatLeaveTheArchiveAreRewritten(t *testing.T) {
	const kept = "[a](../README.md#top) [b](#b) [c](https://example.com) `f[T](x)`\n```go\nf[T](x)\n```\n"
	got := relink(kept+"[`d`](../host/d.go#L1)", "docs", []string{"README.md"}, "v1")
	if want := kept + "[`d`](" + repository + "/blob/v1/host/d.go#L1)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLinksOfTheArchivedManualResolve(t *testing.T) {
	dir, checked := t.TempDir(), 0
	if err := copyManual(os.DirFS("../.."), dir, "v1"); err != nil {
		t.Fatal(err)
	}
	code := regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
	link := regexp.MustCompile(`(?m)(?:\]\(|^\[[^]]+\]: +|(?:src|href)=")([^)\s#"]+)`)
	err := filepath.WalkDir(dir, func(page string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(page) != ".md" {
			return err
		}
		text, err := os.ReadFile(page)
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(string(text), ""), -1) {
			target := filepath.Join(filepath.Dir(page), m[1])
			if source, ok := strings.CutPrefix(m[1], repository+"/blob/v1/"); ok {
				target = filepath.Join("../..", source)
			} else if strings.Contains(m[1], ":") {
				continue
			}
			checked++
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s: %v", page, m[1], err)
			}
		}
		return err
	})
	if err != nil || checked < 100 {
		t.Errorf("checked %d links: %v", checked, err)
	}
}
