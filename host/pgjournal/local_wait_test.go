// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

const versionWithoutWaits = 7

var uplink = core.Destination{Endpoint: "uplink", Name: "readings"}

// awaitingUplink is like the function retries, but the entries wait until the destination uplink accepts publishes.
func awaitingUplink(orderKeys ...string) localretry.Batch {
	b := retries(orderKeys...)
	for i := range b.Add {
		b.Add[i].Awaits = uplink
	}
	return b
}

func claimUplink(j *Journal) []localretry.Entry {
	c := localClaim(99)
	c.Awaits = uplink
	return must(j.ClaimLocal(context.Background(), c))
}

func wantUplinkWait(t *testing.T, j *Journal, entries int, ready bool) {
	t.Helper()
	equal(t, must(j.LocalStats(t.Context()))[0].Waits, &[]localretry.Wait{{Awaits: uplink, Entries: entries, Ready: ready}})
}

func TestWaitingEntriesStayInTheirGroupAfterATakeover(t *testing.T) {
	a, b := twoReplicas(t)
	succeed(t, a.WriteLocal(t.Context(), awaitingUplink("")))
	lost := claimUplink(a)
	wantUplinkWait(t, b, 1, false)
	equal(t, claimUplink(b), nil)

	takeOver(t, a, b)
	succeed(t, a.WriteLocal(t.Context(), localretry.Batch{Reschedule: lost}))
	wantUplinkWait(t, b, 1, true)
	equal(t, claimAll(b), nil)
	equal(t, claimUplink(b)[0].Recovered, true)
}

func TestEntryThatIsAddedClaimedIsKeptFromOtherReplicasUntilATakeover(t *testing.T) {
	a, b := twoReplicas(t)
	batch := awaitingUplink("k")
	batch.Add[0].ClaimedID, batch.Add[0].Key = new(string), "dedup"
	succeed(t, a.WriteLocal(t.Context(), batch))
	wantUplinkWait(t, b, 1, false)
	equal(t, claimUplink(b), nil)

	takeOver(t, a, b)
	equal(t, claimUplink(b)[0].ID, *batch.Add[0].ClaimedID)
}

func TestDamagedEntryLeavesItsGroup(t *testing.T) {
	j, _ := twoReplicas(t)
	succeed(t, j.WriteLocal(t.Context(), awaitingUplink("", "")))
	execute(t, j.db.inbox.Pool, "UPDATE longshore.entries SET body = '', awaits_updates = 1 WHERE id = 1")
	wantUplinkWait(t, j, 2, true)
	claimUplink(j)
	equal(t, states(j), []string{"1 parked", "2 running"})
	wantUplinkWait(t, j, 1, false)
}

// An older release is simulated by a replica that has not noticed the migration. Both send the same statements.
func TestBackoffOfAnOlderReplicaEndsAWait(t *testing.T) {
	j, older := twoReplicas(t)
	ctx, later := t.Context(), epoch.Add(time.Hour)
	beat(t, older)
	older.replica.heartbeatLock <- struct{}{}
	defer func() { <-older.replica.heartbeatLock }()
	older.db.hasWaits.Store(false)

	succeed(t, j.WriteLocal(ctx, awaitingUplink("", "", "")))
	equal(t, must(older.LocalStats(ctx))[0].NextDue, epoch)
	equal(t, claimAll(older), []string{"1", "2", "3"})
	succeed(t, older.WriteLocal(ctx, localretry.Batch{
		Reschedule: []localretry.Entry{{ID: "1", Due: later}}, Remove: []string{"2"}, Release: []string{"3"},
	}))
	wantUplinkWait(t, j, 1, true)
	equal(t, must(j.LocalStats(ctx))[0].NextDue, later)
	claimUplink(j)
	equal(t, states(j), []string{"1 waiting", "3 running"})
}

func TestAwaitsIsIgnoredUntilTheSchemaIsMigrated(t *testing.T) {
	t.Parallel()
	for _, version := range []int{minSchema, versionWithoutWaits} {
		ctx, pool := t.Context(), newPool(t)
		installSchema(t, pool, version)
		j := open(t, pool, "shop", WithoutMigration())
		tool := open(t, pool, "shop", WithoutMigration()).Admin()
		again := localretry.Batch{Reschedule: []localretry.Entry{{ID: "1", Due: epoch, Awaits: uplink}}}
		succeed(t, j.WriteLocal(ctx, awaitingUplink("k")), j.WriteLocal(ctx, again))
		equal(t, must(j.LocalStats(ctx)), []localretry.Stats{{Endpoint: "bus", Subscription: "orders", Waiting: 1, HeldKeys: 1, NextDue: epoch}})
		equal(t, must(tool.Get(ctx, "1")).Awaits, core.Destination{})
		equal(t, must(tool.HeldKeys(ctx, anyEntry, 1))[0].Awaits, core.Destination{})
		equal(t, claimUplink(j), nil)
		equal(t, claimAll(j), []string{"1"})

		_, _, err := Migrate(ctx, pool)
		succeed(t, err)
		beat(t, j)
		succeed(t, j.WriteLocal(ctx, again))
		wantUplinkWait(t, j, 1, true)
		equal(t, must(tool.LocalStats(ctx)), must(j.LocalStats(ctx)))
		equal(t, must(tool.Get(ctx, "1")).Awaits, uplink)
	}
}

func TestReplicaStartsWithoutWaitsDuringABackup(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	installSchema(t, pool, versionWithoutWaits)
	backup := must(pool.Begin(ctx))
	defer backup.Rollback(ctx)
	must(backup.Exec(ctx, "SELECT FROM longshore.entries"))
	j := open(t, pool, "shop")
	succeed(t, j.WriteLocal(ctx, awaitingUplink("")))
	equal(t, claimAll(j), []string{"1"})
}

func TestImportKeepsWhatEntriesAwait(t *testing.T) {
	j, _ := twoReplicas(t)
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "retries.db")
	from := must(journal.Open(path))
	succeed(t, from.WriteLocal(ctx, awaitingUplink("k", "")), from.WriteLocal(ctx, retries("k")), from.Close())
	a := must(journal.OpenAdmin(path))
	defer a.Close()
	equal(t, must(j.Import(ctx, path)), Imported{Local: 3})
	equal(t, everything(ctx, j.Admin()), everything(ctx, a))
	wantUplinkWait(t, j, 2, true)
}

// entriesRead runs a statement, and returns how many rows it read from the entries table and that table's indexes.
func entriesRead(t *testing.T, j *Journal, statement string, args ...any) int {
	const count = `SELECT sum(pg_stat_get_xact_tuples_returned(oid))::bigint FROM pg_class
		WHERE relnamespace = 'longshore'::regnamespace AND relname LIKE 'entries%'`
	var before, after int
	succeed(t, j.db.write(t.Context(), 0, func(b *pgx.Batch) {
		b.Queue(count).QueryRow(scanInto(&before))
		b.Queue(statement, args...)
		b.Queue(count).QueryRow(scanInto(&after))
	}))
	return after - before
}

func TestStatsAndClaimsDoNotScanAGroup(t *testing.T) {
	const waiting, maxRead = 5000, 50
	j, _ := twoReplicas(t)
	ctx, other := t.Context(), core.Destination{Endpoint: "other"}
	execute(t, j.db.inbox.Pool, "ANALYZE longshore.entries")
	behind := retries("", "", "", "")
	behind.Add[0].Awaits = other
	behind.Add[1].Awaits = other
	succeed(t, j.WriteLocal(ctx, awaitingUplink(make([]string, waiting)...)), j.WriteLocal(ctx, behind))
	queue, owner := j.db.localQueueID("bus", "orders"), must(j.replica.ownerID(ctx))

	for _, statistics := range []string{"outdated", "current"} {
		if n := entriesRead(t, j, statsWithWaits, "shop"); n == 0 || n > maxRead {
			t.Errorf("with %s statistics, LocalStats read %d rows", statistics, n)
		}
		for _, to := range []core.Destination{{}, uplink, other} {
			n := entriesRead(t, j, claimLocalQuery, queue, owner, int64(math.MaxInt64), awaitsID(to), 1, 1, 99, []int64{})
			if n == 0 || n > maxRead {
				t.Errorf("with %s statistics, the claim of %q read %d rows", statistics, to, n)
			}
		}
		execute(t, j.db.inbox.Pool, "ANALYZE longshore.entries")
	}
}
