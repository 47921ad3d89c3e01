// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"errors"

	"github.com/longshore-go/longshore/internal/journal/erasure"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Erasure gives package erase access to the file. Applications should not call it. A type that wraps an
// Admin must embed the *Admin, so that it keeps this method.
func (a *Admin) Erasure() erasure.Store { return eraser{a, maxOnlineVacuum} }

// eraser implements erasure.Store.
type eraser struct {
	*Admin
	onlineLimit int64 // the largest database that Scrub vacuums while a host is running, in bytes
}

func (e eraser) Last(ctx context.Context) (entry int64, name string, err error) {
	err = e.db.read(ctx, func() error {
		if entry, err = e.db.lastID(); err != nil {
			return err
		}
		return e.db.queryRow("SELECT coalesce(max(name), '') FROM scheduled", nil, &name)
	})
	return entry, name, err
}

func (e eraser) Split(ctx context.Context, s erasure.Split) (ids []string, done bool, _ error) {
	id := stored.ParseID(s.ID)
	err := e.write(ctx, func(w *database) error {
		running, err := hostRunning(w.path)
		if err != nil {
			return err
		}
		err = w.queryRow("SELECT EXISTS (SELECT * FROM local_entries WHERE id = ? AND body = ? AND NOT "+localClaimed+")", []any{id, s.Body, running}, &done)
		switch {
		case err != nil || !done:
			return err
		case s.Rest == nil:
			err = w.removeLocal([]int64{id})
		default:
			_, err = w.exec("UPDATE local_entries SET body = ? WHERE id = ?", s.Rest, id)
			if err == nil {
				err = w.stopWaiting([]int64{id}) // the remaining publishes may have other destinations
			}
		}
		if err == nil {
			ids, err = w.addCopies(s.Copies)
		}
		return err
	})
	return ids, done && err == nil, err
}

func (e eraser) Delete(ctx context.Context, t stored.Table, rows []erasure.Row) (deleted []string, err error) {
	if err := e.write(ctx, func(w *database) (err error) {
		if t == stored.Entries {
			deleted, err = w.eraseEntries(erasure.IDs(rows))
		} else {
			deleted, err = w.eraseUnchanged(rows)
		}
		return err
	}); err != nil {
		return nil, err
	}
	return deleted, nil
}

// write runs f in a transaction with secure_delete, so that deleted data is overwritten.
func (e eraser) write(ctx context.Context, f func(w *database) error) error {
	return e.withWriter(func(w *database) error {
		return w.write(ctx, synced, func() error {
			if err := w.execScript("PRAGMA secure_delete = ON"); err != nil {
				return err
			}
			return f(w)
		})
	})
}

// eraseEntries deletes the copies and local retries that no host has claimed.
func (d *database) eraseEntries(ids []string) ([]string, error) {
	running, err := hostRunning(d.path)
	if err != nil {
		return nil, err
	}
	args := []any{idList(ids), running}
	copies, err := d.column("DELETE FROM entries WHERE "+idInList+" AND NOT "+isPublishing+" RETURNING id", args...)
	if err != nil {
		return nil, err
	}
	local, err := d.column("SELECT id FROM local_entries WHERE "+idInList+" AND NOT "+localClaimed, args...)
	if err != nil {
		return nil, err
	}
	return append(copies, local...), d.removeLocal(stored.ParseIDs(local))
}

// eraseUnchanged deletes the given named messages or dead letters, except those that changed since they were read.
func (d *database) eraseUnchanged(rows []erasure.Row) (deleted []string, err error) {
	const sameMessage = " AND (coalesce(length(?3), 0) = 0 OR message = ?3)"
	for _, r := range rows {
		var n int64
		if stored.TableOf(r.ID) == stored.Named {
			n, err = d.exec("DELETE FROM scheduled WHERE name = ?1 AND due = ?2"+sameMessage, []byte(stored.NameOf(r.ID)), stored.Nanos(r.Due), r.Message)
		} else {
			n, err = d.exec("DELETE FROM letters AS l WHERE id = ?1 AND error = ?2 AND "+runningReplaySQL+" IS NULL"+sameMessage, stored.ParseID(r.ID), r.Error, r.Message)
		}
		if err != nil {
			return nil, err
		}
		if n > 0 {
			deleted = append(deleted, r.ID)
		}
	}
	return deleted, nil
}

func (e eraser) ClearTraces(ctx context.Context, t erasure.Traces) error {
	return e.write(ctx, func(w *database) error {
		return errors.Join(
			clearUnusedLock(w.path),
			w.clearMarks(t),
			w.clearReplays(t, "reason", erasure.ErasedReason, "FALSE"),
			w.clearReplays(t, "error", "", "state != 'running'"),
		)
	})
}

func (d *database) clearMarks(t erasure.Traces) error {
	keys, err := d.column("SELECT key FROM crash_marks")
	for _, key := range keys {
		if err == nil && t.Mark(key) {
			_, err = d.exec("DELETE FROM crash_marks WHERE key = ?", key)
		}
	}
	return err
}

// clearReplays overwrites one column in each replay that matches t or the extra SQL condition (the last argument).
func (d *database) clearReplays(t erasure.Traces, column, replacement, also string) error {
	var id, text string
	var ids []string
	if err := d.eachRow("SELECT id, "+column+" FROM replays WHERE "+column+" != ''", nil, []any{&id, &text}, func() bool {
		if t.Replay(id, text) {
			ids = append(ids, id)
		}
		return true
	}); err != nil {
		return err
	}
	_, err := d.exec("UPDATE replays SET "+column+" = ? WHERE "+column+" != '' AND ("+idInList+" OR "+also+")", replacement, idList(ids))
	return err
}

// column runs a query that selects one column, and returns the values.
func (d *database) column(query string, args ...any) (values []string, err error) {
	var v string
	err = d.eachRow(query, args, []any{&v}, func() bool {
		values = append(values, v)
		return true
	})
	return values, err
}
