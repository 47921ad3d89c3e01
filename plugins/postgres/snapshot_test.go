// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"fmt"
	"testing"
	"time"
)

// workQuery counts the blocks and index entries that the session has read in the transport's schema.
const workQuery = `SELECT sum(pg_stat_get_xact_blocks_fetched(oid) + pg_stat_get_xact_tuples_returned(oid))::bigint
	FROM pg_class WHERE relnamespace = 'longshore_queue'::regnamespace`

func TestWorkDoesNotGrowWhileASnapshotIsHeld(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ordered bool
		keys    int
	}{"unordered": {false, 1}, "hot keys": {true, 2}, "many keys": {true, 50}} {
		t.Run(name, func(t *testing.T) { checkSteadyWork(newFixture(t), c.ordered, c.keys) })
		t.Run(name+", analyzed while empty, with a stuck message", func(t *testing.T) {
			f := newFixture(t)
			f.db.exec("VACUUM ANALYZE messages, deliveries, cursors, groups")
			q := newQueue(f.db, "t")
			q.publish(0, []string{"stuck"}, 0)
			q.claim(c.ordered, 1, time.Hour)
			checkSteadyWork(f, c.ordered, c.keys)
		})
	}
}

// checkSteadyWork compares the work for a few messages before and after the dead rows have grown fivefold.
func checkSteadyWork(f *fixture, ordered bool, keyCount int) {
	// Acks still count after so short a lease, and claims pass its dead index entries at once.
	const lease = time.Microsecond
	f.newClient().exec("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT")
	q := newQueue(f.db, "t")
	q.exec("SELECT setseed(0)")
	keys := make([]string, 100)
	for i := range keys {
		keys[i] = fmt.Sprint(i % keyCount)
	}
	// A session reports and resets its counters only between transactions.
	measure := func(call func()) int {
		q.exec("BEGIN")
		defer q.exec("COMMIT")
		before := value[int](q.client, workQuery)
		call()
		return value[int](q.client, workQuery) - before
	}
	workAfter := func(rounds int) (work int) {
		for range rounds {
			q.publish(0, keys, 0)
			q.drain(ordered, 1000, lease)
		}
		for i := range 50 {
			if i == 30 { // by now, hot keys have markers after the large rounds
				work = 0
			}
			q.publish(0, keys[i:i+2], 0)
			var all []leased
			work += measure(func() { all, _ = q.claim(ordered, 10, lease) })
			work += measure(func() { q.settle(acks(all)...) })
		}
		return work
	}
	early := workAfter(10)
	late := workAfter(40)
	f.Log(early, late)
	if early == 0 || late > early*3/2 {
		f.Errorf("the work grew from %d to %d blocks and index entries", early, late)
	}
}
