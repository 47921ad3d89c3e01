// SPDX-License-Identifier: Apache-2.0

package storage

import "golang.org/x/sys/unix"

// fileSystemOf returns the type of the file system that holds path, or "" if it is unknown.
func fileSystemOf(path string) string {
	var fs unix.Statfs_t
	if unix.Statfs(path, &fs) != nil {
		return ""
	}
	switch uint32(fs.Type) { // the field is an int32 on 32-bit systems, where some of these numbers are negative
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "overlayfs"
	case unix.TMPFS_MAGIC:
		return "tmpfs"
	case unix.RAMFS_MAGIC:
		return "ramfs"
	case unix.NFS_SUPER_MAGIC:
		return "nfs"
	case unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
		return "smbfs"
	}
	return ""
}
