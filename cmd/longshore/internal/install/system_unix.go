// SPDX-License-Identifier: Apache-2.0

//go:build unix

package install

import (
	"io/fs"
	"os"

	"github.com/longshore-go/longshore/internal/base/filelock"
)

// flushAccess opens a file for Sync. A program cannot start while it is open for writing.
const flushAccess = os.O_RDONLY

func isExecutable(info fs.FileInfo) bool { return info.Mode()&0o111 != 0 }

// replace renames staged to path, which may be a running program.
func replace(path, staged string) error { return os.Rename(staged, path) }

// remove deletes path, which may be a running program.
func remove(path, _ string) error { return os.Remove(path) }

// tryLockDir locks dir until the returned file is closed, or returns filelock.ErrLocked.
func tryLockDir(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := filelock.Try(f, filelock.Exclusive); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}
