// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Schedule implements durable.Builtin.
func (j *Journal) Schedule() schedule.Store { return namedStore{j} }

// namedStore implements [schedule.Store].
type namedStore struct{ j *Journal }

func (s namedStore) Write(ctx context.Context, changes []schedule.Change) ([]bool, error) {
	d := s.j.db
	found, err := query(ctx, s.j, CallWriteNamed, func() (found []bool) {
		if slices.ContainsFunc(changes, func(c schedule.Change) bool { return d.lockedNames[c.Name] != nil }) {
			return nil
		}
		for _, c := range changes {
			cancelled := d.changeNamed(cloneChange(c))
			if cancelled || c.Message != nil {
				d.sync()
			}
			found = append(found, cancelled)
		}
		return found
	})
	if err == nil && len(found) < len(changes) {
		return nil, schedule.ErrLocked
	}
	return found, err
}

func (s namedStore) NextDue(ctx context.Context, endpoints []string) (map[string]time.Time, error) {
	return query(ctx, s.j, CallReadNamed, func() map[string]time.Time {
		next := make(map[string]time.Time)
		for _, m := range s.j.db.named {
			if slices.Contains(endpoints, m.Copy.To.Endpoint) {
				next[m.Copy.To.Endpoint] = clock.Earliest(next[m.Copy.To.Endpoint], m.Due)
			}
		}
		return next
	})
}

func (s namedStore) Claim(ctx context.Context, c journaltype.JournalClaim) ([]journaltype.JournalEntry, error) {
	d := s.j.db
	taken, err := s.j.claimEntries(ctx, func(int64) (added []*entry) {
		for _, m := range d.namedByDue() {
			name := m.Name
			if m.Copy.To.Endpoint != c.Endpoint || m.Due.After(c.Now) || d.lockedNames[name] != nil || len(added) == c.Messages || c.Bytes <= 0 {
				continue
			}
			delete(d.named, name)
			e := d.insertCopy(s.j.name, &journaltype.JournalEntry{Copy: m.Copy, Due: m.Due})
			e.lease = c.Now.Add(c.Lease)
			added = append(added, e)
			c.Bytes -= int64(m.Copy.Message.Size())
		}
		if len(added) > 0 {
			d.sync()
		}
		return added
	})
	return asCopies(taken), err
}

func (s namedStore) Count(ctx context.Context) (map[string]int, error) {
	return query(ctx, s.j, CallReadNamed, func() map[string]int {
		counts := make(map[string]int)
		for _, m := range s.j.db.named {
			counts[m.Copy.To.Endpoint]++
		}
		return counts
	})
}

// changeNamed applies c, and reports whether it has cancelled a message.
func (d *Database) changeNamed(c schedule.Change) bool {
	if c.Message != nil {
		d.named[c.Name] = *c.Message
		d.report("", Named, c.Message.Copy.Message)
		return false
	}
	_, found := d.named[c.Name]
	delete(d.named, c.Name)
	return found
}

func (d *Database) namedByDue() []stored.Outgoing {
	return slices.SortedFunc(maps.Values(d.named), func(a, b stored.Outgoing) int {
		return cmp.Or(a.Due.Compare(b.Due), cmp.Compare(a.Name, b.Name))
	})
}

// cloneChange returns a deep copy of c, because publishers reuse their buffers.
func cloneChange(c schedule.Change) schedule.Change {
	if c.Message != nil {
		c.Message = new(cloneOutgoing(c.Message))
		c.Message.Name = c.Name
	}
	return c
}
