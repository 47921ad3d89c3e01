// SPDX-License-Identifier: Apache-2.0

package childproc

import "syscall"

// Attributes puts a command into a process group of its own.
func Attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// Pin does nothing, because this system has no parent-death signal.
func Pin() (unpin func()) { return func() {} }
