// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// statement is an UPDATE or a DELETE without a WHERE clause.
type statement struct {
	sql  string
	args []any
}

// edit is a change to the unclaimed entries of one table.
type edit struct {
	local       bool
	newestFirst bool
	apply       func(w *database, ids []int64) error
}

// RunNow makes the matching entries due now, including those that await a destination. A held
// entry still waits for the earlier entries of its key. RunNow skips the same entries as
// [Admin.Cancel], and reports its result in the same way.
func (a *Admin) RunNow(ctx context.Context, f Filter) (Result, error) {
	now := stored.Nanos(time.Now())
	named := statement{"UPDATE scheduled SET due = min(due, ?)", []any{now}}
	return a.change(ctx, f, named, edit{apply: func(w *database, ids []int64) error {
		_, err := w.exec("UPDATE entries SET lease = NULL, due = min(due, ?) WHERE "+idInList, now, numberList(ids))
		return err
	}}, edit{local: true, apply: func(w *database, ids []int64) error {
		if _, err := w.exec("UPDATE local_entries SET damaged = FALSE, due = min(due, ?) WHERE "+idInList, now, numberList(ids)); err != nil {
			return err
		}
		return w.stopWaiting(ids)
	}})
}

// Cancel permanently deletes the matching entries. If one was first for its order key, the
// next takes its place. Cancel skips entries that a running host has claimed and those
// stored after the call began, although it may include a message that is scheduled by name
// meanwhile. It works in short transactions, so after an error the result counts the changes
// made so far.
func (a *Admin) Cancel(ctx context.Context, f Filter) (Result, error) {
	// Delete local retries newest first. Otherwise, deleting one page would unblock the
	// next entry of each order key. The host could then run that entry, or a filter for
	// waiting entries could start to match it.
	return a.change(ctx, f, statement{sql: "DELETE FROM scheduled"}, edit{apply: func(w *database, ids []int64) error {
		_, err := w.exec("DELETE FROM entries WHERE "+idInList, numberList(ids))
		return err
	}}, edit{local: true, newestFirst: true, apply: (*database).removeLocal})
}

// change applies edits to the matching entries, and the SQL statement in named to the matching named messages.
// It works page by page and searches outside the write transactions, which leaves the host time to write.
func (a *Admin) change(ctx context.Context, f Filter, named statement, edits ...edit) (total Result, err error) {
	s, err := a.listing().Resolve(ctx, f)
	if err != nil {
		return total, err
	}
	err = a.withWriter(func(w *database) error {
		if s.Numbered() {
			if total, err = a.changeNumbered(ctx, w, s, edits); err != nil {
				return err
			}
		}
		if !s.Named {
			return nil
		}
		changed, err := a.changeNamed(ctx, w, s, named)
		total.Changed += changed
		return err
	})
	return total, err
}

func (a *Admin) changeNumbered(ctx context.Context, w *database, s stored.Selection, edits []edit) (total Result, err error) {
	// Ignore entries stored after this point. Otherwise RunNow could loop forever,
	// because a retry that fails again is stored as a new entry.
	var newest int64
	if err := a.db.read(ctx, func() (err error) { newest, err = a.db.lastID(); return err }); err != nil {
		return total, err
	}
	for _, e := range edits {
		for after, last := int64(0), newest; ; {
			ids, err := a.findPage(ctx, s, e, after, last)
			if err != nil {
				return total, err
			}
			if len(ids) == 0 {
				break
			}
			r, err := w.changePage(ctx, e, ids)
			if err != nil {
				return total, err
			}
			total.Changed, total.Publishing = total.Changed+r.Changed, total.Publishing+r.Publishing
			end := ids[len(ids)-1]
			if e.newestFirst {
				last = end - 1
			} else {
				after = end
			}
		}
	}
	return total, nil
}

// findPage returns the next matching IDs in (after, last].
func (a *Admin) findPage(ctx context.Context, s stored.Selection, e edit, after, last int64) (ids []int64, err error) {
	query, filter, order := "SELECT id, length(message) FROM entries", copyCondition, "ASC"
	if e.local {
		query, filter = "SELECT id, length(body) FROM local_entries", localCondition
	}
	if e.newestFirst {
		order = "DESC"
	}
	err = a.db.read(ctx, func() error {
		running, err := hostRunning(a.db.path)
		if err != nil {
			return err
		}
		var id, size, total int64
		where := filter(s, after, last, running)
		return a.db.eachRow(query+" WHERE "+where.String()+" ORDER BY id "+order+" LIMIT ?", append(where.args, stored.PageEntries), []any{&id, &size},
			func() bool { ids, total = append(ids, id), total+size; return total < stored.PageBytes })
	})
	return ids, err
}

func (d *database) changePage(ctx context.Context, e edit, page []int64) (r Result, err error) {
	query := "SELECT id, " + isPublishing + " FROM entries WHERE " + idInList
	if e.local {
		query = "SELECT id, " + localClaimed + " FROM local_entries WHERE " + idInList
	}
	err = d.write(ctx, synced, func() error {
		// This transaction keeps any host from claiming entries, even a host that
		// starts after the check below.
		running, err := hostRunning(d.path)
		if err != nil {
			return err
		}
		var id int64
		var claimed bool
		ids := make(map[bool][]int64)
		if err := d.eachRow(query, []any{running, numberList(page)}, []any{&id, &claimed},
			func() bool { ids[claimed] = append(ids[claimed], id); return true }); err != nil {
			return err
		}
		r = Result{Changed: len(ids[false]), Publishing: len(ids[true])}
		return e.apply(d, ids[false])
	})
	return r, err
}
