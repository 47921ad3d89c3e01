// SPDX-License-Identifier: Apache-2.0

package install

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestChecksumFileLocksEveryPlatformOfARelease(t *testing.T) {
	lock := lockfile.New()
	check(t, Locker{Progress: io.Discard}.Lock(t.Context(), lock, []process.Options{{Name: "file", Path: filePlugin(t)}}))
	native := filetest.Text(t, filePlugin(t))
	foreign := strings.ReplaceAll(native, "GOARCH=a", "GOARCH=x")
	foreignPlatform := strings.Replace(lockfile.Platform, "/a", "/x", 1)
	windows := strings.ReplaceAll(native, "GOARCH=a", "GOARCH=w")
	windowsPlatform := strings.Replace(lockfile.Platform, "/a", "/w", 1)
	files := map[string]string{}
	for _, f := range [][2]string{
		{"source.tar.gz", tarball(t, entry{name: "README"})},
		{"package.deb", "!<arch>"},
		{"windows.zip", zipFile(t, entry{name: "release/longshore-transport-file.exe", content: windows})},
		{"rebuilt.tar.gz", tarball(t, entry{name: fileName, content: native + "other"})},
		{"native.tar.gz", tarball(t, entry{name: fileName, content: native})},
		{"foreign #1.tar.gz", tarball(t, entry{name: fileName, content: foreign})},
		{"foreign-v2.tar.gz", tarball(t, entry{name: fileName, content: foreign + "other"})},
	} {
		files[f[0]] = f[1]
		files["SHA256SUMS"] += fmt.Sprintf("%s  %s\n", digest(f[1]), f[0])
	}
	files["changed"] = digest("changed") + "  source.tar.gz"
	files["unrelated"] = digest(files["source.tar.gz"]) + "  source.tar.gz"
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, _, _ := r.BasicAuth(); user != "me" || r.FormValue("token") != "secret" {
			w.WriteHeader(http.StatusForbidden)
		}
		io.WriteString(w, files[strings.TrimPrefix(r.URL.Path, "/v1/")])
	}))
	defer server.Close()
	var progress strings.Builder
	add := func(name string) error {
		private := strings.Replace(server.URL, "//", "//me:secret@", 1) + "/v1/" + name + "?token=secret"
		return Resolver{Client: server.Client()}.AddRelease(t.Context(), lock, private, &progress)
	}

	check(t, add("SHA256SUMS"))
	want := lock.Plugins["file"]
	want.Checksums = map[string]string{lockfile.Platform: "sha256:" + digest(native), foreignPlatform: "sha256:" + digest(foreign)}
	want.Origins = map[string]lockfile.Origin{
		lockfile.Platform: {URL: server.URL + "/v1/native.tar.gz", SHA256: digest(files["native.tar.gz"])},
		foreignPlatform:   {URL: server.URL + "/v1/foreign%20%231.tar.gz", SHA256: digest(files["foreign #1.tar.gz"])},
	}
	want.Checksums[windowsPlatform] = "sha256:" + digest(windows)
	want.Origins[windowsPlatform] = lockfile.Origin{URL: server.URL + "/v1/windows.zip", SHA256: digest(files["windows.zip"])}
	if diff := cmp.Diff(want, lock.Plugins["file"]); diff != "" {
		t.Errorf("entry (-want +got):\n%s", diff)
	}
	for _, skipped := range []string{"source.tar.gz", "package.deb", "rebuilt.tar.gz", "foreign-v2.tar.gz"} {
		if !strings.Contains(progress.String(), skipped) {
			t.Errorf("%s was skipped silently:\n%s", skipped, &progress)
		}
	}

	wantError(t, add("changed"), "/v1/source.tar.gz: the SHA-256 is")
	wantError(t, add("unrelated"), "lists no archive with a locked plugin")
	wantError(t, add("source.tar.gz"), "it is an archive")
}
