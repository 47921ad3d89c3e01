// SPDX-License-Identifier: Apache-2.0

package storage

import "golang.org/x/sys/windows"

// fileSystemOf returns the key in fileSystemRisks of the volume that holds path, or "" if there is none.
func fileSystemOf(path string) string {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return ""
	}
	volume := make([]uint16, windows.MAX_LONG_PATH)
	if windows.GetVolumePathName(name, &volume[0], windows.MAX_LONG_PATH) != nil {
		return ""
	}
	switch windows.GetDriveType(&volume[0]) {
	case windows.DRIVE_REMOTE:
		return "smbfs"
	case windows.DRIVE_RAMDISK:
		return "ramfs"
	}
	var flags uint32
	if windows.GetVolumeInformation(&volume[0], nil, 0, nil, nil, &flags, nil, 0) == nil && flags&windows.FILE_PERSISTENT_ACLS == 0 {
		return "no-acl"
	}
	return ""
}
