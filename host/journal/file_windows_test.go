// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

const killedStatus = "exit status 1"

// oddNames returns file names that have a meaning in SQLite's URIs.
func oddNames() []string { return []string{"a b&mode=ro#d%41%é.db"} }

func TestReservedNamesAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{":memory:", "file:x", "a?.db", "nul", "aux.db", "retries."} {
		_, err := Open(name)
		errorContains(t, err, "Windows", "use a name such as retries.db")
	}
	equal(t, filetest.Names(t, "."), nil)
}

func TestSecondHostIsRefusedUnderAnotherSpelling(t *testing.T) {
	path := tempPath(t)
	openAt(t, path)
	for _, other := range []string{strings.ToUpper(path), filepath.ToSlash(path), `\\?\` + path} {
		_, err := Open(other)
		equal(t, err, ErrInUse)
	}
}

func TestReadOnlyAttributeOfTheDirectoryIsIgnored(t *testing.T) {
	path := tempPath(t)
	check(t, os.Chmod(filepath.Dir(path), 0o500))
	defer os.Chmod(filepath.Dir(path), 0o700)
	equal(t, add(openAt(t, path), entry("a", 0)), []string{"1"})
}

func TestSideFilesOfAnotherProgramBecomePrivate(t *testing.T) {
	path := filepath.Join(filetest.PublicDir(t), "retries.db")
	check(t, openAt(t, path).Close())
	filetest.Write(t, path+"-wal", "")
	equal(t, filetest.IsPrivate(t, path+"-wal"), false)
	openAt(t, path)
	equal(t, filetest.IsPrivate(t, path+"-wal"), true)
}
