// SPDX-License-Identifier: Apache-2.0

package install

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/filelock"
	"github.com/longshore-go/longshore/internal/base/osfile"
)

const (
	// flushAccess opens a file for Sync, which Windows allows only to a writer.
	flushAccess = os.O_WRONLY
	// retiredPrefix starts the name of a program that was running when it was replaced or removed. Windows can
	// rename a running program, but not delete or overwrite it.
	retiredPrefix = ".longshore-old-"
	// dirLockName is the file that exists while its directory is locked.
	dirLockName = ".longshore-busy"
)

// isExecutable reports true, because a file's mode says nothing about executing it.
func isExecutable(fs.FileInfo) bool { return true }

// replace renames staged to path, which may be a running program.
func replace(path, staged string) error {
	dir := filepath.Dir(path)
	defer deleteRetired(dir)
	if os.Rename(staged, path) == nil {
		return nil
	}
	retired, err := retire(path, dir)
	if err != nil { // path may be missing, while a virus scanner has staged open
		return osfile.Rename(staged, path)
	}
	if err := osfile.Rename(staged, path); err != nil {
		return errors.Join(err, osfile.Rename(retired, path))
	}
	return nil
}

// remove deletes path. If it is a running program, it stays in dir until a later change there.
func remove(path, dir string) error {
	defer deleteRetired(dir)
	_, err := retire(path, dir)
	return err
}

func retire(path, dir string) (retired string, _ error) {
	retired = filepath.Join(dir, retiredPrefix+rand.Text())
	return retired, osfile.Rename(path, retired)
}

// deleteRetired deletes the retired programs that are no longer running.
func deleteRetired(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), retiredPrefix) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// tryLockDir locks dir until the returned file is closed, or returns filelock.ErrLocked. Windows cannot lock a
// directory, so the lock is a file that nobody else can open. Closing it deletes it, even in a crash.
func tryLockDir(dir string) (*os.File, error) {
	path := filepath.Join(dir, dirLockName)
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}
	h, err := windows.CreateFile(name, windows.GENERIC_WRITE, 0, nil, windows.OPEN_ALWAYS, windows.FILE_FLAG_DELETE_ON_CLOSE, 0)
	if errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		return nil, filelock.ErrLocked
	}
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(h), path), nil
}
