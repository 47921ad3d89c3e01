// SPDX-License-Identifier: Apache-2.0

//go:build unix

package programtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// small is the import path of a program that builds quickly.
const small = "github.com/longshore-go/longshore/internal/testkit/mosquitto/longshore-mqtt-outside"

func TestProgramIsRelinkedOnlyWhenStaleAndOncePerRun(t *testing.T) {
	out, err := exec.Command("go", "env", "GOCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOCACHE", strings.TrimSpace(string(out))) // otherwise XDG_CACHE_HOME would move Go's build cache too
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv(runEnv, "first")
	path := Path(t, small)
	first := stat(t, path)
	if filepath.Base(path) != "longshore-mqtt-outside" || first.Mode()&0o100 == 0 {
		t.Fatalf("got %s %v, want a program", path, first.Mode())
	}
	again := func() os.FileInfo {
		t.Helper()
		if _, err := build(small); err != nil {
			t.Fatal(err)
		}
		return stat(t, path)
	}
	t.Setenv(runEnv, "second")
	if !os.SameFile(first, again()) {
		t.Error("an up-to-date program was linked again")
	}
	linked := filepath.Join(filepath.Dir(path), "linked", filepath.Base(path))
	old, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(linked); err != nil {
		t.Fatal(err)
	}
	if err := linkOrCopy(old, linked); err != nil {
		t.Fatal(err)
	}
	stale := stat(t, linked)
	if !os.SameFile(first, again()) {
		t.Error("the program was built twice in one run")
	}
	t.Setenv(runEnv, "third")
	if now := again(); os.SameFile(first, now) || os.SameFile(stale, now) || now.Size() != first.Size() {
		t.Errorf("got %d bytes, want %d from a newly linked program", now.Size(), first.Size())
	}
	folder := t.TempDir()
	if err := BuildInto(folder, "./internal/testkit/mosquitto/longshore-mqtt-outside"); err != nil {
		t.Fatal(err)
	}
	if got := stat(t, filepath.Join(folder, "longshore-mqtt-outside")); got.Size() != first.Size() {
		t.Errorf("got %d bytes in the folder, want %d", got.Size(), first.Size())
	}
}

func stat(t *testing.T, path string) os.FileInfo {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info
}
