// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package install

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// timeout allows for a cold build on a busy machine.
const timeout = 20 * time.Minute

// user runs shell commands in a new home directory. $SRC is the checkout.
type user struct {
	t    *testing.T
	home string
	env  []string
}

// newUser returns a user who shares only Go's settings and caches with the real one.
func newUser(t *testing.T) user {
	src, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	u := user{t, t.TempDir(), os.Environ()}
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOENV"} {
		u.env = append(u.env, name+"="+u.sh("go env "+name))
	}
	u.env = append(u.env, "GOFLAGS="+u.sh("go env GOFLAGS")+" -ldflags=-s") // links faster without debug information
	u.env = append(u.env, "SRC="+src, "HOME="+u.home, "XDG_DATA_HOME=", "XDG_CONFIG_HOME=", "LONGSHORE_PLUGIN_DIR=", "MAKEFLAGS=",
		"CGO_ENABLED=0", "GOWORK=off", "GOBIN="+u.home+"/bin", "PATH="+u.home+"/bin:"+os.Getenv("PATH"))
	u.sh("go telemetry off") // telemetry's background process would write to the home during cleanup
	return u
}

func (u user) command(script string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(u.t.Context(), timeout)
	u.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = u.home, u.env, time.Minute
	return cmd
}

// sh runs a script that must succeed and print each wanted string. It returns the output.
func (u user) sh(script string, want ...string) string {
	u.t.Helper()
	var stderr strings.Builder
	cmd := u.command(script)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		u.t.Fatalf("%s: %v\n%s%s", script, err, out, &stderr)
	}
	for _, w := range want {
		if !strings.Contains(string(out), w) {
			u.t.Fatalf("%s: output lacks %q:\n%s%s", script, w, out, &stderr)
		}
	}
	return strings.TrimSpace(string(out))
}

// start runs a server until it prints ready, and checks that it has also printed each wanted
// string. The returned function shuts it down.
func (u user) start(command, ready string, want ...string) (stop func()) {
	u.t.Helper()
	cmd := u.command("exec " + command + " 2>&1")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		u.t.Fatal(err)
	}
	lines, log := bufio.NewReader(out), ""
	for !strings.Contains(log, ready) {
		line, err := lines.ReadString('\n')
		log += line
		if err != nil {
			u.t.Fatalf("%s: %v\n%s", command, cmd.Wait(), log)
		}
	}
	for _, w := range want {
		if !strings.Contains(log, w) {
			u.t.Errorf("%s: output lacks %q:\n%s", command, w, log)
		}
	}
	return func() {
		cmd.Process.Signal(syscall.SIGTERM)
		rest, _ := io.ReadAll(lines)
		if err := cmd.Wait(); err != nil {
			u.t.Errorf("%s: %v\n%s%s", command, err, log, rest)
		}
	}
}
