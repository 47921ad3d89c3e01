// SPDX-License-Identifier: Apache-2.0

package command

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

// headerFile is where a command writes its output headers: a temporary file. PowerShell cannot open a pipe
// or NUL as a file, so there is one even if the headers are not wanted.
type headerFile struct {
	path string
	to   io.Writer
}

func newHeaderFile(_ *exec.Cmd, to io.Writer, _ bool) (headerFile, error) {
	f, err := osfile.OpenPrivate(filepath.Join(os.TempDir(), "longshore-headers-"+rand.Text()), os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return headerFile{}, fmt.Errorf("%w: create a file for its headers: %w; set TMP to a writable directory", ErrBusy, err)
	}
	closeAll(f) // many programs cannot open a file that another has open
	return headerFile{f.Name(), to}, nil
}

// finish copies wanted headers after the command has exited.
func (f headerFile) finish() error {
	file, err := os.Open(f.path)
	if err != nil {
		return err
	}
	defer closeAll(file)
	// PowerShell writes UTF-16 with a byte order mark.
	text := transform.NewReader(file, unicode.BOMOverride(transform.Nop))
	_, err = io.Copy(f.to, io.LimitReader(text, maxTotalHeaderBytes+1))
	return err
}

func (f headerFile) close() { _ = os.Remove(f.path) }
