// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/base/syserr"
)

const (
	// minFileSize is SQLite's smallest page size. SQLite would treat some shorter files
	// as empty and overwrite them.
	minFileSize = 512
	// maxCheckedSize is the largest file whose structure Open checks. The check reads
	// the whole file, so it would slow down startup for a larger one.
	maxCheckedSize = 32 << 20
)

// create makes an empty file unless one exists. It must not open an existing file, because closing
// any descriptor of a file drops this process's SQLite locks on that file.
func create(path string) error {
	_, name := filepath.Split(path)
	if name == "" {
		return errors.New("the path names a directory: add a file name, such as retries.db")
	}
	if err := osfile.CheckName(name); err != nil {
		return fmt.Errorf("the name %w: use a name such as retries.db", err)
	}
	if _, err := os.Lstat(path); err == nil {
		return nil
	}
	if err := checkNoLog(path); err != nil {
		return err
	}
	f, err := osfile.OpenPrivate(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: create the directory %s", errors.Unwrap(err), filepath.Dir(path))
	case syserr.Is(err, syscall.ENOSPC):
		return err
	case err != nil:
		return fmt.Errorf("%w: use a directory that this user can write to", errors.Unwrap(err))
	}
	return f.Close()
}

// checkNoLog returns an error if a write-ahead log exists but its database is missing
// or empty. SQLite would delete such a log.
func checkNoLog(path string) error {
	if fileSize(path+"-wal") > 0 && fileSize(path) == 0 {
		return fmt.Errorf("the file is missing or empty, but its log remains: restore the file, or remove %s-wal to start with an empty journal", path)
	}
	return nil
}

func fileSize(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// resolveWritablePath returns the absolute path without symbolic links, so that all
// names of a journal use the same lock file. It fails if the journal's files are not
// writable.
func resolveWritablePath(path string) (string, error) {
	path, err := filepath.EvalSymlinks(path)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return "", fmt.Errorf("%w: check the path", err)
	}
	dir := filepath.Dir(path)
	for _, name := range []string{path, path + "-wal", path + "-shm", path + lockSuffix, dir} {
		info, err := osfile.Stat(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return "", err
		case name != dir && !info.Mode().IsRegular():
			return "", fmt.Errorf("%s is not a regular file: use a path such as retries.db", name)
		case hasReadOnlyMode(info) || isWriteDenied(osfile.Writable(name)): // check the mode too, because Writable always succeeds for root
			return "", fmt.Errorf("%s is read-only for this user: make it writable, or run as its owner", name)
		}
	}
	return path, nil
}

func isWriteDenied(err error) bool {
	return errors.Is(err, fs.ErrPermission) || syserr.Is(err, syscall.EROFS)
}

// inspectFile returns a file's schema version without modifying the file. It checks the
// structure of files up to checkSize bytes.
func inspectFile(path string, checkSize int64) (version int, err error) {
	size := fileSize(path)
	if size == 0 {
		return 0, checkNoLog(path)
	}
	if size < minFileSize {
		return 0, errNotJournal
	}
	options := fmt.Sprintf("mode=ro&_pragma=busy_timeout(%d)", busyTimeout.Milliseconds())
	if _, err := os.Stat(path + "-wal"); err != nil {
		options += immutable // otherwise SQLite creates a -wal file, even beside a file that is then refused
	}
	d, err := connect(path, options)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, d.close()) }()
	if version, err = d.version(); err != nil || size > checkSize {
		return version, err
	}
	var result string
	if err = d.queryRow("PRAGMA quick_check(1)", nil, &result); err == nil && result != "ok" {
		err = errCorrupt
	}
	return version, err
}
