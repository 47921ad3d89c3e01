// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// datasync syncs a file's data and size to disk.
func datasync(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
