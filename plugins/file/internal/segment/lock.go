// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/filelock"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/base/syserr"
)

// LockSuffix is appended to a stream's path to name its lock file.
const LockSuffix = ".lock"

// Size limits, in bytes, for a lock file and for the owner name in it.
const (
	maxLockFileSize = 4096
	maxOwnerLen     = 1024
)

// Lock is the exclusive right to write a path. The system releases it
// when the process exits. The lock file's contents only identify the holder, and a
// stale file does not block the next writer.
type Lock struct {
	file *os.File
	path string
}

// LockedError reports that another writer holds a path's lock.
type LockedError struct {
	Path  string
	Owner string // the holder's name, or "" if unknown
	PID   int    // the holder's process id, or 0 if unknown
}

// Error implements error.
func (e *LockedError) Error() string {
	who := "another process"
	if e.PID != 0 {
		who = "process " + strconv.Itoa(e.PID)
	}
	if e.Owner != "" {
		who = e.Owner + " (" + who + ")"
	}
	return fmt.Sprintf("%s is locked by %s: a path has one writer; stop that one or use another path", e.Path, who)
}

// NameTakenError reports that an unrelated file has a name that the transport needs.
type NameTakenError struct{ Path string }

// Error implements error.
func (e *NameTakenError) Error() string {
	return fmt.Sprintf("%s was not created by longshore, which needs that file name: move it away", e.Path)
}

// AcquireLock locks path without waiting, and writes the process id and owner to
// path.lock. The directory must exist. It returns a *LockedError if this or another
// process holds the lock, and a *NameTakenError if path.lock is not a lock file.
func AcquireLock(path, owner string) (*Lock, error) {
	real, err := Resolve(path)
	if err != nil {
		return nil, err
	}
	for {
		l, err := tryAcquire(real, owner)
		if _, locked := errors.AsType[*LockedError](err); locked {
			return nil, err // the error already includes the path
		}
		if err != nil {
			return nil, fmt.Errorf("lock %s: %w", path, err)
		}
		if l != nil {
			return l, nil
		}
	}
}

// tryAcquire makes one attempt to lock path. It returns nil, nil if the previous holder
// removed the lock file meanwhile, and the caller should retry.
func tryAcquire(path, owner string) (*Lock, error) {
	name := path + LockSuffix
	f, err := openNoFollow(name, os.O_RDWR|os.O_CREATE)
	if syserr.Is(err, syscall.EISDIR, syscall.ELOOP) {
		return nil, &NameTakenError{Path: name}
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, cmp.Or(checkUnwritableLockFile(path, name), err)
	}
	if err != nil {
		return nil, err
	}
	if err := flock(f, path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	l := &Lock{file: f, path: name}
	atPath, err := l.stillAtPath()
	if err != nil || !atPath {
		return nil, errors.Join(err, f.Close())
	}
	valid, err := isLockFile(f)
	if err == nil && !valid {
		err = &NameTakenError{Path: name}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	// Overwrite first and truncate afterwards, so that a concurrent reader always sees
	// a complete process id.
	owner = owner[:min(len(owner), maxOwnerLen)]
	text := strconv.Itoa(os.Getpid()) + "\n" + strings.ReplaceAll(owner, "\n", " ") + "\n"
	if _, err = f.WriteAt([]byte(text), 0); err == nil {
		err = f.Truncate(int64(len(text)))
	}
	// The contents are only informative, so a full disk does not prevent locking.
	if err != nil && !syserr.Is(err, syscall.ENOSPC, syscall.EDQUOT) {
		return nil, errors.Join(err, f.Close())
	}
	return l, nil
}

// flock locks f, the lock file of path, without blocking.
func flock(f *os.File, path string) error {
	err := filelock.Try(f, filelock.Exclusive)
	if !errors.Is(err, filelock.ErrLocked) {
		return err
	}
	locked := &LockedError{Path: path}
	locked.PID, locked.Owner = readHolder(f)
	return locked
}

// checkUnwritableLockFile handles a lock file that this user cannot write. It returns a
// *LockedError if the lock is held, and nil if it is free or cannot be checked.
func checkUnwritableLockFile(path, name string) error {
	f, err := openNoFollow(name, os.O_RDONLY)
	if err == nil {
		err = errors.Join(flock(f, path), f.Close()) // Close releases the lock if flock acquired it
	}
	if locked, ok := errors.AsType[*LockedError](err); ok {
		return locked
	}
	return nil
}

// isLockFile reports whether f looks like a lock file, which starts with a process id.
// It also accepts an empty file, which is new, and a file of zeros, which a power
// failure can leave.
func isLockFile(f *os.File) (bool, error) {
	if fi, err := f.Stat(); err != nil || !fi.Mode().IsRegular() || fi.Size() > maxLockFileSize {
		return false, err
	}
	b, err := io.ReadAll(io.NewSectionReader(f, 0, maxLockFileSize))
	if err != nil || len(bytes.Trim(b, "\x00")) == 0 {
		return err == nil, err
	}
	number, _, _ := bytes.Cut(b, []byte("\n"))
	return len(number) > 0 && len(bytes.Trim(number, "0123456789")) == 0, nil
}

// readHolder returns the holder recorded in a lock file, or zero values.
func readHolder(f *os.File) (pid int, owner string) {
	b, err := io.ReadAll(io.NewSectionReader(f, 0, maxLockFileSize))
	if err != nil {
		return 0, ""
	}
	first, rest, _ := strings.Cut(string(b), "\n")
	pid, err = strconv.Atoi(first)
	if err != nil {
		return 0, ""
	}
	owner, _, _ = strings.Cut(rest, "\n")
	return pid, owner
}

// stillAtPath reports whether the lock file's path still refers to the locked file.
func (l *Lock) stillAtPath() (bool, error) {
	locked, err := Identify(l.file)
	if err != nil {
		return false, err
	}
	current, err := IdentifyPath(l.path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return locked == current, err
}

// Unlock releases the lock and removes the lock file, unless that was replaced.
func (l *Lock) Unlock() error {
	atPath, err := l.stillAtPath()
	if atPath {
		err = osfile.Remove(l.path) // remove the file before unlocking, so that a process that already opened it retries with a new file
	}
	if err := errors.Join(err, l.file.Close()); err != nil {
		return fmt.Errorf("unlock: %w", err)
	}
	return nil
}
