// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// isScript reports whether the file starts with #!.
func (p *program) isScript() bool {
	head := make([]byte, 2)
	n, _ := p.file.ReadAt(head, 0)
	return bytes.Equal(head[:n], []byte("#!"))
}

// checkPermission returns a problem if this user may not execute the file.
func checkPermission(path string, mode os.FileMode) *startProblem {
	if mode&0o111 == 0 {
		return &startProblem{
			reason: fmt.Sprintf("the file is not executable (mode %04o)", mode.Perm()),
			fix:    "run chmod +x on it",
		}
	}
	if err := unix.Access(path, unix.X_OK); errors.Is(err, unix.EACCES) && !isNoexecMount(path) {
		return &startProblem{
			reason: fmt.Sprintf("the current user may not execute the file (mode %04o)", mode.Perm()),
			fix:    "change its owner or mode", err: err,
		}
	}
	return nil
}

// HomeVariable names the directory from which userDataDir derives its result.
const HomeVariable = "HOME"

func userDataDir(home string) string { return filepath.Join(home, ".local", "share") }

// systemEnv returns the variables that programs need only on this system.
func systemEnv() []string { return nil }

// notAProgram describes a file of no executable format.
const notAProgram = "neither a binary nor a script with a #! line"
