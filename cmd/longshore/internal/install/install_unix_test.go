// SPDX-License-Identifier: Apache-2.0

//go:build unix

package install

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// wrapper returns a small working plugin whose bytes depend on version.
func wrapper(t *testing.T, version string) string {
	return fmt.Sprintf("#!/bin/sh\n# %s\nexec '%s'\n", version, filePlugin(t))
}

func TestFailedInstallKeepsTheInstalledVersion(t *testing.T) {
	s, installed := open(t), wrapper(t, "old")
	check(t, response{body: tarball(t, entry{name: "release/README"}, entry{name: "release/" + fileName, content: installed})}.install(t, s))
	good := entry{name: fileName, content: wrapper(t, "new")}
	archive := tarball(t, good)
	const vax = "\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x4b\x00\x01"
	for want, r := range map[string]response{
		"neither a binary nor a script":   {body: "<html>"},
		"ELF binary for vax":              {body: vax + strings.Repeat("\x00", 64)},
		"before its handshake":            {body: tarball(t, good, entry{name: fileName + "2", content: "#!/bin/sh\n"})},
		"expected abab":                   {body: archive, sum: strings.Repeat("ab", 32)},
		`"a/../../x" points outside`:      {body: tarball(t, good, entry{name: "a/../../x"})},
		`/absolute" points outside`:       {body: tarball(t, good, entry{name: filepath.Join(t.TempDir(), "absolute")})},
		"found no plugin":                 {body: tarball(t, entry{name: fileName, link: filePlugin(t)})},
		"twice":                           {body: tarball(t, good, good)},
		"two executables":                 {body: tarball(t, good, entry{name: fileName + "2", content: good.content})},
		"unpacked content is larger":      {body: tarball(t, good, entry{name: "big", size: maxSize})},
		"larger than 512 MiB":             {length: maxSize + 1},
		"download interrupted after 20":   {body: archive[:20], length: len(archive)},
		"archive is damaged":              {body: archive[:len(archive)-4]},
		"HTTP status 404":                 {status: http.StatusNotFound},
		"not a .tar.gz or .zip":           {body: "PK\x03\x04"},
		`"../x" points outside`:           {body: zipFile(t, good, entry{name: `..\x`})},
		"unpacked content is larger than": {body: zipFile(t, good, entry{name: "big", size: math.MaxInt64})},
		"checksum error":                  {body: strings.Replace(zipFile(t, good), "# new", "# wen", 1)},
		"no plugin for this":              {body: zipFile(t, entry{name: fileName + ".exe", link: "target"})},
		"is a batch file":                 {body: zipFile(t, entry{name: fileName + ".bat"})},
	} {
		t.Run(want, func(t *testing.T) {
			wantError(t, r.install(t, s), want)
			if got := filetest.Text(t, s.path("file")); got != installed {
				t.Errorf("the installed plugin became %q", got)
			}
			if left, _ := os.ReadDir(s.dir); len(left) != 4 || len(s.versions().All()) != 1 {
				t.Errorf("got %v, want only the lock, the sources, the plugin and its stored version", left)
			}
		})
	}
}

func TestWindowsBuildInAnArchiveIsIgnored(t *testing.T) {
	s, plugin := open(t), wrapper(t, "unix")
	check(t, response{body: tarball(t, entry{name: fileName, content: plugin}, entry{name: fileName + ".exe", content: "MZ"})}.install(t, s))
	if filetest.Text(t, s.path("file")) != plugin {
		t.Error("the plugin is not installed")
	}
}
