// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// badArchitecture is the error for a binary of another architecture. Linux reports it
// as a generic format error.
const badArchitecture = unix.ENOEXEC

// procAttr makes the kernel send the plugin SIGCONT when the host dies. A suspended
// plugin then resumes, reads EOF on stdin, flushes and exits.
//
// The kernel also sends SIGCONT to an orphaned process group, but that is unreliable.
// It skips the signal if one of the plugin's threads has yet to stop. The group is also
// not orphaned if the plugin is in the host's group, or if a subreaper in the same
// session adopts it.
//
// The parent-death signal is also sent when the forking thread exits. An early SIGCONT
// is harmless and is sent again when the host dies, so the thread need not be pinned.
func procAttr(ownGroup bool) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: ownGroup, Pdeathsig: syscall.SIGCONT}
}

func isNoexecMount(path string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(path, &fs) == nil && fs.Flags&unix.ST_NOEXEC != 0
}

// execPath returns the path to execute. A file with a verified checksum is executed
// through its descriptor fd, so replacing the file after the check has no effect.
func (p *program) execPath(fd int) (path string, err error) {
	if p.file == nil {
		return p.path, nil
	}
	return fmt.Sprintf("/proc/self/fd/%d", fd), nil
}

// ownExecutable returns a path that leads to the running program, even after its file was replaced or deleted.
func ownExecutable() (string, error) { return "/proc/self/exe", nil }

// showName sets the name that ps and top show for this process. They would show "exe" for a linked transport.
func showName(name string) {
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0) // the name is only a convenience
}
