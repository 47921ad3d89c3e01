// SPDX-License-Identifier: Apache-2.0

//go:build unix

package journal

import (
	"context"
	"database/sql"
	"io/fs"
)

func hasReadOnlyMode(info fs.FileInfo) bool { return info.Mode()&0o222 == 0 }

// openConn opens a connection. SQLite gives the -wal and -shm files the mode of the database.
func openConn(pool *sql.DB, _, _ string) (*sql.Conn, error) { return pool.Conn(context.Background()) }
