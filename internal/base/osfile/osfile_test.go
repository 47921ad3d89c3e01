// SPDX-License-Identifier: Apache-2.0

package osfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAnOpenFileCanBeRenamedAndRemoved(t *testing.T) {
	path := filetest.Temp(t, "a", "text")
	f, err := Open(path)
	check(t, err)
	defer f.Close()
	check(t, Rename(path, path+".old"))
	check(t, Remove(path+".old"))
	if _, err := Stat(path + ".old"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after the removal: got %v", err)
	}
	if err := Remove(path); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), path) {
		t.Errorf("remove a missing file: got %v", err)
	}
	if text, err := io.ReadAll(f); string(text) != "text" {
		t.Errorf("read %q, %v", text, err)
	}
	check(t, SyncDir(filepath.Dir(path)))
}

func TestOpenFileTakesTheFlagsOfPackageOS(t *testing.T) {
	for flag, want := range map[int]string{os.O_RDWR: "xbc", os.O_WRONLY | os.O_CREATE: "xbc", os.O_WRONLY | os.O_APPEND: "abcx", os.O_WRONLY | os.O_TRUNC: "x"} {
		path := filetest.Temp(t, "a", "abc")
		f, err := OpenFile(path, flag, 0o644)
		check(t, err)
		_, err = f.WriteString("x")
		check(t, errors.Join(err, f.Close()))
		if got := filetest.Text(t, path); got != want {
			t.Errorf("flag %#x: got %q, want %q", flag, got, want)
		}
	}
	path := filetest.Temp(t, "a", "")
	if _, err := OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644); !errors.Is(err, fs.ErrExist) {
		t.Errorf("create an existing file: got %v", err)
	}
	if _, err := OpenFile(filepath.Dir(path), os.O_RDWR, 0); !errors.Is(err, syscall.EISDIR) {
		t.Errorf("write to a directory: got %v", err)
	}
}

func TestPrivateFilesInAPublicDirectory(t *testing.T) {
	t.Chdir(filetest.PublicDir(t))
	const create = os.O_RDWR | os.O_CREATE
	private, err := OpenPrivate("private", create)
	check(t, err)
	defer private.Close()
	like, err := OpenLike("like", create, private)
	check(t, err)
	check(t, like.Close())
	filetest.Write(t, "changed", "")
	check(t, os.Chmod("changed", 0o644))
	if filetest.IsPrivate(t, "changed") {
		t.Error("an ordinary file is private")
	}
	check(t, MakePrivate("changed"))
	for _, name := range []string{"private", "like", "changed"} {
		if !filetest.IsPrivate(t, name) {
			t.Errorf("%s is not private", name)
		}
	}
}

func TestAnUnnamedFileLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	f, err := CreateUnnamed(dir, "spool")
	check(t, err)
	defer f.Close()
	_, err = f.WriteString("x")
	check(t, err)
	if names := filetest.Names(t, dir); len(names) > 0 {
		t.Errorf("the directory holds %q", names)
	}
}

func TestWritable(t *testing.T) {
	path := filetest.Temp(t, "a", "")
	check(t, Writable(path))
	check(t, WritableDir(filepath.Dir(path)))
	if err := WritableDir(path); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file as a directory: got %v", err)
	}
	if err := WritableDir(path + ".missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing directory: got %v", err)
	}
}
