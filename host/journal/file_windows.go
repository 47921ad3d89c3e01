// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

// hasReadOnlyMode ignores a directory's read-only attribute, which only marks a customized folder such as Documents.
func hasReadOnlyMode(info fs.FileInfo) bool { return !info.IsDir() && info.Mode()&0o222 == 0 }

// openConn opens a connection whose -wal and -shm files have the access list of the database. SQLite would
// give them the directory's list, so openConn creates them first.
func openConn(pool *sql.DB, path, options string) (*sql.Conn, error) {
	ctx := context.Background()
	if strings.Contains(options, immutable) {
		return pool.Conn(ctx)
	}
	for _, suffix := range []string{"-wal", "-shm"} {
		f, err := pinSideFile(path, suffix)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }() // nothing was written
	}
	conn, err := pool.Conn(ctx)
	if err != nil {
		return nil, err
	}
	// After a read, SQLite has both files open and no other connection removes them.
	if _, err := conn.ExecContext(ctx, "PRAGMA schema_version"); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// pinSideFile creates path+suffix if necessary, with the access list of path. Until the result is closed, another
// connection cannot remove that file when it closes.
func pinSideFile(path, suffix string) (*os.File, error) {
	model, err := osfile.Open(path) // on Windows, closing it leaves SQLite's locks in place
	if err != nil {
		return nil, err
	}
	defer func() { _ = model.Close() }() // nothing was written
	for start := time.Now(); ; time.Sleep(lockPoll) {
		f, err := osfile.OpenLike(path+suffix, os.O_RDONLY|os.O_CREATE, model)
		if err != nil {
			return nil, err
		}
		// The file may be one that another program has left behind.
		if err := errors.Join(osfile.CopyAccess(path+suffix, model), f.Close()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		// Unlike osfile, package os does not allow removal. It fails if the file was removed meanwhile.
		f, err = os.Open(path + suffix)
		if err == nil || time.Since(start) > lockWait {
			return f, err
		}
	}
}
