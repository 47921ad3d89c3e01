// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

// Package pythontransport tests the Python transport plugin.
package pythontransport

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/pluginapi/plugintest"
)

// TestConformance runs the whole suite, each case with a database of its own.
func TestConformance(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0") // share the build cache with make build
	plugintest.Run(t, plugintest.Subject{
		Path:     setUp(t),
		Settings: map[string]any{"path": plugintest.DirWord + "/queue.db"},
	})
}

// setUp runs setup.sh in a cached directory and returns the plugin's path.
func setUp(t *testing.T) string {
	t.Helper()
	key := sha256.New()
	for _, path := range []string{"requirements.txt", "setup.sh", "../../pluginapi/proto/longshore/transport/v1/transport.proto"} {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		key.Write(content)
	}
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	key.Write([]byte(here)) // the generated launcher contains this path
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatalf("the Python packages need a folder for caches: %v", err)
	}
	dir := filepath.Join(cache, "longshore-test", "python-"+hex.EncodeToString(key.Sum(nil))[:16])
	if out, err := exec.CommandContext(t.Context(), "./setup.sh", dir).CombinedOutput(); err != nil {
		t.Fatalf("setup.sh: %v; it needs Python 3.14 with pip or venv (Debian, Ubuntu: apt-get install python3 python3-venv) and a package index:\n%s",
			err, out)
	}
	return filepath.Join(dir, "longshore-transport-sqlite")
}
