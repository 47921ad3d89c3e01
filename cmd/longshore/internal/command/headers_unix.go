// SPDX-License-Identifier: Apache-2.0

//go:build unix

package command

import (
	"io"
	"os"
	"os/exec"
	"time"
)

// headerFile is where a command writes its output headers: a pipe on descriptor 3.
type headerFile struct {
	path string
	pipe *capture // nil if the headers are not wanted
}

func newHeaderFile(cmd *exec.Cmd, to io.Writer, wanted bool) (headerFile, error) {
	if !wanted {
		return headerFile{path: os.DevNull}, nil
	}
	pipe, err := newCapture(to)
	if err != nil {
		return headerFile{}, err
	}
	cmd.ExtraFiles = []*os.File{pipe.w}
	return headerFile{"/dev/fd/3", pipe}, nil
}

// finish copies wanted headers after the command has exited. It does not wait for the pipe to close,
// because background processes often inherit it without using it.
func (f headerFile) finish() error {
	f.pipe.finish(time.Now())
	return nil
}

func (f headerFile) close() {
	if f.pipe != nil {
		closeAll(f.pipe.r, f.pipe.w)
	}
}
