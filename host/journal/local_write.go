// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const queueByName = "SELECT id FROM local_queues WHERE endpoint = ? AND subscription = ?"

// writeBatch is like writeLeaving, but syncs only if b needs that. It decides again after waiting for another
// process, which may have cancelled the later entries of an order key.
func (d *database) writeBatch(ctx context.Context, b *localretry.Batch, share logShare, f func() error) error {
	return d.read(ctx, func() error {
		needsSync, err := stored.NeedsSync(b, d.includesLast)
		if err != nil {
			return err
		}
		level := unsynced
		if needsSync {
			level = synced
		}
		return d.transactWithReserve(level, share, f)
	})
}

// includesLast reports whether one of the entries is the last with its order key. It reads no entries if the
// journal has no order keys.
func (d *database) includesLast(ids []int64) (found bool, err error) {
	err = d.queryRow(`SELECT CASE WHEN EXISTS (SELECT * FROM local_lines)
		THEN EXISTS (SELECT * FROM json_each(?) j CROSS JOIN local_entries e ON e.id = j.value
			WHERE e.id = (SELECT max(id) FROM local_entries WHERE line = e.line))
		ELSE FALSE END`, []any{numberList(ids)}, &found)
	return found, err
}

func (d *database) queueID(endpoint, subscription string) (int64, error) {
	return d.findOrInsert(queueByName, "INSERT INTO local_queues (endpoint, subscription) VALUES (?, ?) RETURNING id", endpoint, subscription)
}

// lineID finds or creates a line: the entries of a queue that share an order key. The
// caller must then update one of its counts, so that a trigger deletes the line if it
// stays empty.
func (d *database) lineID(queue int64, key string) (int64, error) {
	return d.findOrInsert("SELECT id FROM local_lines WHERE queue = ? AND key = ?",
		"INSERT INTO local_lines (queue, key) VALUES (?, ?) RETURNING id", queue, key)
}

func (d *database) findOrInsert(find, insert string, args ...any) (id int64, err error) {
	if err = d.queryRow(find, args, &id); errors.Is(err, sql.ErrNoRows) {
		err = d.queryRow(insert, args, &id)
	}
	return id, err
}

// addLocal inserts entries, one subscription at a time. It adds those that it claims to claimed.
func (d *database) addLocal(entries []localretry.Entry, claimed claims) error {
	for _, group := range groupAndSort(entries) {
		queue, err := d.queueID(group[0].Endpoint, group[0].Subscription)
		if err == nil {
			err = d.addToQueue(queue, group, claimed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rankedEntry is an entry with its sort key within a batch.
type rankedEntry struct {
	*localretry.Entry
	rank int64
}

// groupAndSort groups entries by subscription and drops those with a repeated Key. It
// sorts each group by due time, but keeps the order of entries with the same order key or
// the same Awaits. Entries on one database page are then claimed and deleted together,
// which saves most of the I/O when delays are random.
func groupAndSort(entries []localretry.Entry) (groups [][]rankedEntry) {
	// A sequence is a set of entries that must stay in order: those with one order key, or with one Awaits.
	type sequence struct {
		group  int
		key    string
		awaits core.Destination
	}
	index, keys, latest := make(map[subscriptionKey]int), make(map[string]bool), make(map[sequence]int64)
	for i := range entries {
		e := rankedEntry{&entries[i], stored.Nanos(entries[i].Due)}
		if e.Key != "" {
			if keys[e.Key] {
				continue
			}
			keys[e.Key] = true
		}
		s := subscriptionKey{e.Endpoint, e.Subscription}
		group, ok := index[s]
		if !ok {
			group = len(groups)
			index[s], groups = group, append(groups, nil)
		}
		sequences := make([]sequence, 0, 2)
		if e.OrderKey != "" {
			sequences = append(sequences, sequence{group: group, key: e.OrderKey})
		}
		if !e.Awaits.IsZero() {
			sequences = append(sequences, sequence{group: group, awaits: e.Awaits})
		}
		for _, seq := range sequences {
			if previous, ok := latest[seq]; ok {
				e.rank = max(e.rank, previous)
			}
		}
		for _, seq := range sequences {
			latest[seq] = e.rank
		}
		groups[group] = append(groups[group], e)
	}
	for _, group := range groups {
		slices.SortStableFunc(group, func(a, b rankedEntry) int { return cmp.Compare(a.rank, b.rank) })
	}
	return groups
}

func (d *database) addToQueue(queue int64, entries []rankedEntry, claimed claims) error {
	lastID, err := d.lastID()
	if err != nil {
		return err
	}
	var (
		args     []any
		bodies   []byte
		added    int64
		earliest = neverDue
		lines    = map[string]any{"": nil}
		waits    = map[core.Destination]int64{{}: 0}
		waiting  = make(map[int64]int64)
	)
	var n int
	for done := 0; done < len(entries); done += n {
		awaits := entries[done].Awaits // all rows of one statement await the same destination
		if _, ok := waits[awaits]; !ok {
			if waits[awaits], err = d.waitID(queue, awaits); err != nil {
				return err
			}
		}
		args, bodies = append(args[:0], queue, waits[awaits], lastID+int64(done)), bodies[:0]
		for n = 0; n < min(len(entries)-done, insertRows) && len(bodies) < insertBytes && entries[done+n].Awaits == awaits; n++ {
			e, start := entries[done+n].Entry, len(bodies)
			if _, ok := lines[e.OrderKey]; !ok {
				if lines[e.OrderKey], err = d.lineID(queue, e.OrderKey); err != nil {
					return err
				}
			}
			var key any
			if e.Key != "" {
				key = e.Key
			} else if e.ClaimedID != nil { // without a key the insert cannot be ignored, so the ID is certain
				id := lastID + int64(done+n+1)
				*e.ClaimedID = stored.FormatID(id)
				claimed.add(queue, []int64{id})
			}
			due := stored.Nanos(e.Due)
			earliest, bodies = min(earliest, due), stored.AppendLocal(bodies, e)
			args = append(args, lines[e.OrderKey], due, key, bodies[start:])
		}
		inserted, err := d.exec(`INSERT OR IGNORE INTO local_entries (queue, wait, id, line, held, due, key, body)
			SELECT ?, nullif(?, 0), ? + column1, column2, column2 IS NOT NULL, column3, column4, column5 FROM `+numberedRows(n), args...)
		if err != nil {
			return err
		}
		added += inserted
		waiting[waits[awaits]] += inserted
	}
	if err := d.countWaiting(waiting); err != nil {
		return err
	}
	delete(lines, "")
	for _, line := range lines {
		if _, err := d.exec("UPDATE local_lines SET entries = entries + (SELECT count(*) FROM local_entries WHERE line = ?1 AND id > ?2) WHERE id = ?1", line, lastID); err != nil {
			return err
		}
	}
	if _, err := d.exec("UPDATE local_queues SET waiting = waiting + ?, cursor = min(cursor, ?) WHERE id = ?", added, earliest, queue); err != nil {
		return err
	}
	_, err = d.exec("UPDATE sqlite_sequence SET seq = ? WHERE name = 'entries'", lastID+int64(len(entries)))
	return err
}

// rescheduleLocal updates entries. The caller must then call rewindCursors with their
// IDs.
func (d *database) rescheduleLocal(entries []localretry.Entry) error {
	var body []byte
	var run []int64 // the IDs of consecutive entries with the same Awaits
	for i := range entries {
		e := &entries[i]
		body = stored.AppendLocal(body[:0], e)
		if _, err := d.exec("UPDATE local_entries SET damaged = FALSE, due = ?, body = ? WHERE id = ?", stored.Nanos(e.Due), body, stored.ParseID(e.ID)); err != nil {
			return err
		}
		run = append(run, stored.ParseID(e.ID))
		if i+1 < len(entries) && entries[i+1].Awaits == e.Awaits {
			continue
		}
		if err := d.setAwaits(run, e.Awaits); err != nil {
			return err
		}
		run = run[:0]
	}
	return nil
}

// rewindCursors moves each queue's cursor back to the due times of the given entries. A
// claim searches only from the cursor onwards, so it would otherwise miss them.
func (d *database) rewindCursors(ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	_, err := d.exec(`UPDATE local_queues SET cursor = min(cursor, e.due)
		FROM (SELECT queue, min(due) AS due FROM local_entries WHERE `+idInList+" GROUP BY queue) e WHERE id = e.queue", numberList(ids))
	return err
}

func (d *database) removeLocal(ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	var queue, line, wait int64
	queues, lines, waits := make(map[int64]int), make(map[int64]int), make(map[int64]int64)
	if err := d.eachRow("DELETE FROM local_entries WHERE "+idInList+" RETURNING queue, coalesce(line, 0), coalesce(wait, 0)",
		[]any{numberList(ids)}, []any{&queue, &line, &wait},
		func() bool {
			queues[queue]++
			lines[line]++
			waits[wait]--
			return true
		}); err != nil {
		return err
	}
	if err := d.countWaiting(waits); err != nil {
		return err
	}
	delete(lines, 0)
	for line, n := range lines {
		if _, err := d.exec("UPDATE local_lines SET entries = entries - ? WHERE id = ?", n, line); err != nil {
			return err
		}
	}
	for queue, n := range queues {
		if _, err := d.exec("UPDATE local_queues SET waiting = waiting - ? WHERE id = ?", n, queue); err != nil {
			return err
		}
	}
	return nil
}

func (d *database) addLocalLetters(letters []localretry.DeadLetter) error {
	var pending []dlq.Letter
	for i := range letters {
		l := &letters[i]
		pending = append(pending, l.Letter)
		if l.HoldKey == "" {
			continue
		}
		if err := d.addLetters(pending); err != nil {
			return err
		}
		if err := d.holdOrderKey(l); err != nil {
			return err
		}
		pending = pending[:0]
	}
	return d.addLetters(pending)
}

// holdOrderKey makes a dead letter block its order key. l must be the last letter inserted, or
// a duplicate of a stored one.
func (d *database) holdOrderKey(l *localretry.DeadLetter) error {
	queue, err := d.queueID(l.Endpoint, l.Subscription)
	if err != nil {
		return err
	}
	line, err := d.lineID(queue, l.HoldKey)
	if err != nil {
		return err
	}
	_, err = d.exec(`INSERT INTO local_holds VALUES (coalesce((SELECT id FROM letters WHERE key = CAST(? AS BLOB)), (SELECT max(id) FROM letters)), ?)
		ON CONFLICT DO NOTHING`, l.Key, line)
	return err
}
