// SPDX-License-Identifier: Apache-2.0

//go:build integration && emulation

package windows

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const checkout = "../.."

var programs = flag.String("programs", "", "the directory of longshore.exe and its plugins, under /tmp")

// wine returns a command that runs a Windows program in dir.
func wine(t *testing.T, dir, program string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 10*waittest.Timeout)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "wine", append([]string{program}, args...)...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LONGSHORE_PLUGIN_DIR=Z:"+*programs)
	return cmd
}

// longshore runs the CLI in dir, and returns its standard output.
func longshore(t *testing.T, dir string, args ...string) string {
	t.Helper()
	return output(t, wine(t, dir, filepath.Join(*programs, "longshore.exe"), args...))
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

// start runs a program in the background, and returns a function that reads its log.
func start(t *testing.T, cmd *exec.Cmd) (log func() string) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd.Stdout, cmd.Stderr = file, file
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	log = func() string { return filetest.Text(t, file.Name()) }
	t.Cleanup(func() {
		cmd.Wait() // the test's context has killed it
		if t.Failed() {
			t.Logf("%s:\n%s", cmd, log())
		}
	})
	return log
}

// kill ends every process of a program, as the Task Manager does.
func kill(t *testing.T, file string) {
	t.Helper()
	output(t, wine(t, "/tmp", "taskkill", "/f", "/im", file))
}

// runningPlugins counts the plugin processes. The tests have a process namespace of their own.
func runningPlugins(t *testing.T) (n int) {
	for _, name := range filetest.Names(t, "/proc") {
		if _, err := strconv.Atoi(name); err != nil {
			continue
		}
		line, _ := os.ReadFile("/proc/" + name + "/cmdline") // the process may have exited
		if strings.Contains(string(line), "longshore-transport-") {
			n++
		}
	}
	return n
}
