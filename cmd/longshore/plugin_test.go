// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// pluginUser runs commands that share one XDG data directory.
type pluginUser struct {
	t    *testing.T
	data string
}

func (u pluginUser) expect(status int, want string, args ...string) result {
	u.t.Helper()
	cmd := command(u.t, args...)
	cmd.Env = append(cmd.Env, "XDG_DATA_HOME="+u.data)
	r := finish(u.t, cmd)
	if r.status != status || !strings.Contains(r.out+r.err, want) {
		u.t.Fatalf("%v: got status %d, want %d and %q:\n%s%s", args, r.status, status, want, r.out, r.err)
	}
	return r
}

// wrapPipe writes a plugin that runs a shell command and then the pipe transport.
func (u pluginUser) wrapPipe(first string) string {
	u.t.Helper()
	path := filepath.Join(u.data, "longshore-transport-pipe")
	if err := os.WriteFile(path, fmt.Appendf(nil, "#!/bin/sh\n%s\nexec '%s/longshore-transport-pipe'\n", first, bin), 0o700); err != nil {
		u.t.Fatal(err)
	}
	return path
}

func TestPluginInstallUpgradeRemove(t *testing.T) {
	u := pluginUser{t, t.TempDir()}
	installed := filepath.Join(u.data, "longshore/plugins/longshore-transport-pipe")
	u.expect(0, "Installed pipe 0.1.0 as "+installed+"\n  Capabilities: ", "plugin", "install", u.wrapPipe(": one"))
	u.wrapPipe(": two")
	u.expect(0, "/longshore-transport-pipe is found first", "plugin", "upgrade", "pipe")
	u.wrapPipe("exit 1")
	u.expect(3, "exited with status 1", "plugin", "upgrade", "pipe")
	if got, err := os.ReadFile(installed); !strings.Contains(string(got), ": two") {
		t.Errorf("got %q, %v, want the second version", got, err)
	}
	u.expect(3, "not installed", "plugin", "remove", "x/../longshore-transport-pipe")
	u.expect(0, "Removed pipe", "plugin", "remove", "pipe")
	u.expect(3, "delete that file yourself", "plugin", "remove", "pipe")
}

func TestLockRefusesChangedPlugins(t *testing.T) {
	u := pluginUser{t, t.TempDir()}
	file := service(t, fmt.Sprintf(`endpoints: {io: {transport: pipe, stdio: true, path: %q, settings: {loopback: true}}}
subscriptions: [{from: io, name: a, max_attempts: 1, forward: {to: io, name: b}}]
`, u.wrapPipe(":")))
	refused := func(reason string) {
		t.Helper()
		for _, args := range [][]string{{"run", file}, {"plugin", "verify", file}} {
			if r := u.expect(3, reason, args...); !strings.Contains(r.err, "longshore plugin lock "+file) {
				t.Errorf("%v does not name the fix: %s", args, r.err)
			}
		}
	}
	u.expect(3, "there is no longshore.lock", "plugin", "verify", file)
	u.expect(0, "pipe 0.1.0 for "+lockfile.Platform, "plugin", "lock", file)
	u.expect(0, "All plugins match", "plugin", "verify", file)

	marker := filepath.Join(u.data, "ran")
	u.wrapPipe("touch '" + marker + "'")
	refused("not the locked build")
	if _, err := os.Stat(marker); err == nil {
		t.Error("the changed plugin was executed")
	}
	u.expect(0, "Wrote", "plugin", "lock", file)
	u.expect(0, "plugin process started", "run", file)

	text := filetest.Text(t, lockfile.Beside(file))
	for _, edit := range []struct{ old, new, reason string }{
		{`{`, `<`, "is invalid"},
		{`"pipe"`, `"other"`, "not in the lock file"},
		{lockfile.Platform, "plan9/386", "no checksum for " + lockfile.Platform},
		{`"protocol": 1`, `"protocol": 2`, "requires plugin protocol 2"},
		{`"subscribe"`, `"ack"`, `lost the locked capabilities ["ack"]`},
	} {
		filetest.Write(t, lockfile.Beside(file), strings.Replace(text, edit.old, edit.new, 1))
		refused(edit.reason)
	}
	u.expect(0, "Warning: lost capabilities: ack.", "plugin", "lock", file)
}

func TestLockNeedsNoSecrets(t *testing.T) {
	t.Parallel()
	file := service(t, `secrets: {password: missing.txt}
endpoints:
  b:
    transport: mqtt
    path: '${env:UNSET_DIR:-`+bin+`}/longshore-transport-mqtt'
    settings: {url: '${env:UNSET_URL}', password: '${secret:password}'}
subscriptions: [{from: b, name: a, forward: {to: b, name: b}}]
`)
	pluginUser{t, t.TempDir()}.expect(0, "mqtt 0.1.0 for", "plugin", "lock", file)
}

func TestLockADirectoryOfPlugins(t *testing.T) {
	u := pluginUser{t, t.TempDir()}
	u.expect(2, "has no plugins", "plugin", "lock", u.data)
	u.wrapPipe(": one")
	u.expect(0, "pipe 0.1.0 for", "plugin", "lock", u.data)
	u.wrapPipe(": two")
	u.expect(0, "Wrote", "plugin", "lock", u.data, "--keep")
	u.expect(3, "longshore plugin lock "+u.data, "plugin", "verify", u.data)
}

func TestStoredVersionsAreListedAndRemoved(t *testing.T) {
	u := pluginUser{t, t.TempDir()}
	u.expect(0, "Installed", "plugin", "install", "pipe")
	u.expect(0, "Installed", "plugin", "install", u.wrapPipe(": one"))
	u.expect(0, "Installed", "plugin", "install", u.wrapPipe(": two"))
	list := u.expect(0, "locked and unlocked services", "plugin", "list").out
	old := regexp.MustCompile(`pipe +0\.1\.0 +(\w+) +locked services`).FindAllStringSubmatch(list, -1)
	if len(old) != 2 {
		t.Fatalf("got %s, want two versions that only locked services use", list)
	}
	u.expect(0, `"sha256:`+old[0][1], "plugin", "list", "--output", "json")
	u.expect(3, "3 builds have that version", "plugin", "remove", "pipe@0.1.0")
	u.expect(3, "not stored", "plugin", "remove", "pipe@")
	u.expect(0, old[0][1], "plugin", "remove", "pipe@"+old[0][1])
	u.expect(0, old[1][1], "plugin", "remove", "pipe", "--old")
	u.expect(0, "Removed the stored copy of pipe 0.1.0", "plugin", "remove", "pipe@v0.1.0")
	u.expect(0, "is found first", "plugin", "install", u.wrapPipe(": two"))
	u.expect(3, "would leave no stored version", "plugin", "remove", "pipe", "--old")
	u.expect(0, "Removed the stored copy", "plugin", "remove", "pipe", "--all-stored")
}

func TestSyncFillsADirectoryForAnImage(t *testing.T) {
	u, image := pluginUser{t, t.TempDir()}, t.TempDir()
	u.wrapPipe(":")
	u.expect(0, "plugin sync needs --mirror", "plugin", "lock", u.data)
	if err := os.Rename(filepath.Join(u.data, lockfile.Name), filepath.Join(image, lockfile.Name)); err != nil {
		t.Fatal(err)
	}
	u.expect(3, "has no origin", "plugin", "sync", image, "--dir", image)
	u.expect(2, "--mirror is empty", "plugin", "sync", image, "--mirror", "")
	u.expect(0, "Installed pipe 0.1.0", "plugin", "sync", image, "--dir", image, "--mirror", u.data)
	u.expect(0, "Up to date: pipe 0.1.0", "plugin", "sync", image, "--dir", image)
	u.expect(0, "All plugins match", "plugin", "verify", image)
}

const pipeService = `endpoints: {io: {transport: pipe, stdio: true, settings: {loopback: true}}}
subscriptions: [{from: io, name: a, forward: {to: io, name: b}}]
`

// editLock changes the lock file of a service.
func (u pluginUser) editLock(serviceFile string, edit func(plugins map[string]lockfile.Plugin)) {
	u.t.Helper()
	lock, err := lockfile.Read(lockfile.Beside(serviceFile))
	if err != nil {
		u.t.Fatal(err)
	}
	edit(lock.Plugins)
	if err := lock.Write(lockfile.Beside(serviceFile)); err != nil {
		u.t.Fatal(err)
	}
}

func TestLockDowngradesOnlyIfAsked(t *testing.T) {
	t.Parallel()
	u, file := pluginUser{t, t.TempDir()}, service(t, pipeService)
	u.expect(0, "pipe 0.1.0", "plugin", "lock", file)
	sum := "sha256:" + strings.Repeat("ab", 32)
	u.editLock(file, func(plugins map[string]lockfile.Plugin) {
		plugins["pipe"] = lockfile.Plugin{Version: "0.2.0", Checksums: map[string]string{lockfile.Platform: sum, "plan9/386": sum}}
	})
	if r := u.expect(0, "pipe 0.2.0 for "+lockfile.Platform+", plan9/386", "plugin", "lock", file); !strings.Contains(r.err, "add --downgrade") {
		t.Errorf("got %q, want a warning about the older plugin", r.err)
	}
	u.editLock(file, func(plugins map[string]lockfile.Plugin) { delete(plugins["pipe"].Checksums, lockfile.Platform) })
	u.expect(3, "has no build for "+lockfile.Platform, "plugin", "lock", file)
	u.expect(2, "downgrade", "plugin", "lock", file, "--downgrade", "--keep")
	u.expect(0, "Replaces version 0.2.0", "plugin", "lock", file, "--downgrade")
}

func TestSyncOfAServiceFileNeedsOnlyItsOwnPlugins(t *testing.T) {
	t.Parallel()
	u, file := pluginUser{t, t.TempDir()}, service(t, pipeService)
	pluginUser{t, t.TempDir()}.expect(0, "Wrote", "plugin", "lock", file)
	u.editLock(file, func(plugins map[string]lockfile.Plugin) { plugins["unused"] = lockfile.Plugin{} })
	u.expect(3, `plugin "unused"`, "plugin", "sync", lockfile.Beside(file))
	u.expect(0, "Installed pipe 0.1.0", "plugin", "sync", file)
}
