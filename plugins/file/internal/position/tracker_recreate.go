// SPDX-License-Identifier: Apache-2.0

package position

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

// pathCheckInterval is the minimum time between checks that the position file is still
// at its path. Only saves trigger the check.
const pathCheckInterval = time.Second

// RecreatedError reports that a position file was removed or replaced while in use, and
// that the tracker has recreated it.
type RecreatedError struct{ Path string }

func (e *RecreatedError) Error() string {
	return fmt.Sprintf("position %s was removed while in use and has been recreated; to reset the group, stop its reader before removing the file", e.Path)
}

// file is an open, locked position file.
type file struct {
	*os.File
	reopen    func() (*os.File, error) // opens and locks whichever file is currently at the path
	lastCheck time.Time
}

// Sync also syncs the directory entries that openFile may have created. It skips a
// directory that this process may not read.
func (f *file) Sync() error {
	if err := f.File.Sync(); err != nil {
		return err
	}
	groupDir := filepath.Dir(f.Name())
	groupsDir := filepath.Dir(groupDir)
	for _, dir := range []string{groupDir, groupsDir, filepath.Dir(groupsDir)} {
		if err := osfile.SyncDir(dir); err != nil && !errors.Is(err, os.ErrPermission) {
			return err
		}
	}
	return nil
}

// isRemovedOrReplaced reports whether the file was removed or replaced. It checks at most once per
// pathCheckInterval.
func (f *file) isRemovedOrReplaced(now time.Time) bool {
	if now.Sub(f.lastCheck) < pathCheckInterval {
		return false
	}
	f.lastCheck = now
	opened, err := f.Stat()
	if err != nil {
		return false // let the write report the error
	}
	current, err := osfile.Stat(f.Name())
	return os.IsNotExist(err) || err == nil && !os.SameFile(opened, current)
}

// recreateIfRemoved reopens the path if the position file was removed or replaced, and
// reports whether it did. The next write overwrites any state in the new file, because
// this tracker has the group's current position. The caller holds t.mu.
func (t *Tracker) recreateIfRemoved() (bool, error) {
	old, ok := t.store.disk.(*file)
	if !ok || !old.isRemovedOrReplaced(time.Now()) {
		return false, nil
	}
	fail := func(err error) (bool, error) {
		old.lastCheck = time.Time{} // check again on the next write
		t.needSnapshot = true
		return false, err
	}
	f, err := old.reopen()
	if err != nil {
		return fail(err)
	}
	s := store{disk: &file{File: f, reopen: old.reopen, lastCheck: old.lastCheck}, path: t.store.path}
	if _, err := s.load(); err != nil {
		f.Close() //nolint:errcheck // nothing was written
		return fail(err)
	}
	old.Close() //nolint:errcheck // the file is no longer at its path
	t.store, t.needSnapshot, t.needSync = s, true, true
	return true, nil
}
