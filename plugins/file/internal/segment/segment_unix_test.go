// SPDX-License-Identifier: Apache-2.0

//go:build unix

package segment

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSymlinksResolveToOnePath(t *testing.T) {
	dir := folder(t)
	path := filepath.Join(dir, "real", "orders.ss")
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	for link, to := range map[string]string{"folder": "real", "file.ss": path, "dangling.ss": filepath.Join(dir, "real", "none.ss")} {
		if err := os.Symlink(to, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := Resolve(filepath.Join(dir, "folder", "orders.ss")); err != nil || got != path {
		t.Errorf("before the file exists: got %s, %v", got, err)
	}
	touch(t, path, RotatedPath(path, 1))
	for _, name := range []string{"folder/orders.ss", "file.ss", "real/../real/orders.ss"} {
		if got, err := Resolve(filepath.Join(dir, name)); err != nil || got != path {
			t.Errorf("%s: got %s, %v, want %s", name, got, err, path)
		}
		got, err := List(filepath.Join(dir, name))
		if err != nil || len(got) != 2 || got[0].Path != RotatedPath(path, 1) || got[1].Path != path {
			t.Errorf("%s: list is %v, %v", name, got, err)
		}
	}
	if _, err := Resolve(filepath.Join(dir, "dangling.ss")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("link to nothing: got %v", err)
	}
	t.Chdir(dir)
	if got, err := Resolve("real/orders.ss"); err != nil || got != path {
		t.Errorf("relative: got %s, %v", got, err)
	}
}

func TestPipesAndLinksAreRefused(t *testing.T) {
	dir := folder(t)
	pipe, link := filepath.Join(dir, "pipe.ss"), filepath.Join(dir, "link.ss")
	if err := errors.Join(unix.Mkfifo(pipe+LockSuffix, 0o600), os.Symlink("elsewhere", link+LockSuffix)); err != nil {
		t.Fatal(err)
	}
	checkNotStream(t, pipe+LockSuffix)
	checkLockNameTaken(t, pipe)
	checkLockNameTaken(t, link)
}

// otherName returns another path to an existing file.
func otherName(t *testing.T, path string) string {
	t.Helper()
	link := filepath.Join(folder(t), "link.ss")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	return link
}
