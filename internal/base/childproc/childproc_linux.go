// SPDX-License-Identifier: Apache-2.0

package childproc

import (
	"runtime"
	"syscall"
)

// Attributes gives a command its own process group, and makes the kernel kill it when
// the thread that started it exits. Use Pin to keep that thread alive.
func Attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// Pin locks the calling goroutine to its thread until unpin is called. Linux sends the
// parent-death signal when the starting thread exits, even if the process continues.
func Pin() (unpin func()) {
	runtime.LockOSThread()
	return runtime.UnlockOSThread
}
