// SPDX-License-Identifier: Apache-2.0

//go:build unix

package file_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host"
)

// The poison build tag makes the plugin process overwrite memory as soon as it is released.
// Even slow handlers must still receive intact messages.
func TestPluginProcessDoesNotReleaseMemoryEarly(t *testing.T) {
	plugin := filepath.Join(t.TempDir(), "longshore-transport-file")
	build := exec.CommandContext(t.Context(), "go", "build", "-tags", "poison", "-ldflags=-s -w", "-o", plugin, "./longshore-transport-file")
	build.Env = append(build.Environ(), "CGO_ENABLED=0") // otherwise every dependency is compiled again
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the plugin: %v\n%s", err, out)
	}
	path := newPath(t)
	writePatterned(t, path, 300, "ka", "kb")
	readPatterned(t, host.Plugin{Name: "file", Path: plugin}, path, false, 300)
}
