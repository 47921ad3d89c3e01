// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// newRunDir skips a temporary directory that cannot hold a socket, and makeRunDir reports the reason.
func TestUnusableTempDirectoriesAreSkipped(t *testing.T) {
	long := func(n int) string {
		dir := filepath.Join(tempdir.Short(t), strings.Repeat("d", n))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		return dir[:n]
	}
	file := write(t, "file", 0o600, nil)
	tests := []struct{ name, dir, reason string }{
		{"as long as on macOS", long(49), "too long"},
		{"60 characters", long(60), "too long"},
		{"95 characters", long(95), "too long"},
		{"200 characters", long(200), "too long"},
		{"not there", "/nowhere/tmp", "no such file"},
		{"read-only", "/sys", ""},
		{"a file", file, ""},
		{"relative", "tmp", "not an absolute path"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("XDG_RUNTIME_DIR", tt.dir)
			t.Setenv("TMPDIR", tt.dir)
			t.Setenv("HOME", "")
			d, err := newRunDir()
			if err != nil {
				t.Fatal(err)
			}
			defer d.remove()
			if !strings.HasPrefix(d.path, "/tmp/") {
				t.Errorf("made %s", d.path)
			}
			_, err = makeRunDir(tt.dir)
			if err == nil || !strings.Contains(err.Error(), tt.reason) {
				t.Errorf("got %v, want %q", err, tt.reason)
			}
			if err != nil && len(runDirsIn(t, tt.dir)) > 0 {
				t.Error("left behind")
			}
			start(t, optionsForMode(t, ""))
		})
	}

	t.Run("order", func(t *testing.T) {
		runtime, temp := tempdir.Short(t), tempdir.Short(t)
		t.Setenv("XDG_RUNTIME_DIR", runtime)
		t.Setenv("TMPDIR", temp)
		for _, want := range []string{runtime, temp, "/tmp"} {
			d, err := newRunDir()
			if err != nil {
				t.Fatal(err)
			}
			if got := filepath.Dir(d.path); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			if info, err := os.Stat(d.path); err != nil || info.Mode().Perm() != 0o700 || len(d.path) > maxRunDirLength {
				t.Errorf("got %v, %v", info, err)
			}
			d.remove()
			if _, err := os.Stat(d.path); !errors.Is(err, os.ErrNotExist) {
				t.Error("the run directory still exists")
			}
			_ = os.RemoveAll(want + "/nothing")
			if want != "/tmp" {
				if err := os.Remove(want); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// A run directory is removed only if it is private, owned by the user, unlocked and old. Its contents,
// such as a PID file, are ignored.
func TestOnlyStaleRunDirsAreRemoved(t *testing.T) {
	root := tempdir.ForPlugins(t)
	t.Setenv("TMPDIR", root)
	old := time.Now().Add(-2 * staleAfter)
	dir := func(name string, mode os.FileMode, when time.Time) string {
		path := filepath.Join(root, name)
		if err := os.Mkdir(path, mode); err != nil {
			t.Fatal(err)
		}
		// This PID file names a running process, which must not matter.
		filetest.Write(t, filepath.Join(path, "pid"), "1")
		if err := os.Chtimes(path, when, when); err != nil {
			t.Fatal(err)
		}
		return path
	}
	live, err := makeRunDir(root)
	if err != nil {
		t.Fatal(err)
	}
	defer live.remove()
	if err := os.Chtimes(live.path, old, old); err != nil {
		t.Fatal(err)
	}
	stale := dir(handshake.RunDirPrefix+"0123456789", 0o700, old)
	kept := []string{
		live.path,
		dir(handshake.RunDirPrefix+"1", 0o700, time.Now()),
		dir(handshake.RunDirPrefix+"2", 0o755, old),
		dir(handshake.RunDirPrefix+"notes", 0o700, old),
		dir(handshake.RunDirPrefix, 0o700, old),
		dir("longshore", 0o700, old),
	}
	elsewhere := t.TempDir()
	link := filepath.Join(root, handshake.RunDirPrefix+"3")
	if err := os.Symlink(elsewhere, link); err != nil {
		t.Fatal(err)
	}
	kept = append(kept, elsewhere, link)

	removeStaleRunDirs(time.Now())
	if _, err := os.Lstat(stale); !errors.Is(err, os.ErrNotExist) {
		t.Error("the stale directory still exists")
	}
	for _, path := range kept {
		if _, err := os.Lstat(path); err != nil {
			t.Errorf("%s is gone", path)
		}
	}
}

// checkSocket accepts only sockets inside the run directory, after it resolves symlinks.
func TestSocketsOutsideTheRunDirAreRefused(t *testing.T) {
	root := tempdir.ForPlugins(t)
	d, err := makeRunDir(root)
	if err != nil {
		t.Fatal(err)
	}
	defer d.remove()
	listen := func(path string) string {
		listenUntilEnd(t, path)
		return path
	}
	outside := listen(filepath.Join(root, "outside"))
	inside := listen(filepath.Join(d.path, "inside"))
	linked := filepath.Join(d.path, "linked")
	if err := os.Symlink(outside, linked); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(d.path, "folder")
	if err := os.Symlink(root, folder); err != nil {
		t.Fatal(err)
	}
	if err := d.checkSocket(inside); err != nil {
		t.Error(err)
	}
	for _, path := range []string{
		outside, linked, folder + "/outside", d.path + "/../outside", "relative", "@abstract", "", d.path, d.path + "/nothing",
	} {
		if d.checkSocket(path) == nil {
			t.Errorf("%q was accepted", path)
		}
	}
}

// listenUntilEnd listens on a Unix socket until the test ends.
func listenUntilEnd(t *testing.T, path string) {
	t.Helper()
	lis, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lis.Close() })
}

// A stale run directory is removed without killing the process that a PID file in it names.
func TestPIDFileInAStaleRunDirIsIgnored(t *testing.T) {
	root := tempdir.ForPlugins(t)
	sleep := exec.Command("sleep", "600")
	if err := sleep.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = sleep.Process.Kill()
		_ = sleep.Wait()
	}()
	stale := filepath.Join(root, handshake.RunDirPrefix+"42")
	if err := os.Mkdir(stale, 0o700); err != nil {
		t.Fatal(err)
	}
	filetest.Write(t, filepath.Join(stale, "pid"), fmt.Appendf(nil, "%d\n", sleep.Process.Pid))
	old := time.Now().Add(-time.Hour)
	if err := os.Chtimes(stale, old, old); err != nil {
		t.Fatal(err)
	}
	start(t, optionsForMode(t, ""))
	if !alive(sleep.Process.Pid) {
		t.Error("the sleep was killed")
	}
	if left := runDirsIn(t, root); len(left) > 0 {
		t.Errorf("stale directories remain: %v", left)
	}
}
