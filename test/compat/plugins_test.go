// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const pipeService = `
endpoints:
  bus: {transport: pipe, stdio: true}
subscriptions:
  - {from: bus, name: input, forward: {to: bus, name: output}, retry: local, max_attempts: 1}
`

func TestPluginStoresAndLockFilesKeepTheirBuilds(t *testing.T) {
	each(t, "releases/*/plugins", checkPlugins)
}

func checkPlugins(t *testing.T, recorded string) {
	u := newUser(t)
	check(t, os.CopyFS(u.store, os.DirFS(filepath.Join(recorded, "store"))))
	wantFields(t, u.listPlugins(), filepath.Join(recorded, "list.json"))
	u.wantBuild("current")

	// The recorded plugins are scripts, so their checksums are the same on every platform.
	platform := string(read(t, filepath.Join(recorded, "platform")))
	lock := strings.ReplaceAll(string(read(t, filepath.Join(recorded, lockfile.Name))), platform, lockfile.Platform)
	check(t, os.WriteFile(u.lock, []byte(lock), 0o600))
	wantFields(t, u.readLock(), u.lock)
	u.run("plugin", "sync", "service.yaml")
	u.wantBuild("locked")

	// The lock file does not have the current build, so its download URL must come from the plugin store.
	u.run("plugin", "lock", "service.yaml")
	u.wantBuild("current")
	origin := u.readLock().Plugins["pipe"].Origins[lockfile.Platform]
	if !strings.Contains(origin.URL, "/current/") || origin.SHA256 == "" {
		t.Errorf("got the origin %+v, want the download of the current build", origin)
	}
	if out, err := u.try("plugin", "upgrade", "pipe"); err == nil || !strings.Contains(out, origin.URL) {
		t.Errorf("upgrade: got %v and %q, want a refusal that names %s", err, out, origin.URL)
	}
}

// user is a home directory with the CLI and a service file. The only plugins are those in its store.
type user struct {
	t                 *testing.T
	home, store, lock string
}

func newUser(t *testing.T) user {
	home := tempdir.Real(t)
	check(t, os.Link(filepath.Join(bin, "longshore"), filepath.Join(home, "longshore")))
	check(t, os.Link(filepath.Join(bin, "longshore-transport-pipe"), filepath.Join(home, "pipe")))
	check(t, os.WriteFile(filepath.Join(home, "service.yaml"), []byte(pipeService), 0o600))
	return user{t, home, filepath.Join(home, ".local/share/longshore/plugins"), filepath.Join(home, lockfile.Name)}
}

func (u user) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(u.t.Context(), waittest.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(u.home, "longshore"), args...)
	cmd.Dir = u.home
	cmd.Env = []string{"HOME=" + u.home, "SSL_CERT_FILE=" + filepath.Join(u.home, "ca.pem")}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (u user) run(args ...string) string {
	u.t.Helper()
	out, err := u.try(args...)
	if err != nil {
		u.t.Fatalf("longshore %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// listPlugins returns the output of plugin list, with "~" for the home directory.
func (u user) listPlugins() json.RawMessage {
	u.t.Helper()
	return json.RawMessage(strings.ReplaceAll(u.run("plugin", "list", "-o", "json"), u.home, "~"))
}

func (u user) readLock() *lockfile.File {
	u.t.Helper()
	lock, err := lockfile.Read(u.lock)
	check(u.t, err)
	return lock
}

// wantBuild runs the service, and checks which build of its plugin has started.
func (u user) wantBuild(want string) {
	u.t.Helper()
	started := filepath.Join(u.home, "started")
	check(u.t, os.RemoveAll(started))
	u.run("run", "service.yaml")
	if got := strings.TrimSpace(string(read(u.t, started))); got != want {
		u.t.Errorf("the service started the build %q, want %q", got, want)
	}
}
