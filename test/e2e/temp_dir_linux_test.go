// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

// A service works without a home directory, and with a full or read-only temporary
// directory. If no directory is writable, startup fails and names each with the reason.
func TestUnusualTempDirectories(t *testing.T) {
	t.Parallel()
	full := tempdir.Short(t)
	for name, tt := range map[string]struct {
		env     []string
		mounts  string // shell commands to run in a new mount namespace
		refused []string
	}{
		"no home": {env: []string{"HOME="}},
		"full":    {env: []string{"TMPDIR=" + full}, mounts: "mount -t tmpfs -o size=4k,nr_inodes=1 none " + full},
		"read-only root, /run": {
			env:    []string{"TMPDIR=", "XDG_RUNTIME_DIR=/run/user"},
			mounts: "mount -t tmpfs none /run && mkdir -m 700 /run/user && mount -o remount,bind,ro /tmp",
		},
		"nothing is writable": {
			env: []string{"TMPDIR=" + full, "XDG_RUNTIME_DIR=/nowhere/run"}, mounts: "mount -t tmpfs -o ro none " + full + " && mount -o remount,bind,ro /tmp",
			refused: []string{"endpoint mem", "/nowhere/run", full, "/tmp", "read-only file system"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newMemoryBroker(t)
			b.Publish("orders", memory.Text("one"))
			// The service has no journal, because some cases leave no directory for one.
			file := serviceFile(t, fmt.Sprintf(
				"endpoints:\n  mem: {transport: memory, settings: %s}\nsubscriptions:\n  - {from: mem, name: orders, dead_letter: {to: mem, name: dead}, forward: {to: mem, name: done}}\n",
				inYAML(t, b.Settings)))
			cmd := exec.Command(program(t), "run", file, "--log-format", "json")
			if tt.mounts != "" {
				cmd = inMountNamespace(t, tt.mounts, cmd.Args)
			}
			p := startProcess(t, cmd, func(c *exec.Cmd) {
				for _, v := range os.Environ() {
					if !strings.HasPrefix(v, "XDG_RUNTIME_DIR=") {
						c.Env = append(c.Env, v)
					}
				}
				c.Env = append(c.Env, tt.env...)
			})
			if tt.refused != nil {
				if status := p.status(); status != 3 {
					t.Errorf("got exit status %d, want 3", status)
				}
				for _, want := range tt.refused {
					if !strings.Contains(p.log.String(), want) {
						t.Errorf("the log lacks %q:\n%s", want, p.log)
					}
				}
				return
			}
			b.must(b.WaitPublished(b.ctx, "done", 1))
			p.terminate()
		})
	}
}

// inMountNamespace returns a command that runs in a new mount namespace. It skips the test if the user
// lacks the privilege for that.
func inMountNamespace(t *testing.T, mounts string, args []string) *exec.Cmd {
	t.Helper()
	const within = `mount --make-rprivate / && mount --bind /tmp /tmp && `
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		t.Skip("unshare is not installed")
	}
	if out, err := exec.Command(unshare, "-m", "sh", "-c", within+mounts).CombinedOutput(); err != nil {
		t.Skipf("cannot create a mount namespace: %v: %s", err, out)
	}
	return exec.Command(unshare, append([]string{"-m", "sh", "-c", within + mounts + ` && exec "$@"`, "sh"}, args...)...)
}
