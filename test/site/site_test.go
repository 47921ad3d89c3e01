// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package site

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// prefix is the path under which GitHub Pages serves the site.
const prefix = "/longshore/"

// TestSiteInABrowser builds the real manual and runs browser.mjs against it.
func TestSiteInABrowser(t *testing.T) {
	site, output, err := build(t, "../..")
	if err != nil {
		t.Fatalf("build the site: %v\n%s", err, output)
	}
	server := httptest.NewServer(http.StripPrefix(prefix, http.FileServer(http.Dir(site))))
	defer server.Close()

	modules, err := programtest.Install("web.sh")
	must(t, err)
	browser := exec.CommandContext(t.Context(), "node", "browser.mjs", server.URL+prefix, findChromium(t))
	browser.Env = append(os.Environ(), "NODE_PATH="+modules)
	browser.Stdout, browser.Stderr = t.Output(), t.Output()
	must(t, browser.Run())
}

func TestAnchorsAreThoseOfGitHub(t *testing.T) {
	const page = "## `max_bytes`, TLS & Zoë's --flag (v1.2)\n\n[Link](#max_bytes-tls--zoës---flag-v12)"
	if _, output, err := build(t, checkoutWith(t, page)); err != nil {
		t.Errorf("build the site: %v\n%s", err, output)
	}
}

func TestBrokenLinkFailsTheBuild(t *testing.T) {
	for _, c := range []struct{ name, link, want string }{
		{"source file", "../host/missing.go", "broken link to ../host/missing.go"},
		{"page", "missing.md", "broken link to missing.md"},
		{"anchor in the same page", "#missing", "anchor does not exist"},
		{"anchor in another page", "../SECURITY.md#missing", "anchor does not exist"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, output, err := build(t, checkoutWith(t, "[Link]("+c.link+")"))
			if err == nil || !strings.Contains(output, c.want) {
				t.Errorf("got error %v, want a failure with %q:\n%s", err, c.want, output)
			}
		})
	}
}

// build runs the script behind make docs, and returns the site's directory and the script's output.
func build(t *testing.T, checkout string) (site, output string, err error) {
	site = filepath.Join(t.TempDir(), "site")
	printed, err := exec.CommandContext(t.Context(), "../../tools/site.sh", checkout, site).CombinedOutput()
	return site, string(printed), err
}

// checkoutWith returns a minimal checkout whose docs/README.md contains text.
func checkoutWith(t *testing.T, text string) string {
	t.Helper()
	files := fstest.MapFS{"docs/README.md": {Data: []byte("# Manual\n\n" + text + "\n")}}
	for _, name := range []string{"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"} {
		files[name] = &fstest.MapFile{Data: []byte("# Title\n")}
	}
	dir := t.TempDir()
	must(t, os.CopyFS(dir, files))
	return dir
}

func findChromium(t *testing.T) string {
	t.Helper()
	for _, name := range []string{os.Getenv("CHROMIUM"), "chromium", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("Chromium not found: run make needs, or set CHROMIUM to its path")
	return ""
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
