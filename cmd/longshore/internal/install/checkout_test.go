// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package install

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// This test runs the real Makefile on empty programs. With a real plugin, -trimpath would recompile all of
// its dependencies.
func TestAnotherCheckoutReproducesTheLockedBuild(t *testing.T) {
	root, err := programtest.ModuleRoot()
	check(t, err)
	dir, _ := process.Bundled("file")
	program := &fstest.MapFile{Data: []byte("package main\n\nfunc main() {}\n")}
	home := t.TempDir()
	check(t, os.CopyFS(home+"/mine", fstest.MapFS{
		"go.mod":                {Data: []byte("module " + process.Module + "\n\ngo 1.26\n")},
		"Makefile":              {Data: []byte(filetest.Text(t, root+"/Makefile"))},
		".gitignore":            {Data: []byte("bin\n")},
		"cmd/longshore/main.go": program,
		dir + "/main.go":        program,
	}))
	t.Setenv("GOFLAGS", "-buildvcs=true")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	cmd := exec.Command("bash", "-ec", `cd mine
		git init -q; git add -A; git -c user.name=Test -c user.email=test@example.com commit -qm Start
		git clone -q . ../theirs
		make build PLUGINS="$0"
		GOBIN="$PWD/../installed" make -C ../theirs install PLUGINS="$0"`, "./"+dir)
	cmd.Dir, cmd.Env = home, append(os.Environ(), "MAKEFLAGS=")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	mine := filepath.Join(home, "mine/bin", fileName)
	sum, err := process.Checksum(mine)
	check(t, err)
	build := readGoBuild(mine)
	lock := lockfile.New()
	lock.Plugins["file"] = withBuild(lockfile.Plugin{Source: build.source}, lockfile.Platform, sum, build.origin)
	sync := func(s Sync) error {
		s.Lock, s.Progress = lock, io.Discard
		_, err := s.IntoDir(t.Context(), t.TempDir())
		return err
	}

	check(t, sync(Sync{Nearby: []string{filepath.Join(home, "installed", fileName)}}))
	check(t, sync(Sync{Checkout: home + "/theirs"}))
	wantError(t, sync(Sync{}), "install the same commit")
	check(t, os.WriteFile(home+"/theirs/notes", nil, 0o600))
	wantError(t, sync(Sync{Checkout: home + "/theirs"}), "untracked files")
}
