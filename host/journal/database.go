// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"sync"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

// readWrite holds the options of a connection that writes. They forbid creating the
// file, because SQLite would make it readable by everyone. The page cache is 8 MiB. The
// write-ahead log is checkpointed at 32 MiB, and truncated to 64 MiB after a burst.
// fullfsync is needed on macOS, where a plain fsync does not reach the disk.
const readWrite = "mode=rw&_pragma=cache_size(-8192)&_pragma=journal_size_limit(67108864)" +
	"&_pragma=wal_autocheckpoint(8192)&_pragma=temp_store(memory)&_pragma=fullfsync(on)"

// immutable is the option of a connection that neither opens nor creates the write-ahead log.
const immutable = "&immutable=1"

// The timeout and polling interval while another process is writing. SQLite's own busy
// handler backs off to 100 ms, and then keeps missing the short gaps between a busy
// host's transactions.
const (
	busyTimeout = 10 * time.Second
	busyPoll    = 200 * time.Microsecond
)

// durability is a value of SQLite's synchronous setting.
type durability string

const (
	synced   durability = "FULL"
	unsynced durability = "NORMAL" // a power failure can undo the transaction
)

// database is one SQLite connection with its prepared statements. Once several
// goroutines can use it, statements must run inside the read or write method.
//
// Statements take no context. They are short, and watching a context adds a cost for
// each row.
type database struct {
	path string
	pool *sql.DB

	mu         sync.Mutex
	conn       *sql.Conn // nil after close
	statements map[string]*sql.Stmt
	durability durability
	reserve    *reserve // disk space set aside for a full disk; nil unless a host uses the connection
}

// connect opens the file at an absolute path.
func connect(path, options string) (*database, error) {
	pool, err := sql.Open("sqlite", osfile.URI(path, options))
	if err != nil {
		return nil, err
	}
	var conn *sql.Conn
	err = retryWhileBusy(context.Background(), func() (err error) {
		conn, err = openConn(pool, path, options)
		return err
	})
	if err != nil {
		return nil, errors.Join(err, pool.Close())
	}
	return &database{path: path, pool: pool, conn: conn, statements: make(map[string]*sql.Stmt)}, nil
}

func (d *database) close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.conn == nil {
		return nil
	}
	var err error
	for _, s := range d.statements {
		err = errors.Join(err, s.Close())
	}
	err = errors.Join(err, d.conn.Close(), d.pool.Close(), d.reserve.close())
	d.conn = nil
	return err
}

// read calls f with exclusive use of the connection, and retries it while the database
// is busy. Other calls can use the connection between the tries.
func (d *database) read(ctx context.Context, f func() error) error {
	return wrapError(d.path, retryWhileBusy(ctx, func() error {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.conn == nil {
			return fs.ErrClosed
		}
		return f()
	}))
}

// retryWhileBusy calls f again for as long as another process has the database locked.
func retryWhileBusy(ctx context.Context, f func() error) error {
	for start := time.Now(); ctx.Err() == nil; time.Sleep(busyPoll) {
		if err := f(); resultCode(err) != sqlite3.SQLITE_BUSY || time.Since(start) > busyTimeout {
			return err
		}
	}
	return ctx.Err()
}

// write is like the method read, but runs f in a transaction. On a full disk, a host rolls back and calls f again.
func (d *database) write(ctx context.Context, level durability, f func() error) error {
	if level == unsynced { // unsynced writes add no messages, so they may use the reserved disk space
		return d.writeLeaving(ctx, level, forDraining, f)
	}
	return d.writeLeaving(ctx, level, forAdding, f)
}

// writeLeaving is like the method write, but leaves the given share of the reserved disk space unused.
func (d *database) writeLeaving(ctx context.Context, level durability, share logShare, f func() error) error {
	return d.read(ctx, func() error { return d.transactWithReserve(level, share, f) })
}

func (d *database) transact(level durability, f func() error) error {
	if level != d.durability {
		if err := d.execScript("PRAGMA synchronous = " + string(level)); err != nil {
			return err
		}
		d.durability = level
	}
	if _, err := d.exec("BEGIN IMMEDIATE"); err != nil {
		return err
	}
	err := f()
	if err == nil {
		_, err = d.exec("COMMIT")
	}
	if err != nil {
		_ = d.execScript("ROLLBACK") // fails if SQLite has already rolled back
		// If the disk is too full for the write-ahead log to grow, a checkpoint lets
		// the next transaction reuse the log's space.
		_ = d.execScript("PRAGMA wal_checkpoint(PASSIVE)")
	}
	return err
}

// execScript runs statements without keeping them prepared.
func (d *database) execScript(statements string) error {
	_, err := d.conn.ExecContext(context.Background(), statements)
	return err
}

func (d *database) prepare(query string) (*sql.Stmt, error) {
	if s := d.statements[query]; s != nil {
		return s, nil
	}
	s, err := d.conn.PrepareContext(context.Background(), query)
	if err == nil {
		d.statements[query] = s
	}
	return s, err
}

func (d *database) exec(query string, args ...any) (changed int64, err error) {
	s, err := d.prepare(query)
	if err != nil {
		return 0, err
	}
	result, err := s.Exec(args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// queryRow scans a query's first row into dest.
func (d *database) queryRow(query string, args []any, dest ...any) error {
	s, err := d.prepare(query)
	if err != nil {
		return err
	}
	return s.QueryRow(args...).Scan(dest...)
}

// eachRow scans each row into dest and calls the function next. It stops when that returns false.
func (d *database) eachRow(query string, args, dest []any, next func() bool) error {
	s, err := d.prepare(query)
	if err != nil {
		return err
	}
	rows, err := s.Query(args...)
	if err != nil {
		return err
	}
	for rows.Next() {
		if err = rows.Scan(dest...); err != nil || !next() {
			break
		}
	}
	return errors.Join(err, rows.Err(), rows.Close())
}
