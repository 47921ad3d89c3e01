// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"database/sql"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// orderKeySQL is a SQL expression for the order key of the local entry with the alias
// e.
const orderKeySQL = "coalesce((SELECT key FROM local_lines WHERE id = e.line), '')"

// claims holds the IDs of the claimed local entries, by queue ID. Claims are kept in
// memory, because updating a row costs as much as inserting it, and claims need not
// outlive the host.
type claims map[int64]map[int64]bool

func (c claims) add(queue int64, ids []int64) {
	for _, id := range ids {
		if c[queue] == nil {
			c[queue] = make(map[int64]bool)
		}
		c[queue][id] = true
	}
}

func (c claims) of(queue int64) []int64 { return slices.Collect(maps.Keys(c[queue])) }

// remove ends the claims on the given entries. It returns the IDs that were claimed, grouped by queue.
func (c claims) remove(ids []int64) map[int64][]int64 {
	ended := make(map[int64][]int64)
	for queue, claimed := range c {
		for _, id := range ids {
			if claimed[id] {
				delete(claimed, id)
				ended[queue] = append(ended[queue], id)
			}
		}
		if len(claimed) == 0 {
			delete(c, queue)
		}
	}
	return ended
}

// storeClaims writes a queue's claimed IDs to the file, so that Admin can see them.
func (d *database) storeClaims(queue int64, claimed map[int64]bool, added []int64) error {
	_, err := d.exec("REPLACE INTO local_claims VALUES (?, ?)", queue, numberList(slices.AppendSeq(slices.Clip(added), maps.Keys(claimed))))
	return err
}

// localQueue holds the state needed to find a queue's unclaimed entries.
type localQueue struct {
	id, cursor int64
	claimed    map[int64]bool
}

// findDue returns the IDs of the earliest n unclaimed entries with a due time <= now, and the last
// entry's due time. It reads only the index.
func (d *database) findDue(q localQueue, now int64, n int) (ids []int64, last int64, err error) {
	var id, due int64
	err = d.eachRow("SELECT id, due FROM local_entries WHERE queue = ? AND NOT held AND NOT damaged AND wait IS NULL AND due BETWEEN ? AND ? ORDER BY due, id",
		[]any{q.id, q.cursor, now}, []any{&id, &due},
		func() bool {
			if !q.claimed[id] {
				ids, last = append(ids, id), due
			}
			return len(ids) < n
		})
	return ids, last, err
}

// claimer collects the entries for one ClaimLocal call, within a transaction.
type claimer struct {
	localretry.Claim
	db    *database
	queue localQueue // the queue's state before this claim
	wait  int64      // the ID in the local_waits table for c.Awaits, or 0

	entries []localretry.Entry
	ids     []int64
	size    int64
}

func (c *claimer) run(all claims) error {
	err := c.db.queryRow("SELECT id, cursor FROM local_queues WHERE endpoint = ? AND subscription = ?",
		[]any{c.Endpoint, c.Subscription}, &c.queue.id, &c.queue.cursor)
	if err == nil && !c.Awaits.IsZero() {
		err = c.db.queryRow(waitByName, []any{c.queue.id, c.Awaits.Endpoint, c.Awaits.Name}, &c.wait)
	}
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	c.queue.claimed = all[c.queue.id]
	if err := c.takeFirsts(); err != nil || len(c.ids) == 0 {
		return err
	}
	if c.wait == 0 {
		if _, err := c.db.exec("UPDATE local_queues SET cursor = ? WHERE id = ?", stored.Nanos(c.entries[len(c.entries)-1].Due), c.queue.id); err != nil {
			return err
		}
	}
	if err := c.takeFollowers(); err != nil {
		return err
	}
	return c.db.storeClaims(c.queue.id, c.queue.claimed, c.ids)
}

// full reports whether the byte limit is reached. The first entry always fits.
func (c *claimer) full() bool { return len(c.ids) > 0 && c.size >= c.Bytes }

// findFirsts returns the IDs of the entries to claim, excluding those held behind another of their key.
func (c *claimer) findFirsts() ([]int64, error) {
	if c.wait != 0 {
		return c.db.findWaiting(c.queue, c.wait, "ASC", c.Messages)
	}
	ids, _, err := c.db.findDue(c.queue, stored.Nanos(c.Now), c.Messages)
	return ids, err
}

// takeFirsts claims entries that are not held by an earlier entry or a dead letter of their key. It flags any
// damaged entries it finds.
func (c *claimer) takeFirsts() error {
	for len(c.ids) < c.Messages && !c.full() {
		// After the first iteration, ids starts with the entries that this claim
		// already has.
		ids, err := c.findFirsts()
		if err != nil || len(ids) == len(c.ids) {
			return err
		}
		var damaged []int64
		if err := c.read("json_each(?) j CROSS JOIN local_entries e ON e.id = j.value", []any{numberList(ids[len(c.ids):])},
			func(id int64, e *localretry.Entry) bool {
				if e == nil {
					damaged = append(damaged, id)
					return true
				}
				return c.take(id, e)
			}); err != nil || len(damaged) == 0 {
			return err
		}
		if _, err := c.db.exec("UPDATE local_entries SET damaged = TRUE, wait = NULL WHERE "+idInList, numberList(damaged)); err != nil {
			return err
		}
	}
	return nil
}

// takeFollowers claims held entries that wait behind the entries already claimed. Each
// order key gets an equal share of c.Followers, and any unused share goes to later
// keys.
func (c *claimer) takeFollowers() error {
	var firsts []int64
	for i := range c.entries {
		if c.entries[i].OrderKey != "" {
			firsts = append(firsts, c.ids[i])
		}
	}
	start := len(c.ids)
	for i, first := range firsts {
		left := c.Followers - (len(c.ids) - start)
		if left <= 0 || c.full() {
			break
		}
		share := (left-1)/(len(firsts)-i) + 1
		if err := c.read("local_entries e WHERE line = (SELECT line FROM local_entries WHERE id = ?1) AND id > ?1 ORDER BY id", []any{first},
			func(id int64, e *localretry.Entry) bool {
				share--
				return e != nil && !c.queue.claimed[id] && !e.Due.After(c.Now) && c.take(id, e) && share > 0
			}); err != nil {
			return err
		}
	}
	return nil
}

// take adds an entry to the claim, and reports whether there is room for another.
func (c *claimer) take(id int64, e *localretry.Entry) bool {
	c.entries, c.ids, c.size = append(c.entries, *e), append(c.ids, id), c.size+int64(e.Message.Size())
	return !c.full()
}

// read calls the function next for each row of a FROM clause, until next returns false. It stops at an entry
// that awaits a destination other than c.Awaits. For a damaged entry, it passes nil.
func (c *claimer) read(from string, args []any, next func(id int64, e *localretry.Entry) bool) error {
	var (
		e             localretry.Entry
		id, due, wait int64
		key, orderKey string
		body          []byte
	)
	return c.db.eachRow("SELECT e.id, due, coalesce(wait, 0), coalesce(e.key, ''), "+orderKeySQL+", body FROM "+from, args, []any{&id, &due, &wait, &key, &orderKey, &body},
		func() bool {
			if wait != 0 && wait != c.wait {
				return false
			}
			var err error
			if e, err = stored.DecodeLocal(body); err != nil {
				return next(id, nil)
			}
			e.ID, e.Endpoint, e.Subscription, e.Due, e.Key, e.OrderKey = stored.FormatID(id), c.Endpoint, c.Subscription, time.Unix(0, due), key, orderKey
			return next(id, &e)
		})
}
