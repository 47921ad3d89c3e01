// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/golden"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// user has an unpacked release, a working directory and no installed plugins.
type user struct {
	t              *testing.T
	bin, dir, data string
}

func newUser(t *testing.T, transports ...string) user {
	u := user{t, t.TempDir(), t.TempDir(), t.TempDir()}
	programs := []string{"./cmd/longshore"}
	for _, name := range transports {
		programs = append(programs, "./plugins/"+name+"/longshore-transport-"+name)
	}
	if err := programtest.BuildInto(u.bin, programs...); err != nil {
		t.Fatal(err)
	}
	return u
}

func (u user) command(args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(u.t.Context(), waittest.Timeout)
	u.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, filepath.Join(u.bin, "longshore.exe"), args...)
	cmd.Dir, cmd.Env = u.dir, append(os.Environ(), "LOCALAPPDATA="+u.data, "XDG_DATA_HOME=", "LONGSHORE_PLUGIN_DIR=")
	return cmd
}

// expect runs a command that must succeed and print want.
func (u user) expect(want, input string, args ...string) string {
	u.t.Helper()
	cmd := u.command(args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), want) {
		u.t.Fatalf("%q: got %v, want success with %q:\n%s", args, err, want, out)
	}
	return string(out)
}

func TestDemo(t *testing.T) {
	out := newUser(t, "file", "mqtt", "zmq").expect("Everything adds up.", "", "demo", "--pace", "0")
	golden.Compare(t, "testdata/demo.golden", []byte(out))
}

func TestInitialServiceShipsAndRejectsOrders(t *testing.T) {
	u := newUser(t, "file")
	u.expect("| longshore pub service.yaml in orders --lines", "", "init")
	u.expect("Published 2 messages", "{}\r\n"+`{"address":"Pier 4"}`+"\r\n", "pub", "service.yaml", "in", "orders", "--lines")
	run := u.command("run", "service.yaml")
	var log logtest.Log
	run.Stdout, run.Stderr = &log, &log
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		run.Process.Kill()
		run.Wait()
		for _, m := range regexp.MustCompile(`plugin process started.* pid=(\d+)`).FindAllStringSubmatch(log.String(), -1) {
			pid, _ := strconv.Atoi(m[1])
			waittest.Until(t, "the killed service's plugin has exited", func() bool { return !childproc.Alive(pid) })
		}
	}()
	waittest.Until(t, "the order is shipped", func() bool {
		out, _ := u.command("sub", "service.yaml", "out", "shipped", "--option", "start=beginning", "--count", "1").Output()
		return string(out) == `[shipped] {"address":"Pier 4"}`+"\n"
	})
	waittest.Until(t, "the other order is a dead letter", func() bool {
		return strings.Contains(u.expect("", "", "dlq", "list", "service.yaml", "-o", "json"), "exit status 1")
	})
}

func TestPluginIsInstalledLockedAndSynced(t *testing.T) {
	u := newUser(t)
	const file = "longshore-transport-file.exe"
	u.expect(filepath.Join(u.data, "longshore", "plugins", file), "", "plugin", "install", programtest.Path(t, "./plugins/file/longshore-transport-file"))
	u.expect("Created", "", "init")
	u.expect("for windows/", "", "plugin", "lock", "service.yaml")
	u.expect("Removed file", "", "plugin", "remove", "file")
	u.expect("All plugins match", "", "plugin", "verify", "service.yaml")
	u.expect("Installed file", "", "plugin", "sync", "--dir", "image")
	u.expect("Removed the stored copy", "", "plugin", "remove", "file", "--all-stored")
	u.expect("for windows/", "", "plugin", "lock", "image")
	if entries, _ := os.ReadDir(filepath.Join(u.dir, "image")); len(entries) != 2 || entries[0].Name() != file {
		t.Errorf("got the files %v, want the plugin and the lock file", entries)
	}
	if lock := filetest.Text(t, filepath.Join(u.dir, "longshore.lock")); strings.Contains(lock, `\`) {
		t.Errorf("the lock file has a backslash:\n%s", lock)
	}
}
