// SPDX-License-Identifier: Apache-2.0

package plugintest

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// Build compiles the Go command in the given directory ("." for the test's own) and
// returns the path of the binary. It is named longshore-transport-<name>, with .exe on
// Windows, and placed in a temporary directory.
func Build(t testing.TB, name, folder string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), handshake.FileName(name))
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", path, folder).CombinedOutput(); err != nil {
		t.Fatalf("build the plugin %s in %s: %v\n%s", name, folder, err, out)
	}
	return path
}
