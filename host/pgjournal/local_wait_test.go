// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"math"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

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
		if n := entriesRead(t, j, localStatsQuery, "shop"); n == 0 || n > maxRead {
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
