// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// release is a test server for one archive with the plugins a and b. The embedded Sync's lock file pins both.
type release struct {
	Sync
	url, archive string
	requests     atomic.Int32
	onRequest    func()
}

func digest(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

func newRelease(t *testing.T) *release {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	r := &release{onRequest: func() {}}
	// The plugins are dummy files that cannot be executed.
	r.archive = tarball(t, entry{name: "longshore-transport-a", content: "a"}, entry{name: "longshore-transport-b", content: "b"},
		entry{name: "longshore-transport-unlocked", content: "c"})
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		r.requests.Add(1)
		r.onRequest()
		io.WriteString(w, r.archive)
	}))
	t.Cleanup(server.Close)
	r.url, r.Sync = server.URL, Sync{Lock: lockfile.New(), Client: server.Client(), Progress: io.Discard}
	for _, name := range []string{"a", "b"} {
		r.pin(name, "sha256:"+digest(name), lockfile.Origin{URL: r.url, SHA256: digest(r.archive)})
	}
	return r
}

func (r *release) pin(name, sum string, origin lockfile.Origin) {
	r.Lock.Plugins[name] = withBuild(lockfile.Plugin{Version: "1.0"}, lockfile.Platform, sum, origin)
}

// wantFiles compares the contents of all files in dir, in name order.
func wantFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	check(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, filetest.Text(t, filepath.Join(dir, e.Name())))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got files with %q, want %q", got, want)
	}
}

func TestSyncDownloadsOnceAndRepairsOnlyDamagedBuilds(t *testing.T) {
	r, store := newRelease(t), open(t)
	sync := func(wantA, wantB bool, wantRequests int32) []Synced {
		t.Helper()
		got, err := r.IntoStore(t.Context(), store)
		check(t, err)
		if got[0].Fetched != wantA || got[1].Fetched != wantB || r.requests.Load() != wantRequests || len(store.versions().All()) != 2 {
			t.Fatalf("got %+v after %d requests, want %t and %t after %d", got, r.requests.Load(), wantA, wantB, wantRequests)
		}
		return got
	}
	r.pin("a", "sha256:"+digest("a"), lockfile.Origin{URL: r.url + "?token=secret", SHA256: digest(r.archive)})
	sync(true, true, 1)
	builds := sync(false, false, 1)
	if got := store.versions().read("a", builds[0].Checksum).Origin.URL; got != r.url {
		t.Errorf("stored the origin %q, want it without the token", got)
	}
	check(t, os.WriteFile(builds[1].Path, []byte("damaged"), 0o600))
	sync(false, true, 2)
}

func TestFailedSyncNamesTheCauseAndChangesNothing(t *testing.T) {
	r, dir, sum := newRelease(t), t.TempDir(), "sha256:"+digest("z")
	check(t, os.WriteFile(filepath.Join(dir, "longshore-transport-a"), []byte("old"), 0o700))
	for _, tt := range []struct {
		name, sum string
		origin    lockfile.Origin
		want      string
	}{
		{"z", "", lockfile.Origin{}, "no checksum for " + lockfile.Platform},
		{"../z", sum, lockfile.Origin{}, "name or checksum"},
		{"z", "sha256:../z", lockfile.Origin{}, "name or checksum"},
		{"z", sum, lockfile.Origin{}, "has no origin"},
		{"z", sum, lockfile.Origin{File: "z.tar.gz"}, `local file "z.tar.gz"`},
		{"z", sum, lockfile.Origin{URL: strings.Replace(r.url, "https", "http", 1), SHA256: digest(r.archive)}, "https://"},
		{"z", sum, lockfile.Origin{URL: r.url}, "64 hexadecimal"},
		{"z", sum, lockfile.Origin{URL: r.url, SHA256: digest("changed")}, "the SHA-256 is"},
		{"z", sum, lockfile.Origin{URL: r.url, SHA256: digest(r.archive)}, "does not contain the locked build"},
		{"z", sum, lockfile.Origin{Package: "./z@v1.0.0", Go: "go1.26.0"}, "origin is invalid"},
		{"z", sum, lockfile.Origin{Package: "z@latest", Go: "go1.26.0"}, "origin is invalid"},
		{"z", sum, lockfile.Origin{Package: "z@v1.0.0", Go: "path"}, "origin is invalid"},
	} {
		r.pin(tt.name, tt.sum, tt.origin)
		_, err := r.IntoDir(t.Context(), dir)
		wantError(t, err, tt.want)
		wantFiles(t, dir, "old")
		delete(r.Lock.Plugins, tt.name)
	}
}

func TestInterruptedSyncInstallsNothing(t *testing.T) {
	r, dir := newRelease(t), t.TempDir()
	r.Nearby = []string{filepath.Join(t.TempDir(), "a")} // plugin "a" is found locally, and staged before the download is cancelled
	check(t, os.WriteFile(r.Nearby[0], []byte("a"), 0o700))
	ctx, cancel := context.WithCancel(t.Context())
	r.onRequest = cancel
	if _, err := r.IntoDir(ctx, dir); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want cancellation", err)
	}
	wantFiles(t, dir)
}

func TestMirrorReplacesTheNetwork(t *testing.T) {
	r, dir := newRelease(t), t.TempDir()
	r.Mirror = t.TempDir()
	check(t, os.WriteFile(r.Mirror+"/damaged.tar.gz", []byte(r.archive[:20]), 0o600))
	check(t, os.WriteFile(r.Mirror+"/longshore-transport-a", []byte("a"), 0o600))
	check(t, os.WriteFile(r.Mirror+"/longshore-transport-b", []byte("changed"), 0o600))
	_, err := r.IntoDir(t.Context(), dir)
	wantError(t, err, `plugin b "1.0": the mirror has no build`)

	check(t, os.Mkdir(r.Mirror+"/v1", 0o700))
	check(t, os.WriteFile(r.Mirror+"/v1/release.tar.gz", []byte(r.archive), 0o600))
	_, err = r.IntoDir(t.Context(), dir)
	check(t, err)
	wantFiles(t, dir, "a", "b")
	if n := r.requests.Load(); n > 0 {
		t.Errorf("got %d requests, want none", n)
	}
}

func TestMismatchNamesItsLikelyCause(t *testing.T) {
	for want, built := range map[string]lockfile.Origin{
		"tag was moved": {ModuleSum: "h1:other"}, "that toolchain": {Go: "go1.26.1"}, "GOAMD64=v3": {Settings: "GOAMD64=v3"}, "-ldflags": {},
	} {
		wantError(t, errors.New(explainMismatch(lockfile.Origin{}, built)), want)
	}
}

func TestAddedURLIsRecordedWithoutCredentialsAndSurvivesLockingAgain(t *testing.T) {
	r, plugins := newRelease(t), []process.Options{{Name: "file", Path: filePlugin(t)}}
	r.archive = filetest.Text(t, filePlugin(t))
	check(t, Locker{Progress: io.Discard}.Lock(t.Context(), r.Lock, plugins))
	private := strings.Replace(r.url, "//", "//user:secret@", 1) + "/a%2Fb?token=secret"
	check(t, Resolver{Client: r.Client}.AddPlatform(t.Context(), r.Lock, private, io.Discard))
	check(t, Locker{Progress: io.Discard}.Lock(t.Context(), r.Lock, plugins))
	if got, want := r.origin("file"), (lockfile.Origin{URL: r.url + "/a%2Fb", SHA256: digest(r.archive)}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAddedURLMustStayOnHTTPS(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer plain.Close()
	server := httptest.NewTLSServer(http.RedirectHandler(plain.URL, http.StatusFound))
	defer server.Close()
	wantError(t, Resolver{Client: server.Client()}.AddPlatform(t.Context(), lockfile.New(), server.URL, io.Discard), "plain HTTP")
}

func TestLockedPluginStartsAgainAfterAnUpgrade(t *testing.T) {
	old, upgrade := wrapper(t, "old"), wrapper(t, "new")
	for _, overwritten := range []bool{false, true} {
		t.Setenv("XDG_DATA_HOME", t.TempDir())
		t.Setenv("LONGSHORE_PLUGIN_DIR", "")
		store, err := Open(t.Context(), process.DataDir(), io.Discard)
		check(t, err)
		t.Cleanup(store.Close)
		check(t, os.WriteFile(store.path("file"), []byte(old), 0o700))
		lock, plugins := lockfile.New(), []process.Options{{Name: "file"}}
		if overwritten {
			check(t, Locker{Versions: store.versions(), Progress: io.Discard}.Lock(t.Context(), lock, plugins))
			check(t, os.WriteFile(store.path("file"), []byte(upgrade), 0o700))
		} else { // the store has no copy of the locked plugin
			check(t, Locker{Progress: io.Discard}.Lock(t.Context(), lock, plugins))
			check(t, response{body: upgrade}.install(t, store))
		}
		if _, err := process.Describe(t.Context(), process.Options{Name: "file", Lock: lock}); err != nil {
			t.Errorf("overwritten %t: %v", overwritten, err)
		}
	}
}

func TestSyncSkipsOptionalPluginsThatItCannotFetch(t *testing.T) {
	r, dir := newRelease(t), t.TempDir()
	var warnings strings.Builder
	r.Progress, r.Optional = &warnings, []string{"b", "foreign", "local"}
	r.pin("foreign", "", lockfile.Origin{})
	r.pin("local", "sha256:"+digest("local"), lockfile.Origin{})
	synced, err := r.IntoDir(t.Context(), dir)
	check(t, err)
	wantFiles(t, dir, "a", "b")
	if len(synced) != 2 || strings.Count(warnings.String(), "Warning: skipped") != 2 {
		t.Errorf("got %+v and %q, want two builds and two warnings", synced, &warnings)
	}
}

func TestDownloadAsksForTheFileAndHidesItsURLFromTheNextServer(t *testing.T) {
	plugin := wrapper(t, "1")
	storage := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if referer := r.Referer(); referer != "" {
			t.Errorf("the next server got the Referer %q", referer)
		}
		io.WriteString(w, plugin)
	}))
	defer storage.Close()
	// Like GitHub's asset API, this server redirects only if the Accept header asks for the file.
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Accept") != "application/octet-stream" {
			io.WriteString(w, `{"id": 1}`)
			return
		}
		http.Redirect(w, r, storage.URL, http.StatusFound)
	}))
	defer api.Close()
	from, err := Resolver{Client: api.Client()}.Resolve(api.URL+"/repos/a/b/releases/assets/1?token=secret", digest(plugin))
	check(t, err)
	_, err = open(t).Install(t.Context(), from, "", io.Discard)
	check(t, err)
}

func TestRedirectLoopEnds(t *testing.T) {
	server := httptest.NewTLSServer(http.RedirectHandler("/", http.StatusFound))
	defer server.Close()
	wantError(t, Resolver{Client: server.Client()}.AddPlatform(t.Context(), lockfile.New(), server.URL, io.Discard), "10 redirects")
}
