// SPDX-License-Identifier: Apache-2.0

//go:build unix

package external

import (
	"os"
	"os/exec"
)

// passPipe gives a command the pipe as descriptor 3.
func passPipe(cmd *exec.Cmd, pipe *os.File) error {
	cmd.ExtraFiles = []*os.File{pipe}
	return nil
}
