// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package compat_test

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

// pluginScript returns a stub plugin, small enough to commit. It records its build name and runs the pipe plugin.
func pluginScript(build string) []byte {
	return fmt.Appendf(nil, "#!/bin/sh\necho %s >\"$HOME/started\"\nexec \"$HOME/pipe\" \"$@\"\n", build)
}

// recordPlugins stores a plugin directory with two builds, and a lock file that names the older one.
func recordPlugins(t *testing.T, recorded string) {
	u := newUser(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Write(pluginScript(path.Base(path.Dir(r.URL.Path))))
	}))
	defer server.Close()
	write(t, filepath.Join(u.home, "ca.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	install := func(build string) {
		sum := fmt.Sprintf("%x", sha256.Sum256(pluginScript(build)))
		u.run("plugin", "install", server.URL+"/"+build+"/longshore-transport-pipe", "--sha256", sum)
	}
	install("locked")
	u.run("plugin", "lock", "service.yaml")
	install("current")

	check(t, os.CopyFS(filepath.Join(recorded, "store"), os.DirFS(u.store)))
	writeJSON(t, filepath.Join(recorded, "list.json"), u.listPlugins())
	write(t, filepath.Join(recorded, "platform"), []byte(lockfile.Platform))

	// Also record plugins that come from a file and from a Go package, under platforms that no test runs on.
	lock := u.readLock()
	sum := strings.Repeat("a", 64)
	for platform, origin := range map[string]lockfile.Origin{
		"freebsd/amd64": {File: "pipe.tar.gz", SHA256: sum},
		"freebsd/arm64": {Package: "example.com/pipe@v1.2.0", Go: "go1.26.0", ModuleSum: "h1:AAAA", Settings: "GOARM64=v8.0"},
	} {
		lock.Plugins["pipe"].Checksums[platform] = "sha256:" + sum
		lock.Plugins["pipe"].Origins[platform] = origin
	}
	check(t, lock.Write(filepath.Join(recorded, lockfile.Name)))
}
