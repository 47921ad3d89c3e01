// SPDX-License-Identifier: Apache-2.0

//go:build integration && history && unix

package compat_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

// buildRelease returns a directory with a release's CLI and one of its plugins. It needs the git history.
func buildRelease(t *testing.T, release, transport string) string {
	source, programs := t.TempDir(), t.TempDir()
	archive := filepath.Join(source, "release.tar")
	command(t, "git", "-C", "../..", "archive", "-o", archive, release)
	command(t, "tar", "-xf", archive, "-C", source)
	// With the compiler settings of today's programs, the dependencies come from the build cache.
	t.Setenv("CGO_ENABLED", "0")
	plugin := "./plugins/" + transport + "/longshore-transport-" + transport
	command(t, "go", "build", "-C", source, "-ldflags=-s -w", "-o", programs, "./cmd/longshore", plugin)
	return programs
}

func command(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

func startReplica(t *testing.T, programs, service string) *daemon.Server {
	return daemon.Start(t, func(s *daemon.Server) error {
		file := filepath.Join(s.Dir, "service.yaml")
		s.Ready = s.HasLogged("host is ready")
		s.Command = func() *exec.Cmd {
			return exec.Command(filepath.Join(programs, "longshore"), "run", file)
		}
		return os.WriteFile(file, []byte(service), 0o600)
	})
}
