// SPDX-License-Identifier: Apache-2.0

package install

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

var fileName = handshake.FileName("file")

func filePlugin(t *testing.T) string {
	return programtest.Path(t, process.Module+"/plugins/file/longshore-transport-file")
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want %q", err, want)
	}
}

type entry struct {
	name, content, link string
	size                int64 // the size in the tar header, if larger than the content
}

func tarball(t *testing.T, entries ...entry) string {
	var b bytes.Buffer
	zipped, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	w := tar.NewWriter(zipped)
	for _, e := range entries {
		h := &tar.Header{Name: e.name, Mode: 0o755, Size: max(e.size, int64(len(e.content))), Linkname: e.link}
		if e.link != "" {
			h.Typeflag = tar.TypeSymlink
		}
		check(t, w.WriteHeader(h))
		io.WriteString(w, e.content)
	}
	w.Close()
	check(t, zipped.Close())
	return b.String()
}

// zipFile is like tarball. As on Windows, an .exe file has no executable bit.
func zipFile(t *testing.T, entries ...entry) string {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, e := range entries {
		size := uint64(len(e.content))
		h := &zip.FileHeader{Name: e.name, CRC32: crc32.ChecksumIEEE([]byte(e.content)), CompressedSize64: size, UncompressedSize64: max(uint64(e.size), size)}
		if e.link != "" {
			h.SetMode(os.ModeSymlink | 0o755)
		} else if !strings.HasSuffix(e.name, ".exe") {
			h.SetMode(0o755)
		}
		content, err := w.CreateRaw(h)
		check(t, err)
		io.WriteString(content, e.content)
	}
	check(t, w.Close())
	return b.String()
}

// response is what the test server returns for a download. Fields left zero get correct values.
type response struct {
	body, sum      string
	length, status int
}

func (r response) install(t *testing.T, s *Store) error {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", fmt.Sprint(max(r.length, len(r.body))))
		w.WriteHeader(max(r.status, http.StatusOK))
		io.WriteString(w, r.body)
	}))
	defer server.Close()
	if r.sum == "" {
		r.sum = fmt.Sprintf("%x", sha256.Sum256([]byte(r.body)))
	}
	from, err := Resolver{Client: server.Client()}.Resolve(server.URL+"/release?token=secret", r.sum)
	check(t, err)
	_, err = s.Install(t.Context(), from, "", io.Discard)
	return err
}

func open(t *testing.T) *Store {
	s, err := Open(t.Context(), t.TempDir(), io.Discard)
	check(t, err)
	t.Cleanup(s.Close)
	return s
}

func TestZipReplacesAPluginThatIsRunning(t *testing.T) {
	s, upgrade := open(t), wrapper(t, "new")
	check(t, response{body: wrapper(t, "old")}.install(t, s))
	running, err := process.Start(t.Context(), 1, process.Options{Name: "file", Path: s.path("file")})
	check(t, err)
	defer running.Kill()
	check(t, response{body: zipFile(t, entry{name: "release/README"}, entry{name: `release\` + fileName, content: upgrade})}.install(t, s))
	if filetest.Text(t, s.path("file")) != upgrade {
		t.Error("the old plugin is still installed")
	}
	check(t, s.Remove("file"))
}

func TestStreamOfUnknownLengthIsBounded(t *testing.T) {
	_, err := io.ReadAll(&boundedReader{ctx: t.Context(), r: strings.NewReader("ab"), read: maxSize - 1})
	wantError(t, err, errTooLarge.Error())
}

func TestCancelStopsAStalledDownload(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		cancel()
		<-t.Context().Done()
	}))
	t.Cleanup(server.Close)
	from, err := Resolver{Client: server.Client()}.Resolve(server.URL, strings.Repeat("ab", 32))
	check(t, err)
	if _, err := open(t).Install(ctx, from, "", io.Discard); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want cancellation", err)
	}
}

func TestInstallDiscardsTheFilesOfAKilledInstall(t *testing.T) {
	s := open(t)
	check(t, os.MkdirAll(filepath.Join(s.dir, stagingDir, "download"), 0o700))
	check(t, response{body: wrapper(t, "1")}.install(t, s))
}

func TestDownloadIsRememberedWithoutItsToken(t *testing.T) {
	s := open(t)
	check(t, response{body: wrapper(t, "1")}.install(t, s))
	_, err := s.UpgradeSource("file")
	wantError(t, err, "/release; run longshore plugin install with the new URL")
}

func TestResolveRefusesBadArguments(t *testing.T) {
	sum := strings.Repeat("ab", 32)
	notFound := syscall.ENOENT.Error()
	for _, tt := range []struct{ arg, sum, want string }{
		{"harbour", "", "use one of file, kafka"},
		{"./missing", "", notFound},
		{"missing.tar.gz", sum, notFound},
		{os.DevNull, "", "not a regular file"},
		{"mqtt@", "", "version after @"},
		{"mqtt", "", "cannot find its clone"},
		{"mqtt", sum, "only to files and URLs"},
		{"http://127.0.0.1/a", sum, "https://"},
		{"https://127.0.0.1/a", "", "needs --sha256"},
		{"https://127.0.0.1/a", "sha256:", "64 hexadecimal"},
	} {
		_, err := Resolver{}.Resolve(tt.arg, tt.sum)
		wantError(t, err, tt.want)
	}
}

func TestLockKeepsOtherPlatformsOfTheSameRelease(t *testing.T) {
	lock, plugins := lockfile.New(), []process.Options{{Name: "file", Path: filePlugin(t)}}
	check(t, Locker{Progress: io.Discard}.Lock(t.Context(), lock, plugins))
	// Fake another platform's binary by editing the build information, which is much faster than cross-compiling.
	foreign := filepath.Join(t.TempDir(), fileName)
	check(t, os.WriteFile(foreign, []byte(strings.ReplaceAll(filetest.Text(t, filePlugin(t)), "GOARCH=a", "GOARCH=x")), 0o600))
	platform := strings.Replace(lockfile.Platform, "/a", "/x", 1)
	want, err := process.Checksum(foreign)
	check(t, err)

	check(t, Resolver{}.AddPlatform(t.Context(), lock, foreign, io.Discard))
	check(t, Locker{Progress: io.Discard}.Lock(t.Context(), lock, plugins))
	locked := lock.Plugins["file"]
	if got := locked.Checksums; len(got) != 2 || got[platform] != want {
		t.Errorf("got %v, want this platform and %s: %s", got, platform, want)
	}

	locked.Source = "older@v0.0.1"
	lock.Plugins["file"] = locked
	wantError(t, Resolver{}.AddPlatform(t.Context(), lock, foreign, io.Discard), "use the same release")
	check(t, Locker{Progress: io.Discard}.Lock(t.Context(), lock, plugins))
	if got := lock.Plugins["file"].Checksums; len(got) != 1 {
		t.Errorf("got %v after an upgrade, want only this platform", got)
	}
}

func FuzzExtractWritesOnlyPlugins(f *testing.F) {
	var seed bytes.Buffer
	tar.NewWriter(&seed).WriteHeader(&tar.Header{Name: "a/../" + fileName, Mode: 0o755})
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, archive []byte) {
		var zipped bytes.Buffer
		w := gzip.NewWriter(&zipped)
		w.Write(archive)
		w.Close()
		dir := filepath.Join(t.TempDir(), "staging")
		check(t, os.Mkdir(dir, 0o700))
		_ = extractTar(t.Context(), &zipped, dir)
		if outside, _ := os.ReadDir(filepath.Dir(dir)); len(outside) != 1 {
			t.Errorf("wrote outside the directory: %v", outside)
		}
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			if !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), "longshore-transport-") {
				t.Errorf("wrote %v", e)
			}
		}
	})
}
