// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/cmd/longshore/internal/cli"
	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// bin is the directory that holds longshore and its plugins, as in a release.
var bin string

// transports are the plugins in bin.
var transports = strings.Split(process.BundledNames, ", ")

// TestMain builds longshore and its plugins into bin.
func TestMain(m *testing.M) {
	programtest.HideInstalled()
	paralleltest.AtMost(4)
	programs := []string{"./cmd/longshore"}
	for _, name := range transports {
		programs = append(programs, "./plugins/"+name+"/longshore-transport-"+name)
	}
	os.Exit(func() int {
		dir, err := os.MkdirTemp("", "longshore-cmd")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(dir)
		if err := programtest.BuildInto(dir, programs...); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		// Resolve symbolic links, because the CLI prints resolved paths.
		if bin, err = filepath.EvalSymlinks(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		// Commands that run in this process have no plugins beside their executable.
		if err := os.Setenv(handshake.EnvPluginDir, bin); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return m.Run()
	}())
}

// plugin returns the path of a plugin in bin.
func plugin(name string) string { return filepath.Join(bin, "longshore-transport-"+name) }

// command returns a longshore command that has a temporary home directory.
func command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "longshore"), args...)
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "XDG_DATA_HOME=", handshake.EnvPluginDir+"=")
	cmd.WaitDelay = waittest.Timeout
	return cmd
}

// service writes a service file.
func service(t *testing.T, text string) string {
	t.Helper()
	return filetest.Temp(t, "service.yaml", text)
}

// result is the exit status and output of a run.
type result struct {
	status   int
	out, err string
}

// run runs a service file on input until the service exits.
func run(t *testing.T, file, input string, args ...string) result {
	t.Helper()
	cmd := command(t, append([]string{"run", file}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	return finish(t, cmd)
}

// inProcess lists the commands that call runs in the test's process, because starting longshore
// takes longer than their work. The other commands depend on their process's streams, signals or executable.
var inProcess = []string{"dlq", "erase", "explain", "find", "journal", "retries", "scheduled", "status"}

// call runs a command that needs no input until it ends.
func call(t *testing.T, args ...string) result {
	t.Helper()
	if !slices.Contains(inProcess, args[0]) {
		return finish(t, command(t, args...))
	}
	var out, errs logtest.Log
	app := cli.App{Args: args, Out: &out, Err: &errs, Environ: os.Environ(), Lookup: os.LookupEnv}
	status := app.Main()
	return result{status, out.String(), errs.String()}
}

// finish runs cmd until it exits, and checks that its plugins have exited too.
func finish(t *testing.T, cmd *exec.Cmd) result {
	t.Helper()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	r := result{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
	checkPluginsExited(t, r.err)
	return r
}

// pids matches the plugin process IDs in a log.
var pids = regexp.MustCompile(`plugin process started.* pid=(\d+)`)

// checkPluginsExited checks that every plugin started in log has exited.
func checkPluginsExited(t *testing.T, log string) {
	t.Helper()
	for _, m := range pids.FindAllStringSubmatch(log, -1) {
		pid := 0
		_, _ = fmt.Sscan(m[1], &pid)
		waittest.Until(t, fmt.Sprintf("plugin %d is gone", pid), func() bool { return !childproc.Alive(pid) })
	}
}

// pipeLine matches an output line of the pipe transport, and captures its key, sequence number and payload.
var pipeLine = regexp.MustCompile(`^\[\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d \| ([A-Za-z0-9_.-]+) \| (\d+)\] (.+)$`)

// payloadsByKey groups output payloads by key. It checks the format of each line, and
// that each key's sequence numbers start at 0.
func payloadsByKey(t *testing.T, out string) map[string][]string {
	t.Helper()
	got := map[string][]string{}
	for line := range strings.Lines(out) {
		m := pipeLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
		if m == nil || !strings.HasSuffix(line, "\n") {
			t.Fatalf("line %q is not in the documented format", line)
		}
		if want := fmt.Sprint(len(got[m[1]])); m[2] != want {
			t.Errorf("line %q: got number %s, want %s", line, m[2], want)
		}
		got[m[1]] = append(got[m[1]], m[3])
	}
	return got
}
