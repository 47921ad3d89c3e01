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
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

const (
	envBin  = "LONGSHORE_TEST_BIN"  // the directory of the test plugin
	envHost = "LONGSHORE_TEST_HOST" // if set, the test binary runs as a host process

	testPlugin = "github.com/longshore-go/longshore/internal/testkit/testplugin/longshore-transport-test"
)

func TestMain(m *testing.M) { os.Exit(testMain(m)) }

func testMain(m *testing.M) int {
	switch os.Getenv(envHost) {
	case "":
	case "shell":
		return shellMain()
	default:
		return hostMain()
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
func pluginPath() string { return filepath.Join(os.Getenv(envBin), handshake.FilePrefix+"test") }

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

// alive reports whether a process is running. A zombie is not.
func alive(pid int) bool {
	s := state(pid)
	return s != "" && s != "Z" && s != "X"
}

// state returns a process's state: S, R, T (stopped), Z (zombie), or "" if it does not
// exist.
func state(pid int) string {
	if runtime.GOOS != "linux" {
		out, err := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(pid)).Output()
		if err != nil || len(out) == 0 {
			return ""
		}
		return string(out[:1])
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return ""
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	return rest[:1]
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
