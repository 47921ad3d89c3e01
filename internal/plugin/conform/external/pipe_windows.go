// SPDX-License-Identifier: Apache-2.0

package external

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// passPipe lets a command inherit the pipe's handle, and puts its number in LONGSHORE_CONFORM_HANDLE.
func passPipe(cmd *exec.Cmd, pipe *os.File) error {
	h := syscall.Handle(pipe.Fd())
	cmd.SysProcAttr.AdditionalInheritedHandles = []syscall.Handle{h}
	cmd.Env = append(cmd.Env, fmt.Sprintf("LONGSHORE_CONFORM_HANDLE=%d", h))
	return syscall.SetHandleInformation(h, syscall.HANDLE_FLAG_INHERIT, syscall.HANDLE_FLAG_INHERIT)
}
