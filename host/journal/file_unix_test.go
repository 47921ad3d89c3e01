// SPDX-License-Identifier: Apache-2.0

//go:build unix

package journal

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSecondHostIsRefusedEvenThroughALink(t *testing.T) {
	j, link := openAt(t, tempPath(t)), tempPath(t)
	add(j, entry("a", 0))
	claim(j, 0, 1)
	check(t, os.Symlink(j.db.path, link))
	_, err := Open(link)
	equal(t, err, ErrInUse)
	errorContains(t, err, link)
	equal(t, claim(j, 0, 1), nil) // the first host's claim is still valid
}

func TestReadOnlyDirectoryIsRefused(t *testing.T) {
	checkRefusedAndUnchanged(t, func(p string) error { return os.Chmod(filepath.Dir(p), 0o500) }, "read-only")
}

// oddNames returns file names that have a meaning in SQLite's URIs.
func oddNames() []string { return []string{"a b?mode=ro&c#d%41%é.db", ":memory:", "file:x"} }
