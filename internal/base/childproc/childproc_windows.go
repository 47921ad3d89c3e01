// SPDX-License-Identifier: Apache-2.0

package childproc

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// Attributes gives a command a hidden console of its own, so that Ctrl-C and a closing window do not reach it.
func Attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.CREATE_NO_WINDOW}
}

// Pin does nothing, because a job object does not depend on a thread.
func Pin() (unpin func()) { return func() {} }
