// SPDX-License-Identifier: Apache-2.0

package storage

import "golang.org/x/sys/unix"

// fileSystemOf returns the type of the file system that holds path, or "" if it is unknown.
func fileSystemOf(path string) string {
	var fs unix.Statfs_t
	if unix.Statfs(path, &fs) != nil {
		return ""
	}
	return unix.ByteSliceToString(fs.Fstypename[:])
}
