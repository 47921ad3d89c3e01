// SPDX-License-Identifier: Apache-2.0

package filetest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/windows"
)

// PublicDir returns a temporary directory that does not make its files private. They inherit access for everyone.
func PublicDir(tb testing.TB) string {
	tb.Helper()
	dir := tb.TempDir()
	descriptor, err := windows.SecurityDescriptorFromString("D:(A;OICI;FA;;;WD)")
	if err != nil {
		tb.Fatal(err)
	}
	list, _, err := descriptor.DACL()
	if err != nil {
		tb.Fatal(err)
	}
	if err := windows.SetNamedSecurityInfo(dir, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION, nil, nil, list, nil); err != nil {
		tb.Fatal(err)
	}
	return dir
}

// IsPrivate reports whether the access list of a file or directory names this user, and nobody else but
// the system and administrators.
func IsPrivate(tb testing.TB, path string) bool {
	tb.Helper()
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		tb.Fatal(err)
	}
	descriptor, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		tb.Fatal(err)
	}
	list, _, err := descriptor.DACL()
	if err != nil || list == nil { // without a list, everyone has access
		return false
	}
	hasUser := false
	for i := range uint32(list.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &entry); err != nil {
			tb.Fatal(err)
		}
		switch who := (*windows.SID)(unsafe.Pointer(&entry.SidStart)); {
		case who.Equals(user.User.Sid):
			hasUser = true
		case !who.IsWellKnown(windows.WinLocalSystemSid) && !who.IsWellKnown(windows.WinBuiltinAdministratorsSid):
			return false
		}
	}
	return hasUser
}

// RemoveLocked removes a file, or a directory with its files, although they are open and locked.
// It moves the files away, because Wine keeps a locked file's name until the file is closed.
func RemoveLocked(tb testing.TB, path string) {
	tb.Helper()
	err := filepath.WalkDir(path, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return os.Rename(name, filepath.Join(tb.TempDir(), entry.Name()))
	})
	if err := errors.Join(err, os.RemoveAll(path)); err != nil {
		tb.Fatal(err)
	}
}
