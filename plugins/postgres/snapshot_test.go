// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"fmt"
	"testing"
	"time"
)

const (
	holdSnapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT"
	// shortLease expires at once, which lets later scans skip the dead index entries. Acks still succeed.
	shortLease = time.Microsecond
)

// work runs the function call, and returns how many blocks and index entries it read in the transport's schema.
func (q queue) work(call func()) int {
	const query = `SELECT sum(pg_stat_get_xact_blocks_fetched(oid) + pg_stat_get_xact_tuples_returned(oid))::bigint
		FROM pg_class WHERE relnamespace = 'longshore_queue'::regnamespace`
	q.exec("BEGIN") // a session resets its counters only between transactions
	defer q.exec("COMMIT")
	before := value[int](q.client, query)
	call()
	return value[int](q.client, query) - before
}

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

// checkSteadyWork checks that claims and acks do not get much more expensive when the dead rows grow fivefold.
func checkSteadyWork(f *fixture, ordered bool, keyCount int) {
	f.newClient().exec(holdSnapshot)
	q := newQueue(f.db, "t")
	q.exec("SELECT setseed(0)")
	keys := make([]string, 100)
	for i := range keys {
		keys[i] = fmt.Sprint(i % keyCount)
	}
	workAfter := func(rounds int) (work int) {
		for range rounds {
			q.publish(0, keys, 0)
			q.drain(ordered, 1000, shortLease)
		}
		for i := range 50 {
			if i == 30 { // discard the warm-up, during which busy keys get the marker rows that shorten their index scans
				work = 0
			}
			q.publish(0, keys[i:i+2], 0)
			var all []leased
			work += q.work(func() { all, _ = q.claim(ordered, 10, shortLease) })
			work += q.work(func() { q.settle(acks(all)...) })
		}
		return work
	}
	early := workAfter(10)
	late := workAfter(40)
	if early == 0 || late > early*3/2 {
		f.Errorf("the work grew from %d to %d blocks and index entries", early, late)
	}
}

func TestIdleClaimsDoNotKeepScanningDeadLeases(t *testing.T) {
	const count = 300
	f := newFixture(t)
	f.newClient().exec(holdSnapshot)
	q := newQueue(f.db, "t")
	q.publish(0, make([]string, count), 0)
	q.drain(false, 1000, shortLease)
	q.advance(time.Minute)
	q.claim(false, 1, shortLease)
	if work := q.work(func() { q.claim(false, 1, shortLease) }); work >= count {
		t.Errorf("an idle claim read %d blocks and index entries", work)
	}
}
