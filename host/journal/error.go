// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"errors"
	"fmt"
	"syscall"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/longshore-go/longshore/internal/journalpath"
)

var (
	// ErrInUse means that another host has the journal open.
	ErrInUse = errors.New("in use by another host: stop that host, or give each host its own journal")
	// ErrNotFound means that no retry, dead letter or replay has the given ID.
	ErrNotFound = errors.New("no such entry")

	errAddress       = errors.New("the journal's path is a database address: use a path such as retries.db, or open a postgres:// URL with package pgjournal")
	errCorrupt       = errors.New("the file is corrupt: restore a backup, or move it and its -wal file away to start with an empty journal")
	errNotJournal    = errors.New("the file is corrupt or is not a journal: check the path, or move the file away to start with an empty journal")
	errOtherDatabase = errors.New("the file is another application's SQLite database: use another path")
)

// resultCode returns the primary SQLite result code for err, or 0.
func resultCode(err error) int {
	if e, ok := errors.AsType[*sqlite.Error](err); ok {
		return e.Code() & 0xff
	}
	if errors.Is(err, syscall.ENOSPC) {
		return sqlite3.SQLITE_FULL
	}
	return 0
}

// wrapError adds the journal's path to err. For common SQLite errors it also suggests a
// fix.
func wrapError(path string, err error) error {
	if err == nil {
		return nil
	}
	switch resultCode(err) {
	case sqlite3.SQLITE_CORRUPT:
		err = errCorrupt
	case sqlite3.SQLITE_NOTADB:
		err = errNotJournal
	case sqlite3.SQLITE_FULL:
		err = fmt.Errorf("%w: free some disk space", err)
	case sqlite3.SQLITE_IOERR:
		err = fmt.Errorf("%w: check for a full or failing disk, a quota or a file size limit", err)
	case sqlite3.SQLITE_BUSY:
		err = fmt.Errorf("%w: close the other program that is writing to the file", err)
	case sqlite3.SQLITE_READONLY, sqlite3.SQLITE_CANTOPEN:
		err = fmt.Errorf("%w: check that this user can write to the file and its directory", err)
	}
	return fmt.Errorf("journal %s: %w", journalpath.Printable(path), err)
}
