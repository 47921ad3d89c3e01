// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"slices"
	"time"
)

const (
	// crashMarkRetention is how long the crash marks of a dead replica are kept.
	crashMarkRetention = 15 * time.Minute
	// silentAfter is how long a replica may miss heartbeats before the others see its marks.
	silentAfter = 3 * heartbeatInterval
)

type crashMark struct {
	replica int64
	key     string
	count   int
	crashed time.Time // when its replica was taken over, or zero
}

// CrashMarks implements localretry.Store. It returns the marks of this replica and of crashed
// replicas.
func (j *Journal) CrashMarks(ctx context.Context) (map[string]int, error) {
	owner := j.View().Lease.Owner
	return query(ctx, j, CallOther, func() map[string]int {
		counts := j.db.countMarks(func(m *crashMark) bool { return !m.crashed.IsZero() })
		for _, m := range j.db.crashMarks {
			if m.replica == owner {
				counts[m.key] = max(counts[m.key], m.count)
			}
		}
		return counts
	})
}

// SetCrashMark implements localretry.Store.
func (j *Journal) SetCrashMark(ctx context.Context, key string, count int) error {
	owner, err := j.ownerID(ctx)
	if err != nil {
		return err
	}
	d := j.db
	return j.transact(ctx, CallCrashMark, func() {
		if count != 0 && !d.isLive(owner) {
			return
		}
		d.crashMarks = slices.DeleteFunc(d.crashMarks, func(m *crashMark) bool {
			return m.key == key && (m.replica == owner || count == 0 && !m.crashed.IsZero())
		})
		if count != 0 {
			d.crashMarks = append(d.crashMarks, &crashMark{replica: owner, key: key, count: count})
		}
	})
}

// CrashCount implements shared.Membership.
func (j *Journal) CrashCount(ctx context.Context, key string, within time.Duration) (count int, certain bool, err error) {
	owner := j.View().Lease.Owner
	err = j.transact(ctx, CallOther, func() {
		certain = true
		for _, m := range j.db.crashMarks {
			if m.key != key || m.replica == owner {
				continue
			}
			if r := j.db.replica(m.replica); r == nil {
				count = max(count, m.count)
			} else if time.Since(r.Seen) >= within {
				certain = false
			}
		}
	})
	return count, certain, err
}

// countMarks returns, for each key of the matching marks, the highest count or the number of
// marks if that is higher.
func (d *Database) countMarks(match func(*crashMark) bool) map[string]int {
	counts, marks := make(map[string]int), make(map[string]int)
	for _, m := range d.crashMarks {
		if match(m) {
			marks[m.key]++
			counts[m.key] = max(counts[m.key], m.count, marks[m.key])
		}
	}
	return counts
}

// crashes counts the marks of replicas that have crashed, or have only missed heartbeats so far.
func (d *Database) crashes() map[string]int {
	return d.countMarks(func(m *crashMark) bool {
		r := d.replica(m.replica)
		return r == nil || time.Since(r.Seen) >= silentAfter
	})
}
