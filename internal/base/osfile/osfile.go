// SPDX-License-Identifier: Apache-2.0

// Package osfile gives files the same behaviour on Unix and Windows, where package os does not.
//
// A file that this package opens can be renamed or removed while it is open. A private file has mode 0600 on Unix.
// On Windows it has an access list for its user, the system and administrators, which correspond to root.
package osfile

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/syserr"
)

// ErrBusy matches an error that lasts only while another program, such as a backup, has the file open. It occurs
// only on Windows, which does not tell it apart from a denied rename or removal. Check for it before [fs.ErrPermission].
var ErrBusy = errors.New("another program may have the file open")

// Open is like [os.Open].
func Open(path string) (*os.File, error) { return OpenFile(path, os.O_RDONLY, 0) }

// OpenFile is like [os.OpenFile]. On Windows it ignores perm, and a new file inherits its directory's access list.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	return openFile(path, flag, perm)
}

// OpenPrivate is like [OpenFile], but a file that it creates is private.
func OpenPrivate(path string, flag int) (*os.File, error) { return openPrivate(path, flag) }

// OpenLike is like [OpenFile], but a file that it creates has the permissions of model.
func OpenLike(path string, flag int, model *os.File) (*os.File, error) {
	return openLike(path, flag, model)
}

// CreateUnnamed creates a private file that disappears when it is closed, even after a crash.
// Until CreateUnnamed returns, the file is in dir and its name starts with prefix.
func CreateUnnamed(dir, prefix string) (*os.File, error) {
	f, err := OpenPrivate(filepath.Join(dir, prefix+rand.Text()), os.O_RDWR|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return nil, err
	}
	if err := Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// MakePrivate makes an existing file private.
func MakePrivate(path string) error { return makePrivate(path) }

// Stat is like [os.Stat]. A file that is being removed does not exist.
func Stat(path string) (fs.FileInfo, error) { return stat(path) }

// Rename is like [os.Rename]. Windows cannot replace an open file, or rename one that another program has opened in
// the usual way. Rename waits half a second for that program, and then fails with [ErrBusy].
func Rename(from, to string) error { return rename(from, to) }

// Remove is like [os.Remove]. It frees the name at once, even if the file is open, where the file system can.
// It waits for another program as [Rename] does.
func Remove(path string) error { return remove(path) }

// SyncDir writes a directory's entries to disk, if its file system can.
func SyncDir(dir string) error {
	d, err := openDirToSync(dir)
	if err != nil {
		return err
	}
	err = d.Sync()
	if syserr.Is(err, syscall.EINVAL) {
		err = nil
	}
	return errors.Join(err, d.Close())
}

// Writable returns the system's error if this user cannot write to a file or directory. It does not affect locks.
func Writable(path string) error { return writable(path) }

// WritableDir is like [Writable], but also fails if dir is not a directory.
func WritableDir(dir string) error { return writableDir(dir) }

// URI returns the file: URI of an absolute path, with an encoded query.
func URI(path, query string) string {
	path = filepath.ToSlash(path)
	if !strings.HasPrefix(path, "/") { // a drive letter would be read as a host name
		path = "/" + path
	}
	return (&url.URL{Scheme: "file", Path: path, RawQuery: query}).String()
}

// CheckName returns an error if this system reserves a file name, or a character in it.
// The error's text starts with a verb, and the caller adds the name.
func CheckName(name string) error { return checkName(name) }
