// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"context"
	"database/sql"
	"errors"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Move gives a subscription's local retries, held keys and dead letters to another subscription,
// as after a rename. If from and to have no Name, it does that for all subscriptions of an
// endpoint, which keep their names, and also moves the copies and scheduled messages that go to it.
//
// Messages keep their IDs, attempts and due times. If both subscriptions hold a key, its messages
// are merged in the order they were stored. Move uses one transaction, and the host cannot write
// meanwhile. If a host or a replay is using the old name, the error matches [fs.ErrInvalid].
func (a *Admin) Move(ctx context.Context, from, to core.Destination) (Moved, error) {
	if err := stored.CheckRename(from, to); err != nil {
		return Moved{}, err
	}
	m := &renamer{from: from, to: to}
	if err := a.withWriter(func(w *database) error {
		m.d = w
		return w.write(ctx, synced, m.run)
	}); err != nil {
		return Moved{}, err
	}
	return m.Moved, nil
}

// renamer holds the state of one Move call.
type renamer struct {
	Moved
	d        *database
	from, to core.Destination
}

func (m *renamer) run() error {
	if err := m.checkUnused(); err != nil {
		return err
	}
	var name string
	var names []string
	if err := m.d.eachRow(`SELECT subscription FROM (SELECT endpoint, subscription FROM local_queues UNION SELECT endpoint, subscription FROM letter_groups)
		WHERE endpoint = ?1 AND ?2 IN ('', subscription)`, []any{m.from.Endpoint, m.from.Name}, []any{&name},
		func() bool { names = append(names, name); return true }); err != nil {
		return err
	}
	for _, name := range names {
		if err := m.renameLocal(name); err != nil {
			return err
		}
		if err := m.renameLetters(name); err != nil {
			return err
		}
	}
	if m.from.Name == "" {
		return m.renameCopies()
	}
	return nil
}

// checkUnused returns an error if a running host or replay is still using messages under the old name.
func (m *renamer) checkUnused() error {
	running, err := hostRunning(m.d.path)
	if err != nil {
		return err
	}
	var claimed bool
	if err := m.d.queryRow(`SELECT EXISTS (SELECT * FROM local_queues q CROSS JOIN local_claims c ON c.queue = q.id, json_each(c.ids) j
			CROSS JOIN local_entries e ON e.id = j.value WHERE endpoint = ?1 AND ?2 IN ('', subscription))
		OR ?2 = '' AND EXISTS (SELECT * FROM entries WHERE endpoint = ?1 AND lease IS NOT NULL)`, []any{m.from.Endpoint, m.from.Name}, &claimed); err != nil {
		return err
	}
	if running && claimed {
		return stored.NotRenamed("the service is running retries under the old name: remove that name from the service first")
	}
	replays, err := m.d.readReplays(running, "state = 'running'")
	if err != nil {
		return err
	}
	return stored.CheckReplays(replays, m.from)
}

// newLineSQL finds the ID that a row's order key has in the queue ?2. The row's line column holds the old ID.
const newLineSQL = "(SELECT b.id FROM local_lines a CROSS JOIN local_lines b ON b.queue = ?2 AND b.key = a.key WHERE a.id = line)"

// renameLocalSQL merges the queue ?1 into the queue ?2. It marks all entries of the merged order keys as held.
// Updating the counts then fires the trigger that releases each key's oldest entry.
var renameLocalSQL = [...]string{
	"INSERT OR IGNORE INTO local_lines (queue, key) SELECT ?2, key FROM local_lines WHERE queue = ?1",
	"UPDATE local_entries SET held = TRUE WHERE NOT held AND line IN (SELECT id FROM local_lines WHERE queue = ?2 AND key IN (SELECT key FROM local_lines WHERE queue = ?1))",
	"UPDATE local_entries SET queue = ?2, held = line IS NOT NULL, line = " + newLineSQL + " WHERE queue = ?1",
	"UPDATE local_holds SET line = " + newLineSQL + " WHERE line IN (SELECT id FROM local_lines WHERE queue = ?1)",
	"UPDATE local_lines AS b SET entries = b.entries + a.entries, letters = b.letters + a.letters FROM local_lines a WHERE a.queue = ?1 AND b.queue = ?2 AND b.key = a.key",
	"UPDATE local_lines SET entries = 0, letters = 0 WHERE queue = ?1",
	"UPDATE local_queues SET waiting = waiting + (SELECT waiting FROM local_queues WHERE id = ?1) WHERE id = ?2",
	"UPDATE local_queues SET waiting = 0 WHERE id = ?1",
}

// renameWaitsSQL runs after renameLocalSQL. It recreates the moved entries' awaited destinations in the new queue.
var renameWaitsSQL = [...]string{
	"INSERT OR IGNORE INTO local_waits (queue, endpoint, name) SELECT ?2, endpoint, name FROM local_waits WHERE queue = ?1",
	`UPDATE local_entries SET wait = (SELECT b.id FROM local_waits a JOIN local_waits b USING (endpoint, name) WHERE a.id = wait AND b.queue = ?2)
		WHERE wait IN (SELECT id FROM local_waits WHERE queue = ?1)`,
}

func (m *renamer) renameLocal(subscription string) error {
	var source int64
	var waiting int
	err := m.d.queryRow("SELECT id, waiting FROM local_queues WHERE endpoint = ? AND subscription = ?", []any{m.from.Endpoint, subscription}, &source, &waiting)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	target, err := m.d.queueID(m.to.Endpoint, cmp.Or(m.to.Name, subscription))
	if err != nil {
		return err
	}
	m.Retries += waiting
	if err := m.execAll(renameLocalSQL[:], source, target); err != nil {
		return err
	}
	return m.execAll(renameWaitsSQL[:], source, target)
}

func (m *renamer) execAll(statements []string, args ...any) error {
	for _, statement := range statements {
		if _, err := m.d.exec(statement, args...); err != nil {
			return err
		}
	}
	return nil
}

func (m *renamer) renameLetters(subscription string) error {
	var pattern string
	var patterns []string
	if err := m.d.eachRow("SELECT pattern FROM letter_groups WHERE endpoint = ? AND subscription = ? ORDER BY id", []any{m.from.Endpoint, subscription}, []any{&pattern},
		func() bool { patterns = append(patterns, pattern); return true }); err != nil {
		return err
	}
	for _, pattern := range patterns {
		target, err := m.d.groupID(groupKey{m.to.Endpoint, cmp.Or(m.to.Name, subscription), pattern})
		if err != nil {
			return err
		}
		n, err := m.d.exec("UPDATE letters SET group_id = ? WHERE group_id = (SELECT id FROM letter_groups WHERE endpoint = ? AND subscription = ? AND pattern = ?)",
			target, m.from.Endpoint, subscription, pattern)
		if err != nil {
			return err
		}
		m.DeadLetters += int(n)
	}
	return nil
}

// renameCopies moves the copies and the unnamed scheduled messages from the old endpoint to the new one.
func (m *renamer) renameCopies() error {
	from, to := m.from.Endpoint, m.to.Endpoint
	if err := m.d.queryRow("SELECT count(*) FROM entries WHERE endpoint = ? AND "+isUnnamed, []any{from}, &m.Scheduled); err != nil {
		return err
	}
	n, err := m.d.exec("UPDATE entries SET endpoint = ?2, lease = NULL WHERE endpoint = ?1", from, to)
	if err != nil {
		return err
	}
	m.Retries += int(n) - m.Scheduled
	if _, err := m.d.exec(`INSERT INTO counts (endpoint, total, parked) SELECT ?2, total, parked FROM counts WHERE endpoint = ?1
		ON CONFLICT DO UPDATE SET total = total + excluded.total, parked = parked + excluded.parked`, from, to); err != nil {
		return err
	}
	if err := m.renameNamed(); err != nil {
		return err
	}
	_, err = m.d.exec("DELETE FROM counts WHERE endpoint = ?", from)
	return err
}

// renameNamed moves the named messages to the new endpoint, along with the counts of all scheduled messages.
func (m *renamer) renameNamed() error {
	n, err := m.d.exec("UPDATE scheduled SET endpoint = ?2 WHERE endpoint = ?1", m.from.Endpoint, m.to.Endpoint)
	if err != nil {
		return err
	}
	m.Scheduled += int(n)
	_, err = m.d.exec("UPDATE counts AS b SET unnamed = b.unnamed + a.unnamed, named = b.named + a.named FROM counts a WHERE a.endpoint = ?1 AND b.endpoint = ?2",
		m.from.Endpoint, m.to.Endpoint)
	return err
}
