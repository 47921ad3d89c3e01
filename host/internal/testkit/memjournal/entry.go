// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// queue is the copies for one endpoint, or the local retries of one subscription.
type queue struct {
	local bool
	at    core.Destination // the subscription, or only the endpoint for copies
}

func copyQueue(endpoint string) queue { return queue{at: core.Destination{Endpoint: endpoint}} }

func localQueue(endpoint, subscription string) queue {
	return queue{local: true, at: core.Destination{Endpoint: endpoint, Name: subscription}}
}

// entry is a stored copy or local retry.
type entry struct {
	queue
	id        int64
	key       string
	due       time.Time
	owner     int64     // the replica that has claimed it, or 0
	lease     time.Time // when the claim of a copy expires
	recovered bool

	copied journaltype.JournalEntry // set for a copy
	retry  localretry.Entry         // set for a local retry
	awaits core.Destination         // the destination that the entry waits for; kept apart, because claims need not return it
}

func (e *entry) message() core.Message {
	if e.local {
		return e.retry.Message
	}
	return e.copied.Copy.Message
}

func (e *entry) release() { e.owner, e.lease = 0, time.Time{} }

// asCopy returns a deep copy of the entry as a journaltype.JournalEntry.
func (e *entry) asCopy() journaltype.JournalEntry {
	c := e.copied
	c.ID, c.Due, c.Copy = stored.FormatID(e.id), e.due, cloneCopy(&c.Copy)
	return c
}

// asRetry returns a deep copy of the entry as a localretry.Entry.
func (e *entry) asRetry() localretry.Entry {
	r := cloneRetry(&e.retry)
	r.ID, r.Due, r.Recovered = stored.FormatID(e.id), e.due, e.recovered
	return r
}

func cloneCopy(c *journaltype.Copy) journaltype.Copy {
	clone, _ := stored.DecodeCopy(stored.AppendCopy(nil, c)) // decoding what was just encoded cannot fail
	clone.To.Endpoint, clone.Subscription = c.To.Endpoint, c.Subscription
	return clone
}

func cloneRetry(e *localretry.Entry) localretry.Entry {
	clone, _ := stored.DecodeLocal(stored.AppendLocal(nil, e)) // decoding what was just encoded cannot fail
	clone.Endpoint, clone.Subscription, clone.Key, clone.OrderKey = e.Endpoint, e.Subscription, e.Key, e.OrderKey
	return clone
}

// insert adds e and returns it. If an entry of its kind has the same non-empty key, insert
// returns that one instead.
func (d *Database) insert(replica string, e *entry) *entry {
	if old := d.findKey(e.key, e.local); old != nil {
		return old
	}
	e.id = d.newID()
	d.entries = append(d.entries, e)
	if e.local {
		d.report(replica, Stored, e.message())
	} else {
		d.report(replica, Copied, e.message())
	}
	return e
}

func (d *Database) insertCopy(replica string, c *journaltype.JournalEntry) *entry {
	e := &entry{queue: copyQueue(c.Copy.To.Endpoint), key: c.Key, due: c.Due, copied: *c}
	e.copied.Copy = cloneCopy(&c.Copy)
	return d.insert(replica, e)
}

// find returns an entry, or nil if there is none of that kind.
func (d *Database) find(id int64, local bool) *entry {
	i, ok := slices.BinarySearchFunc(d.entries, id, func(e *entry, id int64) int { return cmp.Compare(e.id, id) })
	if !ok || d.entries[i].local != local {
		return nil
	}
	return d.entries[i]
}

// findKey is like find, for a key. No entry matches the empty key.
func (d *Database) findKey(key string, local bool) *entry {
	for _, e := range d.entries {
		if key != "" && e.key == key && e.local == local {
			return e
		}
	}
	return nil
}

func (d *Database) remove(replica string, e *entry) {
	d.entries = slices.DeleteFunc(d.entries, func(other *entry) bool { return other == e })
	d.report(replica, Removed, e.message())
}

// line holds the entries and dead letters that share one order key.
type line struct {
	entries []*entry
	letters int
}

// lines groups the entries and dead letters of a queue by order key.
type lines map[string]line

func (d *Database) linesOf(q queue) lines {
	all := make(lines)
	for _, e := range d.entries {
		if key := e.retry.OrderKey; e.queue == q && key != "" {
			all[key] = line{entries: append(all[key].entries, e)}
		}
	}
	for i := range d.letters {
		if l := &d.letters[i]; l.HoldKey != "" && localQueue(l.Endpoint, l.Subscription) == q {
			all[l.HoldKey] = line{all[l.HoldKey].entries, all[l.HoldKey].letters + 1}
		}
	}
	return all
}

// holds reports whether e waits behind an entry or a dead letter.
func (all lines) holds(e *entry) bool {
	l, ok := all[e.retry.OrderKey]
	return ok && (l.letters > 0 || l.entries[0] != e)
}

func compareQueues(a, b queue) int { return compareDestinations(a.at, b.at) }

func compareDestinations(a, b core.Destination) int {
	return cmp.Or(cmp.Compare(a.Endpoint, b.Endpoint), cmp.Compare(a.Name, b.Name))
}

// queues returns the queues of one kind that have entries or blocked keys, sorted by name.
func (d *Database) queues(local bool) []queue {
	var all []queue
	for _, e := range d.entries {
		if e.local == local && !slices.Contains(all, e.queue) {
			all = append(all, e.queue)
		}
	}
	for i := range d.letters {
		if l := &d.letters[i]; local && l.HoldKey != "" {
			all = append(all, localQueue(l.Endpoint, l.Subscription))
		}
	}
	slices.SortFunc(all, compareQueues)
	return slices.Compact(all)
}
