// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"errors"
	"fmt"
	"syscall"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var (
	// ErrInUse means that another host has the journal open.
	ErrInUse = errors.New("in use by another host: stop that host, or give each host its own journal")
	// ErrNeedsMigration means that [OpenAdmin] found a file in an older format. [Migrate] and [Open] upgrade it.
	ErrNeedsMigration = errors.New("the file needs a migration")
	// ErrNotFound means that no retry, dead letter or replay has the given ID.
	ErrNotFound = stored.ErrNotFound

	errAddress       = errors.New("the journal's path is a database address: use a path such as retries.db, or open a postgres:// URL with package pgjournal")
	errCorrupt       = errors.New("the file is corrupt: restore a backup, or move it and its -wal file away to start with an empty journal")
	errNotJournal    = errors.New("the file is corrupt or is not a journal: check the path, or move the file away to start with an empty journal")
	errOtherDatabase = errors.New("the file is another application's SQLite database: use another path")
)

// failure describes a SQLite error that an operator can fix.
type failure struct {
	headline, fix string
	replacement   error // replaces SQLite's own message, if that would mislead
}

var (
	unwritable = failure{headline: "The journal's file is not writable", fix: "check that this user can write to the file and its directory"}

	failureByCode = map[int]failure{
		sqlite3.SQLITE_CORRUPT:  {headline: diagnosis.Corrupt, replacement: errCorrupt},
		sqlite3.SQLITE_NOTADB:   {headline: diagnosis.Corrupt, replacement: errNotJournal},
		sqlite3.SQLITE_FULL:     {headline: "The journal's disk is full", fix: "free some disk space"},
		sqlite3.SQLITE_IOERR:    {headline: "The journal's disk is failing", fix: "check for a full or failing disk, a quota or a file size limit"},
		sqlite3.SQLITE_BUSY:     {headline: "Another program has locked the journal", fix: "close the other program that is writing to the file"},
		sqlite3.SQLITE_READONLY: unwritable,
		sqlite3.SQLITE_CANTOPEN: unwritable,
	}
)

// fullError matches ENOSPC under errors.Is, which is how the host recognizes a full disk.
type fullError struct{ error }

func (e fullError) Unwrap() []error { return []error{e.error, syscall.ENOSPC} }

// resultCode returns the primary SQLite result code for err, or 0.
func resultCode(err error) int {
	if e, ok := errors.AsType[*sqlite.Error](err); ok {
		return e.Code() & 0xff
	}
	if syserr.Is(err, syscall.ENOSPC, syscall.EDQUOT) {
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
	code := resultCode(err)
	if code == sqlite3.SQLITE_FULL {
		err = fullError{err}
	}
	f := failureByCode[code]
	switch {
	case f.replacement != nil:
		err = f.replacement
	case f.fix != "":
		err = fmt.Errorf("%w: %s", err, f.fix)
	}
	err = diagnosis.Explain(err, f.headline, f.fix)
	return fmt.Errorf("journal %s: %w", stored.PrintablePath(path), err)
}
