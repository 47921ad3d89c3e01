// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	envBin  = "LONGSHORE_TEST_BIN"  // the directory of the test plugin
	envHost = "LONGSHORE_TEST_HOST" // if set, the test binary runs as a host process

	testPlugin = "github.com/longshore-go/longshore/internal/testkit/testplugin/longshore-transport-test"
)

func TestMain(m *testing.M) { os.Exit(testMain(m)) }

func testMain(m *testing.M) int {
	if os.Getenv(envHost) != "" {
		return helperMain()
	}
	if name, ok := RequestedTransport(); ok {
		BecomeLinked(name)
		pluginapi.Serve(linkedTransport{name: name})
	}
	programtest.HideInstalled()
	bin, err := os.MkdirTemp("", "lsp-bin-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(bin)
	if err := buildPlugin(bin); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	// By default, the race detector delays the exit of every process by a second.
	if errors.Join(os.Setenv(envBin, bin), os.Setenv("GORACE", "atexit_sleep_ms=0")) != nil {
		return 1
	}
	return leaktest.Run(m)
}

// buildPlugin builds the test plugin into dir, with the race detector if the tests use it.
func buildPlugin(dir string) error {
	if !raceEnabled {
		return programtest.BuildInto(dir, testPlugin)
	}
	if out, err := exec.Command("go", "build", "-race", "-ldflags=-s -w", "-o", dir, testPlugin).CombinedOutput(); err != nil {
		return fmt.Errorf("build the plugin under test: %w\n%s", err, out)
	}
	return nil
}

// pluginPath is the path of the plugin under test.
func pluginPath() string { return filepath.Join(os.Getenv(envBin), handshake.FileName("test")) }

// noRacePluginPath returns a build of the test plugin without the race detector. It starts
// four times faster, so use it in tests that start many processes.
func noRacePluginPath(t *testing.T) string {
	t.Helper()
	if !raceEnabled {
		return pluginPath()
	}
	return programtest.Path(t, testPlugin)
}

// optionsForMode returns options that run the test plugin in the named mode. The mode
// is set through the environment, so the test cannot be parallel. Parallel tests use
// startHost.
func optionsForMode(t *testing.T, name string) Options {
	t.Helper()
	t.Setenv(control.EnvMode, name)
	return Options{Name: "test", Path: pluginPath(), Env: control.Env(), Logger: testLogger(t), StartTimeout: waittest.Timeout}
}

func testLogger(t *testing.T) *slog.Logger {
	return slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// start starts a plugin or fails the test. The plugin is ended when the test finishes.
func start(t *testing.T, o Options) *Process {
	t.Helper()
	p, err := Start(t.Context(), 1, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { end(context.Background(), t, p) })
	return p
}

// end calls End and fails the test if it hangs or returns an error.
func end(ctx context.Context, t *testing.T, p *Process) {
	t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- p.End(ctx) }()
	if err := waittest.Receive(t, ended); err != nil {
		t.Fatal(err)
	}
}

// runDirsIn returns the run directories in dir.
func runDirsIn(t *testing.T, dir string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, handshake.RunDirPrefix+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return found
}
