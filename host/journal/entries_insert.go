// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// The limits of one INSERT statement. Similar entries share a statement, because one
// statement per row is slow.
const (
	insertRows  = 32
	insertBytes = 1 << 20
)

// sharedColumns are the values that all rows of one INSERT have in common.
type sharedColumns struct {
	endpoint, subscription, reason string
	failures                       int
}

func sharedColumnsOf(e *host.JournalEntry) sharedColumns {
	return sharedColumns{e.Copy.To.Endpoint, e.Copy.Subscription, e.Reason, e.Failures}
}

// inserter adds the entries of one batch.
type inserter struct {
	db     *database
	lastID int64
	ids    []string
	added  map[sharedColumns]int64

	// Buffers for one statement.
	args     []any
	messages []byte
}

// addCopies inserts entries and returns their IDs.
func (d *database) addCopies(entries []host.JournalEntry) (ids []string, err error) {
	if len(entries) == 0 {
		return nil, nil
	}
	in := inserter{db: d, ids: make([]string, 0, len(entries)), added: make(map[sharedColumns]int64)}
	if in.lastID, err = d.lastID(); err != nil {
		return nil, err
	}
	for len(in.ids) < len(entries) {
		if err := in.insertSome(entries[len(in.ids):]); err != nil {
			return nil, err
		}
	}
	for s, n := range in.added {
		if err := d.countAdded(s, n); err != nil {
			return nil, err
		}
	}
	return in.ids, nil
}

func (d *database) countAdded(s sharedColumns, n int64) error {
	_, err := d.exec(`INSERT INTO counts (endpoint, total, parked, unnamed) VALUES (?1, ?2, iif(?3 > 0, ?2, 0), iif(?3 <= 0 AND ?4 = '', ?2, 0))
		ON CONFLICT DO UPDATE SET total = total + excluded.total, parked = parked + excluded.parked, unnamed = unnamed + excluded.unnamed`,
		s.endpoint, n, s.failures, s.subscription)
	return err
}

// insertSome inserts as many entries from the start of the slice as fit in one statement.
func (in *inserter) insertSome(entries []host.JournalEntry) error {
	s, n := sharedColumnsOf(&entries[0]), 0
	in.args, in.messages = append(in.args[:0], s.endpoint, s.subscription, s.reason, s.failures, in.lastID), in.messages[:0]
	for ; n < min(len(entries), insertRows) && len(in.messages) < insertBytes && sharedColumnsOf(&entries[n]) == s; n++ {
		e, start := &entries[n], len(in.messages)
		var key any
		if e.Key != "" {
			key = []byte(e.Key)
		}
		in.messages = stored.AppendCopy(in.messages, &e.Copy)
		in.args = append(in.args, stored.Nanos(e.Due), key, int64(e.Attempt), in.messages[start:])
	}
	added, err := in.db.exec(`INSERT OR IGNORE INTO entries (endpoint, subscription, reason, failures, id, due, key, attempt, message)
		SELECT ?, ?, ?, ?, ? + column1, column2, column3, column4, column5 FROM `+numberedRows(n), in.args...)
	if err != nil {
		return err
	}
	in.added[s] += added
	for i := range n {
		in.lastID++
		id := in.lastID
		if key := entries[i].Key; key != "" && added < int64(n) { // some row was ignored as a duplicate, so look up the real ID
			if err := in.db.queryRow("SELECT id FROM entries WHERE key = ?", []any{[]byte(key)}, &id); err != nil {
				return err
			}
		}
		in.ids = append(in.ids, stored.FormatID(id))
	}
	return nil
}

// numberedRows returns a VALUES clause with the given number of rows. Each row has its
// number, starting at 1, and four parameters.
func numberedRows(rows int) string {
	values := make([]string, rows)
	for i := range values {
		values[i] = "(" + strconv.Itoa(i+1) + ",?,?,?,?)"
	}
	return "(VALUES " + strings.Join(values, ",") + ")"
}
