// SPDX-License-Identifier: Apache-2.0

//go:build unix

package segment

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

const (
	appendFlags = os.O_RDWR | os.O_APPEND
	nonBlocking = unix.O_NONBLOCK
)

// openNoFollow opens a file without blocking. It fails with ELOOP for a symbolic link.
func openNoFollow(path string, flags int) (*os.File, error) {
	return os.OpenFile(path, flags|unix.O_NOFOLLOW|nonBlocking, 0o644)
}

// Measure returns the size of the open file fd, and whether it still has a name. It does not allocate.
func Measure(fd uintptr) (size int64, hasName bool, err error) {
	var st unix.Stat_t
	err = retryEINTR(func() error { return unix.Fstat(int(fd), &st) })
	return st.Size, st.Nlink > 0, err
}

// Identify returns the identity of an open file.
func Identify(f *os.File) (ID, error) {
	var st unix.Stat_t
	if err := retryEINTR(func() error { return unix.Fstat(int(f.Fd()), &st) }); err != nil {
		return ID{}, fmt.Errorf("stat %s: %w", f.Name(), err)
	}
	return idOf(&st), nil
}

// IdentifyPath returns the identity of the file at path. If the file is missing, the
// error wraps fs.ErrNotExist.
func IdentifyPath(path string) (ID, error) {
	var st unix.Stat_t
	if err := retryEINTR(func() error { return unix.Stat(path, &st) }); err != nil {
		return ID{}, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	return idOf(&st), nil
}

func idOf(st *unix.Stat_t) ID { return ID{Dev: toUint64(st.Dev), Inode: st.Ino} }

// toUint64 converts a device number, whose type depends on the platform.
func toUint64[T int32 | uint32 | uint64](n T) uint64 { return uint64(n) }

// retryEINTR repeats a system call until no signal interrupts it.
func retryEINTR(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
