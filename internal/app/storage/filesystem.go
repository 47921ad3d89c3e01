// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"cmp"
	"os"
	"path/filepath"
)

// maxLinks ends a loop of symbolic links. Linux follows as many.
const maxLinks = 40

const (
	inMemory  = ", which is in memory, so a restart of the machine or container loses its messages; put it on a persistent disk, or use PostgreSQL"
	onNetwork = ", where SQLite's locks and write-ahead log are unreliable, so the file can be corrupted; put it on a local disk, or use PostgreSQL"
)

// fileSystemRisks describes the file systems on which a SQLite journal can lose or expose messages.
var fileSystemRisks = map[string]string{
	"overlayfs": "overlayfs, so replacing the container loses its messages; put it on a persistent volume, or use PostgreSQL",
	"tmpfs":     "tmpfs" + inMemory,
	"ramfs":     "ramfs" + inMemory,
	"nfs":       "NFS" + onNetwork,
	"smbfs":     "SMB" + onNetwork,
	"no-acl":    "a file system without access lists, such as FAT, so every user can read it; put it on an NTFS volume, or use PostgreSQL",
}

// FileSystemRisk explains why the file system of the SQLite journal at path is unsuitable, and gives the fix.
// It returns "" if no risk is known. The journal need not exist.
func FileSystemRisk(path string) string {
	path = followLinks(path)
	// Check the directory too. It holds the write-ahead log, even if the file is a mount of its own.
	dir, _ := filepath.Split(path)
	if risk := cmp.Or(fileSystemRisks[fileSystemOf(path)], fileSystemRisks[fileSystemOf(dir+".")]); risk != "" {
		return "the SQLite journal is on " + risk
	}
	return ""
}

// followLinks returns the path that a symbolic link leads to, even if no file is there. It does not
// clean paths, because ".." after a link to a directory means the parent of the link's target.
func followLinks(path string) string {
	for range maxLinks {
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			dir, _ := filepath.Split(path)
			target = dir + target
		}
		path = target
	}
	return path
}
