// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// SyncDir syncs the directory that contains path.
func SyncDir(path string) error {
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	err = d.Sync()
	if errors.Is(err, syscall.EINVAL) { // some file systems cannot sync a directory
		err = nil
	}
	return errors.Join(err, d.Close())
}
