// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// checkUnchanged fails if another program resized, removed or replaced the file.
func (w *Writer) checkUnchanged(now time.Time) error {
	size, hasName, err := segment.Measure(w.fd)
	if err != nil {
		return &WriteError{Path: w.path, Offset: w.block.off, Err: err}
	}
	if size != w.size {
		return &ExternalChangeError{Path: w.path, Reason: fmt.Sprintf("it is %d bytes long, expected %d", size, w.size)}
	}
	if since := now.Sub(w.lastPathCheck); since >= 0 && since < pathCheckInterval && hasName {
		return nil
	}
	w.lastPathCheck = now
	current, err := segment.IdentifyPath(w.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &ExternalChangeError{Path: w.path, Reason: "the file was removed or renamed"}
	case err != nil:
		return &WriteError{Path: w.path, Offset: w.block.off, Err: err}
	case current != w.file.ID:
		return &ExternalChangeError{Path: w.path, Reason: "the file was replaced"}
	}
	return nil
}

// isOutOfSpace reports whether a write failed for lack of space.
func isOutOfSpace(err error) bool {
	return syserr.Is(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG) || errors.Is(err, io.ErrShortWrite)
}
