// SPDX-License-Identifier: Apache-2.0

//go:build integration

package serve_test

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/base/memlimit"
)

// The cgroup library reads fixed paths, so the test runs a child process that chroots into the fixture files.
func TestDefaultBudgetIsTheContainersLimit(t *testing.T) {
	const rootVariable = "LONGSHORE_TEST_ROOT"
	if root := os.Getenv(rootVariable); root != "" {
		if err := syscall.Chroot(root); err != nil {
			t.Fatal(err)
		}
		ctx := serve.WithMemoryLimits(t.Context(), slog.Default())
		fmt.Printf("budget: %d MiB\n", memlimit.Choose(ctx, nil, 1).Total>>20)
		return
	}
	type version struct{ cgroup, filesystem, file string }
	v1 := version{"4:memory:/", "cgroup cgroup rw,memory", "memory.limit_in_bytes"}
	v2 := version{"0::/", "cgroup2 cgroup2 rw", "memory.max"}
	for name, c := range map[string]struct {
		version
		limit, want string
	}{
		"cgroup v1":               {v1, "268435456", "budget: 256 MiB"},
		"cgroup v2":               {v2, "268435456", "budget: 256 MiB"},
		"cgroup v1 without limit": {v1, "9223372036854771712", "budget: 200 MiB"},
		"cgroup v2 without limit": {v2, "max", "budget: 200 MiB"},
		"unreadable limit":        {v2, "much", "cannot read the container's memory limit"},
	} {
		root := t.TempDir()
		if err := os.CopyFS(root, fstest.MapFS{
			"proc/self/cgroup":    {Data: []byte(c.cgroup + "\n")},
			"proc/self/mountinfo": {Data: []byte("2 1 0:3 / /cgroup rw - " + c.filesystem + "\n")},
			"cgroup/" + c.file:    {Data: []byte(c.limit + "\n")},
		}); err != nil {
			t.Fatal(err)
		}
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = []string{rootVariable + "=" + root, "GOMEMLIMIT=100MiB"}
		if os.Getuid() != 0 { // a user namespace allows chroot
			child.SysProcAttr = &syscall.SysProcAttr{
				Cloneflags: syscall.CLONE_NEWUSER, UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
			}
		}
		if got, err := child.CombinedOutput(); err != nil || !strings.Contains(string(got), c.want) {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}
