// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/longshore-go/longshore/internal/base/filelock"
	"github.com/longshore-go/longshore/internal/base/osfile"
)

const (
	lockSuffix = ".lock"
	// lockWait is how long Open waits for the lock. It allows for hostRunning, which
	// holds the lock briefly, and for a killed host that is still exiting.
	lockWait = 500 * time.Millisecond
	lockPoll = 10 * time.Millisecond
)

// lockHost takes the exclusive lock that keeps a second host from opening the journal.
// The kernel releases it when the process dies. Go opens files close-on-exec, so
// plugins do not inherit it. The lock file is never removed, because two hosts could
// then lock different files of the same name.
func lockHost(path string) (*os.File, error) {
	f, err := osfile.OpenPrivate(path+lockSuffix, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(lockWait)
	for {
		err := tryLock(f, filelock.Exclusive)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, ErrInUse) || time.Now().After(deadline) {
			return nil, errors.Join(err, f.Close())
		}
		time.Sleep(lockPoll)
	}
}

// hostRunning reports whether a host holds the lock.
func hostRunning(path string) (bool, error) {
	f, err := os.Open(path + lockSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if err = tryLock(f, filelock.Shared); errors.Is(err, ErrInUse) {
		return true, f.Close()
	}
	return false, errors.Join(err, unlock(f))
}

// unlock releases the lock before closing f, because a child process shares the lock
// between fork and exec.
func unlock(f *os.File) error { return errors.Join(filelock.Unlock(f), f.Close()) }

func tryLock(f *os.File, kind filelock.Kind) error {
	err := filelock.Try(f, kind)
	if errors.Is(err, filelock.ErrLocked) {
		return ErrInUse
	}
	if err != nil {
		return fmt.Errorf("lock %s: %w: use a local file system", f.Name(), err)
	}
	return nil
}

// clearUnusedLock empties the lock file unless a host holds it. A host that crashes leaves its problem
// list in that file.
func clearUnusedLock(path string) error {
	f, err := os.OpenFile(path+lockSuffix, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err = tryLock(f, filelock.Shared); errors.Is(err, ErrInUse) {
		return f.Close()
	}
	return errors.Join(err, f.Truncate(0), unlock(f))
}
