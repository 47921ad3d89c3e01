// SPDX-License-Identifier: Apache-2.0

package memjournal

import "slices"

// disk holds the parts of a database that an unsynced transaction can change, as they were at the last
// sync. Claims are left out, because they end with their host.
type disk struct {
	entries    []*entry
	crashMarks []*crashMark
}

// CutPower undoes the transactions since the last sync. It models a SQLite file, so the database's only
// journal must come from [Journal.Alone], and must have been killed.
func (d *Database) CutPower() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.entries = slices.Clone(d.disk.entries)
	d.crashMarks = slices.Clone(d.disk.crashMarks)
}

// sync makes all transactions so far survive CutPower. It is called wherever package journal syncs, and
// a test there compares the two.
func (d *Database) sync() {
	d.disk.entries = append(d.disk.entries[:0], d.entries...)
	d.disk.crashMarks = append(d.disk.crashMarks[:0], d.crashMarks...)
}

// includesLast reports whether one of the entries is the last with its order key.
func (d *Database) includesLast(ids []int64) (bool, error) {
	return slices.ContainsFunc(ids, func(id int64) bool {
		e := d.find(id, true)
		if e == nil || e.retry.OrderKey == "" {
			return false
		}
		return !slices.ContainsFunc(d.entries, func(later *entry) bool {
			return later.id > id && later.queue == e.queue && later.retry.OrderKey == e.retry.OrderKey
		})
	}), nil
}
