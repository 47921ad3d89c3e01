// SPDX-License-Identifier: Apache-2.0

package programtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

func TestInstalledPluginsAreHiddenAndTheirNeighboursAreNot(t *testing.T) {
	home := t.TempDir()
	for _, name := range []string{
		"bin/longshore-transport-a", "bin/neighbour", "plugins/longshore-transport-b", ".local/share/longshore/plugins/longshore-transport-c",
	} {
		path := filepath.Join(home, name+handshake.ExeSuffix())
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", home)
	t.Setenv("LOCALAPPDATA", filepath.Join(home, ".local", "share"))
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("XDG_DATA_HOME", "")
	t.Setenv("PATH", filepath.Join(home, "bin"))
	t.Setenv(handshake.EnvPluginDir, filepath.Join(home, "plugins"))
	if got := process.List(); len(got) != 3 {
		t.Fatalf("found the plugins %v before hiding them, want 3", got)
	}

	HideInstalled()
	if got := process.List(); len(got) > 0 {
		t.Errorf("found the plugins %v, want none", got)
	}
	if _, err := exec.LookPath("neighbour"); err != nil {
		t.Error(err)
	}
}
