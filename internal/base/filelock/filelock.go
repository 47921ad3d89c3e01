// SPDX-License-Identifier: Apache-2.0

// Package filelock takes advisory locks on open files. The system releases a lock when its file is closed or its
// process dies. A lock never keeps another process from reading or writing the file.
//
// Windows cannot lock a directory, or change the kind of a lock that is held.
package filelock

import (
	"errors"
	"os"
)

// ErrLocked reports that another open file holds a conflicting lock.
var ErrLocked = errors.New("the file is locked")

// Kind says whether others may hold a lock at the same time.
type Kind int

// The kinds of lock.
const (
	Exclusive Kind = iota
	Shared
)

// Try locks f without waiting. It returns ErrLocked if the lock is taken.
func Try(f *os.File, kind Kind) error { return try(f, kind) }

// Unlock releases a lock that f holds. After a Close, a starting child process or Windows may keep it for a moment.
func Unlock(f *os.File) error { return unlock(f) }
