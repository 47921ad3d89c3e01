// SPDX-License-Identifier: Apache-2.0

package docs_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestProgramServesAsItsOwnPlugins(t *testing.T) {
	t.Parallel()
	module := newModule(t, filetest.Text(t, "testdata/linked/main.go"))
	run(t, module, "go build")
	// install puts the program in a directory of its own, with the given marker files.
	install := func(t *testing.T, markers ...string) string {
		dir := t.TempDir()
		if err := os.Link(filepath.Join(module, "shop"), filepath.Join(dir, "shop")); err != nil {
			t.Fatal(err)
		}
		for _, name := range markers {
			writeFile(t, dir, name, "")
		}
		return dir
	}

	t.Run("killed plugin restarts from the replaced file and loses nothing", func(t *testing.T) {
		r := startRelay(t, install(t))
		r.send(0, 1)
		r.awaitShipped(1)
		if err := os.Remove(filepath.Join(r.Dir, "shop")); err != nil {
			t.Fatal(err)
		}
		writeFile(t, r.Dir, "shop", "another version")
		plugin := r.plugin("file")
		r.send(1, 500)
		if err := syscall.Kill(plugin, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		r.send(500, 1000)
		r.awaitShipped(1000)
	})
	t.Run("plugin has its name, a memory limit and no secret, and exits with the host", func(t *testing.T) {
		r := startRelay(t, install(t))
		r.send(0, 1)
		r.awaitShipped(1)
		plugin := r.plugin("file")
		if got := filetest.Text(t, fmt.Sprintf("/proc/%d/comm", plugin)); got != "longshore-trans\n" {
			t.Errorf("ps shows the plugin as %q, want the start of its usual name", got)
		}
		if env := filetest.Text(t, fmt.Sprintf("/proc/%d/environ", plugin)); strings.Contains(env, "SECRET") || !strings.Contains(env, "GOMEMLIMIT=") {
			t.Errorf("got the environment %q, want GOMEMLIMIT and no SECRET", env)
		}
		if err := r.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		waittest.Until(t, "the plugin has exited", func() bool { return !childproc.Alive(plugin) })
	})
	t.Run("doctor connects through the linked transports", func(t *testing.T) {
		r := startRelay(t, install(t))
		r.send(0, 1)
		r.awaitShipped(1) // doctor opens the stream file only if it exists
		run(t, r.Dir, "./shop doctor", "ok    endpoint stream")
	})
	t.Run("custom host", func(t *testing.T) {
		r := startRelay(t, install(t, "custom-host"))
		r.send(0, 1)
		r.awaitShipped(1)
	})
	for _, mistake := range []string{"child-runs-service", "child-runs-host"} {
		t.Run(mistake+" is refused", func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "./shop")
			cmd.Dir, cmd.Env = install(t, mistake), []string{"SECRET=1"}
			out, err := cmd.CombinedOutput()
			if err == nil || !strings.Contains(string(out), "was started as a plugin, but tried to run a service") {
				t.Errorf("got %v, want a failure that names the mistake:\n%s", err, out)
			}
		})
	}
	t.Run("link to a transport that is not linked starts no service", func(t *testing.T) {
		run(t, install(t), "ln -s shop longshore-transport-mqtt; ! ./longshore-transport-mqtt 2>&1; ! test -e relay.db", `links only ["file" "pipe"]`)
	})
	t.Run("link passes the process cases of the conformance suite", func(t *testing.T) {
		dir := install(t)
		writeFile(t, dir, "settings.yaml", `path: "{dir}/case.ss"`)
		writeFile(t, dir, "options.yaml", "start: beginning")
		cli := programtest.Path(t, "github.com/longshore-go/longshore/cmd/longshore")
		run(t, dir, "ln -s shop longshore-transport-file; '"+cli+"' conform ./longshore-transport-file --settings settings.yaml --options options.yaml --run '^process/'", " 0 failed")
	})
}

// relay is the running program of testdata/linked.
type relay struct {
	*exec.Cmd
	t     *testing.T
	stdin io.Writer
}

func startRelay(t *testing.T, dir string) *relay {
	t.Helper()
	output, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	cmd := exec.CommandContext(t.Context(), "./shop")
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, []string{"SECRET=1"}, output, t.Output()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
	return &relay{Cmd: cmd, t: t, stdin: stdin}
}

func (r *relay) send(from, to int) {
	for i := from; i < to; i++ {
		if _, err := fmt.Fprintf(r.stdin, "[orders] order-%d\n", i); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *relay) awaitShipped(orders int) {
	r.t.Helper()
	waittest.Count(r.t, "shipped orders", orders, func() int {
		shipped := make(map[string]bool)
		for line := range strings.Lines(filetest.Text(r.t, filepath.Join(r.Dir, "output"))) {
			if _, order, ok := strings.Cut(line, "] order-"); ok && strings.HasSuffix(order, "\n") {
				shipped[order] = true
			}
		}
		return len(shipped)
	})
}

// plugin returns the ID of the child process that serves a transport.
func (r *relay) plugin(transport string) int {
	r.t.Helper()
	files, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range files {
		status, _ := os.ReadFile(file) // the process may have exited
		command, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline"))
		if strings.Contains(string(status), fmt.Sprintf("PPid:\t%d\n", r.Process.Pid)) && string(command) == "longshore-transport-"+transport+"\x00" {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	r.t.Fatalf("no child serves %s", transport)
	return 0
}
