// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

const (
	// appendFlags omits O_APPEND, because such a handle cannot truncate its file. [File.Write] appends instead.
	appendFlags = os.O_RDWR
	nonBlocking = 0
)

// Write appends b to the file.
func (f *File) Write(b []byte) (int, error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	var n uint32
	atEnd := windows.Overlapped{Offset: math.MaxUint32, OffsetHigh: math.MaxUint32}
	closedErr := raw.Control(func(fd uintptr) { err = windows.WriteFile(windows.Handle(fd), b, &n, &atEnd) })
	if err == nil && int(n) < len(b) {
		err = cmp.Or(closedErr, io.ErrShortWrite)
	}
	if err != nil {
		return int(n), &fs.PathError{Op: "write", Path: f.Name(), Err: err}
	}
	return len(b), nil
}

// openNoFollow opens a file. It fails with ELOOP for a symbolic link.
func openNoFollow(path string, flags int) (*os.File, error) {
	if fi, err := os.Lstat(path); err == nil && fi.Mode()&fs.ModeSymlink != 0 {
		return nil, &fs.PathError{Op: "open", Path: path, Err: syscall.ELOOP}
	}
	return osfile.OpenFile(path, flags, 0)
}

// Measure returns the size of the open file fd, and whether it still has a name. It does not allocate.
func Measure(fd uintptr) (size int64, hasName bool, err error) {
	var info windows.ByHandleFileInformation
	err = windows.GetFileInformationByHandle(windows.Handle(fd), &info)
	return int64(info.FileSizeHigh)<<32 | int64(info.FileSizeLow), info.NumberOfLinks > 0, err
}

// Identify returns the identity of an open file.
func Identify(f *os.File) (ID, error) {
	var info windows.ByHandleFileInformation
	if err := windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info); err != nil {
		return ID{}, fmt.Errorf("stat %s: %w", f.Name(), err)
	}
	return ID{Dev: uint64(info.VolumeSerialNumber), Inode: uint64(info.FileIndexHigh)<<32 | uint64(info.FileIndexLow)}, nil
}

// IdentifyPath returns the identity of the file at path. If the file is missing, the
// error wraps fs.ErrNotExist.
func IdentifyPath(path string) (ID, error) {
	f, err := osfile.Open(path)
	if err != nil {
		return ID{}, err
	}
	id, err := Identify(f)
	return id, errors.Join(err, f.Close())
}
