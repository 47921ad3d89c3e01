// SPDX-License-Identifier: Apache-2.0

//go:build unix

package programtest

import (
	"errors"
	"syscall"
)

// Gone reports whether a process has exited and been reaped.
func Gone(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }
