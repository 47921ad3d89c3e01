// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

// badArchitecture is the error for a binary of another architecture. Linux has no
// specific one.
const badArchitecture = unix.ENOEXEC

// procAttr has the kernel send the plugin SIGCONT when the host dies, so that a
// stopped plugin wakes, sees the end of its stdin, flushes and exits.
//
// The SIGCONT that an orphaned process group gets is not enough. The kernel skips
// it if one of the plugin's threads has yet to stop, and the group is not orphaned
// if the plugin shares the host's or a subreaper in the same session adopts it.
//
// The signal also fires when the forking thread exits. That is harmless and leaves
// it armed, so the thread need not be pinned.
func procAttr(ownGroup bool) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: ownGroup, Pdeathsig: syscall.SIGCONT}
}

func isNoexecMount(path string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(path, &fs) == nil && fs.Flags&unix.ST_NOEXEC != 0
}

// execPath returns the path to execute. A file with a verified checksum is executed
// through its descriptor, so replacing the file after the check has no effect.
func (p *program) execPath() (path string, err error) {
	if p.file == nil {
		return p.path, nil
	}
	return fmt.Sprintf("/proc/self/fd/%d", p.fd), nil
}
