// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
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

// readPage returns docs/page.md as readManual rewrites it, in a small repository.
func readPage(text string) (string, error) {
	m, err := readManual(fstest.MapFS{
		"README.md":          {},
		"docs/page.md":       {Data: []byte(text)},
		"host/d.go":          {},
		"examples/README.md": {Data: []byte("## Run `it`, twice\n```sh\n# comment\n```\n")},
	}, "v1", "README.md")
	return m["docs/page.md"], err
}

func TestLinksWithinTheManualAreKept(t *testing.T) {
	const want = "[a](../README.md#top) [b](#b) [c](https://example.com) `f[T](x)`\n```go\nf[T](x)\n```\n"
	if got, err := readPage(want); err != nil || got != want {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
}

func TestLinksThatLeaveTheManualPointToTheRepository(t *testing.T) {
	for link, url := range map[string]string{
		"../host/d.go#L1":                    "/blob/v1/host/d.go#L1",
		"../host/":                           "/tree/v1/host",
		"..":                                 "/tree/v1",
		"../examples#run-it-twice":           "/tree/v1/examples#run-it-twice",
		"../examples/README.md#run-it-twice": "/blob/v1/examples/README.md#run-it-twice",
	} {
		const forms = "[`d`](%[1]s) [d](%[1]s \"Title\")\n\n[d]: %[1]s\n"
		got, err := readPage(fmt.Sprintf(forms, link))
		if want := fmt.Sprintf(forms, repository+url); err != nil || got != want {
			t.Errorf("got %q and error %v, want %q", got, err, want)
		}
	}
}

func TestEveryBrokenLinkIsReported(t *testing.T) {
	links := []string{"gone.md", "gone.png", "../host/gone.go", "../gone/", "../../outside", "../examples#gone", "../examples/README.md#comment"}
	_, err := readPage("[a](" + strings.Join(links, ") [a](") + ")")
	for _, link := range links {
		if want := "docs/page.md has a broken link to " + link + ":"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestNavigationFollowsTheIndex(t *testing.T) {
	const index = `# Manual

Start with [a](a.md), or see [e](e.md).

## Guides

1. [b](b.md#top)
- [a](a.md), which uses [the host](https://example.com) and [b](b.md)

## Reference

| Topic | Pages |
|---|---|
| Brokers | [d](d.md), [c](../C.md) |
`
	m := manual{homePage: "", indexPage: index}
	for _, name := range []string{"docs/a.md", "docs/b.md", "C.md", "docs/d.md", "docs/e.md", "docs/picture.png"} {
		m[name] = ""
	}
	const want = `[{"Home":"README.md"},"docs/README.md",` +
		`{"Guides":["docs/b.md","docs/a.md"]},` +
		`{"Reference":[{"Brokers":["docs/d.md","C.md"]}]},` +
		`{"Project":["docs/e.md",{"Source code":"` + repository + `"}]}]`
	if got, err := json.Marshal(navigation(m)); err != nil || string(got) != want {
		t.Errorf("got %s and error %v, want %s", got, err, want)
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
