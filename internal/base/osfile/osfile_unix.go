// SPDX-License-Identifier: Apache-2.0

//go:build unix

package osfile

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// TempDirVariable is the environment variable that sets [os.TempDir].
const TempDirVariable = "TMPDIR"

func openFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(path, flag, perm)
}

func openPrivate(path string, flag int) (*os.File, error) { return os.OpenFile(path, flag, 0o600) }

func openLike(path string, flag int, model *os.File) (*os.File, error) {
	info, err := model.Stat()
	if err != nil {
		return nil, err
	}
	return os.OpenFile(path, flag, info.Mode().Perm())
}

func makePrivate(path string) error              { return os.Chmod(path, 0o600) }
func stat(path string) (fs.FileInfo, error)      { return os.Stat(path) }
func rename(from, to string) error               { return os.Rename(from, to) }
func remove(path string) error                   { return os.Remove(path) }
func openDirToSync(dir string) (*os.File, error) { return os.Open(dir) }
func writable(path string) error                 { return unix.Access(path, unix.W_OK) }
func writableDir(dir string) error               { return writable(dir + "/.") }
func checkName(string) error                     { return nil }
