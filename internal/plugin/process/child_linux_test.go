// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os/exec"
	"syscall"
	"testing"
)

// The kernel resumes stopped processes when their group is orphaned. Here the host and its plugin share the
// test's process group, so only the parent-death signal can wake the stopped plugin.
func TestStoppedPluginExitsWithItsHostWhenNoGroupIsOrphaned(t *testing.T) {
	t.Parallel()
	h := startHost(t, hostSetup{
		config: hostConfig{Stdio: true},
		attach: func(cmd *exec.Cmd) { cmd.SysProcAttr = nil },
	})
	suspend(t, h.next("up").PID)
	h.signal(syscall.SIGKILL)
	h.waitGone()
}
