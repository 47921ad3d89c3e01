// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/localretry"
)

// waitSchema is the migration that stores the destination that a local entry waits for. As with localSchema,
// Go code rather than a trigger updates the counts after inserts and deletes.
const waitSchema = `
-- A wait is the group of a queue's entries that await the same destination.
CREATE TABLE local_waits (
	id       INTEGER PRIMARY KEY,
	queue    INTEGER NOT NULL,
	endpoint TEXT NOT NULL,
	name     TEXT NOT NULL,
	entries  INTEGER NOT NULL DEFAULT 0,
	UNIQUE (queue, endpoint, name)
) STRICT;

ALTER TABLE local_entries ADD wait INTEGER; -- NULL if the entry awaits nothing or is damaged
DROP INDEX local_due;
CREATE INDEX local_due ON local_entries (queue, due) WHERE NOT held AND NOT damaged AND wait IS NULL;
CREATE INDEX local_wait ON local_entries (wait) WHERE wait IS NOT NULL AND NOT held;

CREATE TRIGGER wait_change AFTER UPDATE OF wait ON local_entries BEGIN
	UPDATE local_waits SET entries = entries + 1 WHERE id = new.wait;
	UPDATE local_waits SET entries = entries - 1 WHERE id = old.wait;
END;
CREATE TRIGGER wait_empty AFTER UPDATE OF entries ON local_waits WHEN new.entries = 0 BEGIN
	DELETE FROM local_waits WHERE id = new.id;
END;
`

const waitByName = "SELECT id FROM local_waits WHERE queue = ? AND endpoint = ? AND name = ?"

// awaitsColumns is SQL for the endpoint and name that the local entry e awaits.
const awaitsColumns = "coalesce((SELECT endpoint FROM local_waits WHERE id = e.wait), ''), coalesce((SELECT name FROM local_waits WHERE id = e.wait), '')"

// waitID finds or creates a wait: the group of a queue's entries that await one destination. The caller must
// then call countWaiting, so that a trigger deletes the wait if it stays empty.
func (d *database) waitID(queue int64, awaits core.Destination) (int64, error) {
	const insert = "INSERT INTO local_waits (queue, endpoint, name) VALUES (?, ?, ?) RETURNING id"
	return d.findOrInsert(waitByName, insert, queue, awaits.Endpoint, awaits.Name)
}

// countWaiting adjusts the entry counts in local_waits. changes maps a row's ID to its delta; ID 0 is ignored.
func (d *database) countWaiting(changes map[int64]int64) error {
	for wait, n := range changes {
		if wait == 0 {
			continue
		}
		if _, err := d.exec("UPDATE local_waits SET entries = entries + ? WHERE id = ?", n, wait); err != nil {
			return err
		}
	}
	return nil
}

// setAwaits sets the destination that entries wait for. If awaits is zero, the caller must also call rewindCursors.
func (d *database) setAwaits(ids []int64, awaits core.Destination) error {
	if awaits.IsZero() {
		var anyWaits bool // true if any entry awaits a destination; if none does, the per-entry lookups are skipped
		if err := d.queryRow("SELECT EXISTS (SELECT * FROM local_waits)", nil, &anyWaits); err != nil || !anyWaits {
			return err
		}
		_, err := d.exec("UPDATE local_entries SET wait = NULL WHERE wait IS NOT NULL AND "+idInList, numberList(ids))
		return err
	}
	args := []any{awaits.Endpoint, awaits.Name, numberList(ids)}
	if _, err := d.exec("INSERT OR IGNORE INTO local_waits (queue, endpoint, name) SELECT queue, ?, ? FROM local_entries WHERE "+idInList, args...); err != nil {
		return err
	}
	const wait = "(SELECT id FROM local_waits WHERE queue = e.queue AND endpoint = ?1 AND name = ?2)"
	_, err := d.exec("UPDATE local_entries AS e SET wait = "+wait+" WHERE wait IS NOT "+wait+" AND "+idInList, args...)
	return err
}

// stopWaiting makes entries ordinary retries, which are claimed at their due time.
func (d *database) stopWaiting(ids []int64) error {
	if err := d.setAwaits(ids, core.Destination{}); err != nil {
		return err
	}
	return d.rewindCursors(ids)
}

// findWaiting returns the IDs of n entries that await one destination and are neither held nor claimed.
// order is ASC for the oldest and DESC for the newest.
func (d *database) findWaiting(q localQueue, wait int64, order string, n int) (ids []int64, err error) {
	var id int64
	err = d.eachRow("SELECT id FROM local_entries WHERE wait = ? AND NOT held ORDER BY id "+order, []any{wait}, []any{&id}, func() bool {
		if !q.claimed[id] {
			ids = append(ids, id)
		}
		return len(ids) < n
	})
	return ids, err
}

// waitStats counts a queue's entries by the destination that they await. It returns nil if none awaits one.
func (d *database) waitStats(q localQueue) (*[]localretry.Wait, error) {
	var (
		id    int64
		ids   []int64
		w     localretry.Wait
		waits []localretry.Wait
	)
	err := d.eachRow("SELECT id, endpoint, name, entries FROM local_waits WHERE queue = ? ORDER BY endpoint, name",
		[]any{q.id}, []any{&id, &w.Awaits.Endpoint, &w.Awaits.Name, &w.Entries},
		func() bool {
			ids = append(ids, id)
			waits = append(waits, w)
			return true
		})
	if err != nil || len(waits) == 0 {
		return nil, err
	}
	for i, id := range ids {
		ready, err := d.findWaiting(q, id, "DESC", 1) // start with the newest, which is the least likely to be claimed
		if err != nil {
			return nil, err
		}
		waits[i].Ready = len(ready) > 0
	}
	return &waits, nil
}
