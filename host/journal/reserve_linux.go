// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
	sqlite3 "modernc.org/sqlite/lib"
)

const (
	// allocateStep is the size of one fallocate call. It is small: an oversized call may allocate nothing.
	allocateStep = 64 << 10
	// statBlockSize is the unit of Stat_t.Blocks.
	statBlockSize = 512
)

// allocate gives f at least size bytes of disk space, without changing its length or contents. On a
// full disk it takes what fits and fails. It does nothing if the file system cannot allocate ahead.
func allocate(f *os.File, size int64) error {
	fd := int(f.Fd())
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return err
	}
	allocated := max(stat.Size, stat.Blocks*statBlockSize)
	for offset := allocated - allocated%allocateStep; offset < size; {
		switch err := unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, offset, allocateStep); {
		case err == nil:
			offset += allocateStep
		case resultCode(err) == sqlite3.SQLITE_FULL:
			return err
		case !errors.Is(err, unix.EINTR):
			return nil
		}
	}
	return nil
}
