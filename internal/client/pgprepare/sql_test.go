// SPDX-License-Identifier: Apache-2.0

package pgprepare

import (
	"testing"

	"github.com/jackc/pgx/v5"
)

func TestOnlyWritesWithoutResultsArePlain(t *testing.T) {
	for sql, want := range map[string]bool{
		"INSERT INTO t VALUES ($1, NOW())":                         true,
		"-- name: Pay :exec\n  update t set returning_user = $1":   true,
		"DELETE FROM t WHERE a = $1":                               true,
		"DELETE FROM t WHERE a = $1\nReturning*":                   false,
		"INSERT INTO t VALUES ($1, 'Now')":                         false,
		"UPDATE t SET due = 'tomorrow 9:00' WHERE a = $1":          false,
		"SELECT $1 FROM t FOR UPDATE":                              false,
		"-- update\nSELECT $1":                                     false,
		"/* update */ SELECT $1":                                   false,
		"WITH gone AS (DELETE FROM t WHERE a = $1) SELECT count()": false,
		"insert user": false, // the name of a prepared statement
	} {
		if got := isPlainWrite(&pgx.QueuedQuery{SQL: sql, Arguments: []any{1}}); got != want {
			t.Errorf("%q: got %v, want %v", sql, got, want)
		}
	}
	if isPlainWrite(&pgx.QueuedQuery{SQL: "DELETE FROM t WHERE a = $1", Arguments: []any{pgx.QueryExecModeExec, 1}}) {
		t.Error("a statement with a mode of its own is plain")
	}
}
