// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"math"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// neverDue is the due time given to a damaged entry, so that it is never claimed.
	neverDue int64 = math.MaxInt64
	// idInList is a SQL condition that matches a list of IDs. Its parameter comes from
	// idList or numberList.
	idInList = "id IN (SELECT value FROM json_each(?))"
	// isUnnamed is a SQL condition for scheduled messages without a name. They are stored like retry copies.
	isUnnamed = "(subscription = '' AND failures <= 0)"
)

// park counts a failure for each entry and ends its lease.
func (d *database) park(ids []string, due int64, reason string) error {
	if len(ids) == 0 {
		return nil
	}
	_, err := d.exec("UPDATE entries SET failures = failures + 1, lease = NULL, due = ?, reason = ? WHERE "+idInList, due, reason, idList(ids))
	return err
}

// scanCopies calls the function next for each entry that matches a WHERE clause, until next returns false.
func (d *database) scanCopies(where string, args []any, next func(e Entry, leased bool) bool) error {
	var (
		e                          Entry
		id, due, attempt, failures int64
		endpoint, subscription     string
		message                    []byte
		leased                     bool
	)
	return d.eachRow(`SELECT id, endpoint, subscription, due, lease IS NOT NULL, coalesce(key, ''), attempt, failures, reason, message
		FROM entries WHERE `+where, args,
		[]any{&id, &endpoint, &subscription, &due, &leased, &e.Key, &attempt, &failures, &e.Reason, &message},
		func() bool {
			e.ID, e.Due, e.Attempt, e.Failures = stored.FormatID(id), time.Unix(0, due), uint64(attempt), int(failures)
			e.Copy, e.Err = stored.DecodeCopy(message)
			e.Copy.To.Endpoint, e.Copy.Subscription = endpoint, subscription
			e.History = e.Copy.History
			return next(e, leased)
		})
}

// readIntact returns the undamaged entries that match a WHERE clause, up to a count and
// a total size. It parks any damaged entries that it finds.
func (d *database) readIntact(where string, args []any, messages int, bytes int64) ([]host.JournalEntry, error) {
	if messages <= 0 {
		return nil, nil
	}
	var entries []host.JournalEntry
	var damaged []string
	var size int64
	err := d.scanCopies(where, args, func(e Entry, _ bool) bool {
		if e.Err != nil {
			damaged = append(damaged, e.ID)
			return true
		}
		entries = append(entries, e.JournalEntry)
		size += int64(e.Copy.Message.Size())
		return len(entries) < messages && size < bytes
	})
	if err == nil {
		err = d.park(damaged, neverDue, stored.ErrDamaged.Error())
	}
	return entries, err
}

// lastID returns the highest ID ever used.
func (d *database) lastID() (id int64, err error) {
	err = d.queryRow("SELECT coalesce(max(seq), 0) FROM sqlite_sequence WHERE name = 'entries'", nil, &id)
	return id, err
}

// stats returns the totals of the copies for each destination endpoint. It needs only two index
// lookups per endpoint.
func (d *database) stats() (all []host.JournalStats, err error) {
	var s host.JournalStats
	var due, lease int64
	err = d.eachRow(`SELECT endpoint, total - parked, unnamed, parked,
		coalesce((SELECT min(due) FROM entries WHERE endpoint = c.endpoint AND lease IS NULL), ?),
		coalesce((SELECT min(lease) FROM entries WHERE endpoint = c.endpoint AND lease IS NOT NULL), ?)
		FROM counts c WHERE total > 0 ORDER BY endpoint`, []any{neverDue, neverDue},
		[]any{&s.Endpoint, &s.Waiting, &s.Scheduled, &s.Parked, &due, &lease},
		func() bool {
			s.Waiting -= s.Scheduled
			s.NextDue = time.Unix(0, min(due, lease))
			all = append(all, s)
			return true
		})
	return all, err
}
