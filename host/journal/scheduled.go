// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"database/sql"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Schedule gives package host access to the messages that are scheduled by name. Do not call it.
// A type that wraps the journal must embed the *Journal, so that it keeps this method. Named messages
// do not pass through its Write.
func (j *Journal) Schedule() schedule.Store {
	if j == nil { // a host that only checks its configuration has no open journal
		return scheduleStore{}
	}
	return scheduleStore{j.db}
}

// scheduleStore implements schedule.Store.
type scheduleStore struct{ db *database }

func (s scheduleStore) Write(ctx context.Context, changes []schedule.Change) ([]bool, error) {
	d, found := s.db, make([]bool, len(changes))
	err := d.write(ctx, synced, func() error {
		for i, c := range changes {
			deleted, err := d.exec("DELETE FROM scheduled WHERE name = ?", []byte(c.Name))
			if m := c.Message; m == nil {
				found[i] = deleted > 0
			} else if err == nil {
				_, err = d.exec("INSERT INTO scheduled (name, endpoint, due, message) VALUES (?, ?, ?, ?)",
					[]byte(c.Name), m.Copy.To.Endpoint, stored.Nanos(m.Due), stored.AppendCopy(nil, &m.Copy))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return found, err
}

func (s scheduleStore) NextDue(ctx context.Context, endpoints []string) (map[string]time.Time, error) {
	d, next := s.db, make(map[string]time.Time)
	err := d.read(ctx, func() error {
		for _, endpoint := range endpoints {
			var due sql.NullInt64
			if err := d.queryRow("SELECT min(due) FROM scheduled WHERE endpoint = ?", []any{endpoint}, &due); err != nil {
				return err
			}
			if due.Valid {
				next[endpoint] = time.Unix(0, due.Int64)
			}
		}
		return nil
	})
	return next, err
}

// Claim syncs to disk. If a power failure undid a claim, an already published message could still be cancelled.
func (s scheduleStore) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	d := s.db
	var entries []host.JournalEntry
	err := d.writeLeaving(ctx, synced, forUpdating, func() error {
		before, err := d.lastID()
		if err != nil {
			return err
		}
		if err := d.moveDue(c); err != nil {
			return err
		}
		entries, err = d.readIntact("id > ? ORDER BY id", []any{before}, c.Messages, c.Bytes)
		return err
	})
	if err != nil {
		return nil, err
	}
	return entries, nil
}

// moveDue turns the named messages that are due into ordinary entries, already leased to the caller.
func (d *database) moveDue(c host.JournalClaim) error {
	var row, size, total int64
	var rows []int64
	if err := d.eachRow("SELECT rowid, length(message) FROM scheduled WHERE endpoint = ? AND due <= ? ORDER BY due LIMIT ?",
		[]any{c.Endpoint, stored.Nanos(c.Now), max(c.Messages, 0)}, []any{&row, &size}, func() bool {
			rows = append(rows, row)
			total += size
			return total < c.Bytes
		}); err != nil || len(rows) == 0 {
		return err
	}
	const chosen = " FROM scheduled WHERE rowid IN (SELECT value FROM json_each(?))"
	if _, err := d.exec("INSERT INTO entries (endpoint, subscription, due, lease, attempt, failures, reason, message) "+
		"SELECT endpoint, '', due, ?, 0, 0, '', message"+chosen+" ORDER BY due, rowid", stored.Nanos(c.Now.Add(c.Lease)), numberList(rows)); err != nil {
		return err
	}
	if _, err := d.exec("DELETE"+chosen, numberList(rows)); err != nil {
		return err
	}
	return d.countAdded(sharedColumns{endpoint: c.Endpoint}, int64(len(rows)))
}

func (s scheduleStore) Count(ctx context.Context) (map[string]int, error) {
	var endpoint string
	var n int
	d, counts := s.db, make(map[string]int)
	err := d.read(ctx, func() error {
		return d.eachRow("SELECT endpoint, named FROM counts WHERE named > 0", nil, []any{&endpoint, &n}, func() bool {
			counts[endpoint] = n
			return true
		})
	})
	return counts, err
}
