// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// badArchitecture is the error for a binary of another architecture.
const badArchitecture = unix.EBADARCH

// procAttr returns a plugin's process attributes. macOS has no parent-death signal.
// When the host dies, a suspended plugin is resumed only if its process group becomes
// orphaned.
func procAttr(ownGroup bool) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: ownGroup}
}

func isNoexecMount(path string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(path, &fs) == nil && fs.Flags&unix.MNT_NOEXEC != 0
}

// execPath returns the path to execute. macOS cannot execute a descriptor, so execPath
// checks that the path still refers to the verified file.
func (p *program) execPath(int) (path string, err error) {
	if p.file == nil {
		return p.path, nil
	}
	verified, err := p.file.Stat()
	if err != nil {
		return "", err
	}
	now, err := os.Stat(p.path)
	if err != nil {
		return "", err
	}
	if !os.SameFile(verified, now) {
		return "", fmt.Errorf("the file was replaced after its checksum was verified")
	}
	return p.path, nil
}

// ownExecutable returns the path from which the running program was started.
func ownExecutable() (string, error) { return os.Executable() }

// showName does nothing, because ps already shows argv[0].
func showName(string) {}
