// SPDX-License-Identifier: Apache-2.0

package position

import (
	"fmt"
	"os"
	"time"
)

// pathCheckInterval is how often a tracker looks, when it writes, whether its file is
// still the one at its path.
const pathCheckInterval = time.Second

// RecreatedError says that a position was removed or replaced while it was in use,
// and was written anew.
type RecreatedError struct{ Path string }

func (e *RecreatedError) Error() string {
	return fmt.Sprintf("position %s was removed while in use and has been recreated; to reset the group, stop its reader before removing the file", e.Path)
}

// file is a position file in use.
type file struct {
	*os.File
	reopen    func() (*os.File, error) // opens and locks what is at its path now
	lastCheck time.Time
}

// detached reports whether something else or nothing is at the path.
func (f *file) detached(now time.Time) bool {
	if now.Sub(f.lastCheck) < pathCheckInterval {
		return false
	}
	f.lastCheck = now
	opened, err := f.Stat()
	if err != nil {
		return false // the write says what is wrong
	}
	current, err := os.Stat(f.Name())
	return os.IsNotExist(err) || err == nil && !os.SameFile(opened, current)
}

// recreateIfDetached goes on in the file at the path where the one that is open is lost, and
// reports whether it does. What a file there says is overwritten: this is the
// group's reader. t.mu is held.
func (t *Tracker) recreateIfDetached() (bool, error) {
	old, ok := t.store.disk.(*file)
	if !ok || !old.detached(time.Now()) {
		return false, nil
	}
	fail := func(err error) (bool, error) {
		old.lastCheck = time.Time{} // looked at again with the next write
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
	old.Close() //nolint:errcheck // nobody finds it any more
	t.store, t.needSnapshot = s, true
	return true, nil
}
