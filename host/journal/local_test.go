// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"math"
	"strconv"
	"testing"
	"time"

	"modernc.org/sqlite"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// local returns a local retry with a five-byte payload, for subscription "s" of endpoint "a", due at epoch.
func local(orderKey string) localretry.Entry {
	return localretry.Entry{Endpoint: "a", Subscription: "s", Due: epoch, OrderKey: orderKey, Message: core.Message{Payload: []byte("hello")}}
}

func writeLocal(j *Journal, b localretry.Batch) {
	if err := j.WriteLocal(context.Background(), b); err != nil {
		panic(err)
	}
}

func addLocal(j *Journal, orderKeys ...string) {
	var b localretry.Batch
	for _, key := range orderKeys {
		b.Add = append(b.Add, local(key))
	}
	writeLocal(j, b)
}

func claimLocal(j *Journal, messages, followers int) (ids []string) {
	for _, e := range must(j.ClaimLocal(context.Background(), localretry.Claim{
		Endpoint: "a", Subscription: "s", Now: epoch, Messages: messages, Followers: followers, Bytes: math.MaxInt64,
	})) {
		ids = append(ids, e.ID)
	}
	return ids
}

func TestFollowersAreSharedEvenlyAndClaimedOnce(t *testing.T) {
	j := openAt(t, tempPath(t))
	addLocal(j, "x", "", "y", "x", "x", "x", "y", "y", "y")
	equal(t, claimLocal(j, 9, 4), []string{"1", "2", "3", "4", "5", "7", "8"})
	writeLocal(j, localretry.Batch{Remove: []string{"1", "3", "7"}, Release: []string{"8"}})
	equal(t, claimLocal(j, 9, 9), []string{"8", "9"})
}

func TestBatchCanReplaceAnEntryByOneWithItsKey(t *testing.T) {
	j, e := openAt(t, tempPath(t)), local("")
	e.Key = "k"
	writeLocal(j, localretry.Batch{Add: []localretry.Entry{e}})
	writeLocal(j, localretry.Batch{Add: []localretry.Entry{e}, Remove: []string{"1"}})
	equal(t, claimLocal(j, 9, 0), []string{"2"})
}

func TestDamagedLocalEntryBlocksOnlyItsKey(t *testing.T) {
	ctx, j := t.Context(), openAt(t, tempPath(t))
	addLocal(j, "x", "y", "", "", "x", "y", "y")
	check(t, j.db.execScript("UPDATE local_entries SET body = unhex(replace(hex(body), hex('hello'), hex('jello'))) WHERE id IN (1, 3, 6)"))
	equal(t, claimLocal(j, 2, 9), []string{"2", "4"})
	equal(t, must(j.LocalStats(ctx)), []localretry.Stats{{Endpoint: "a", Subscription: "s", Waiting: 7, Held: 3, HeldKeys: 2}})
	a := adminAt(t, j.db.path)
	equal(t, must(a.Get(ctx, "6")).Err, stored.ErrDamagedLocal)

	writeLocal(j, localretry.Batch{Remove: []string{"2", "4"}})
	must(a.RunNow(ctx, Filter{}))
	equal(t, claimLocal(j, 9, 9), nil)
	equal(t, listed(t, a, Filter{}), []string{"1 parked", "3 parked", "5 held", "6 parked", "7 held"})
	equal(t, must(a.Cancel(ctx, Filter{State: StateParked})), Result{Changed: 3})
	equal(t, claimLocal(j, 9, 9), []string{"5", "7"})
}

func TestFailedLocalWritesLeaveTheClaimsUnchanged(t *testing.T) {
	ctx, j, large := t.Context(), openAt(t, tempPath(t)), local("k")
	addLocal(j, "k", "", "", "k")
	check(t, j.db.execScript("CREATE TEMP TRIGGER fail BEFORE INSERT ON local_claims BEGIN SELECT raise(ABORT, 'failed'); END"))
	_, err := j.ClaimLocal(ctx, localretry.Claim{Endpoint: "a", Subscription: "s", Now: epoch, Messages: 9})
	errorContains(t, err, "failed")
	check(t, j.db.execScript("DROP TRIGGER fail; PRAGMA max_page_count = 50"))
	equal(t, claimLocal(j, 9, 0), []string{"1", "2", "3"})

	later := local("")
	later.ID, large.Message.Payload = "3", make([]byte, 1<<20)
	batch := localretry.Batch{Remove: []string{"1"}, Release: []string{"2"}, Reschedule: []localretry.Entry{later}, Add: []localretry.Entry{large}}
	errorContains(t, j.WriteLocal(ctx, batch), j.db.path, "free some disk space")
	equal(t, claimLocal(j, 9, 9), nil)
	equal(t, listed(t, adminAt(t, j.db.path), Filter{}), []string{"1 running", "2 running", "3 running", "4 held"})
	check(t, j.db.execScript("PRAGMA max_page_count = 10000"))
	check(t, j.WriteLocal(ctx, batch))
	equal(t, claimLocal(j, 9, 9), []string{"2", "3", "4", "5"})
}

func TestOnlyLocalWritesThatStoreDataAreSynced(t *testing.T) {
	j, entries := openAt(t, tempPath(t)), []localretry.Entry{local("")}
	for _, b := range []localretry.Batch{{Add: entries}, {Reschedule: entries}, {DeadLetters: make([]localretry.DeadLetter, 1)}} {
		writeLocal(j, b)
		equal(t, j.db.durability, synced)
		writeLocal(j, localretry.Batch{Remove: []string{"1"}, Release: []string{"2"}})
		equal(t, j.db.durability, unsynced)
	}
}

func TestCrashMarksSurviveReopening(t *testing.T) {
	ctx, j := t.Context(), openAt(t, tempPath(t))
	check(t, j.SetCrashMark(ctx, "k", 2))
	equal(t, must(reopen(t, j).CrashMarks(ctx)), map[string]int{"k": 2})
}

// pagesRead returns how many database pages d has fetched since the previous call.
func pagesRead(t *testing.T, d *database) (pages int) {
	check(t, d.conn.Raw(func(conn any) error {
		for _, op := range []sqlite.DBStatusOp{sqlite.DBStatusCacheHit, sqlite.DBStatusCacheMiss} {
			n, _, err := conn.(sqlite.DBStatus).Status(op, true)
			check(t, err)
			pages += n
		}
		return nil
	}))
	return pages
}

// smallPageFile returns the path of an empty database with the smallest page size.
func smallPageFile(t *testing.T) string {
	path := tempPath(t)
	check(t, create(path))
	d := must(connect(path, readWrite))
	check(t, d.execScript("PRAGMA page_size = 512; VACUUM"))
	check(t, d.close())
	return path
}

func TestLocalOperationsDoNotScanTheBacklog(t *testing.T) {
	// With small pages, scanning even the narrowest index reads more than maxPages.
	const backlog, maxPages = 10_000, 100
	for name, key := range map[string]func(int) string{"one key": func(int) string { return "0" }, "many keys": strconv.Itoa} {
		t.Run(name, func(t *testing.T) {
			ctx, path := t.Context(), smallPageFile(t)
			j, keys := openAt(t, path), make([]string, backlog)
			for i := range keys {
				keys[i] = key(i)
			}
			addLocal(j, keys...)
			a, e := adminAt(t, path), local("0")
			e.ID = "1"
			must(a.LocalStats(ctx)) // loads the schema before page reads are counted
			letter := localretry.DeadLetter{Letter: dlq.Letter{Endpoint: "a", Subscription: "s"}, Replaces: "1", HoldKey: "0"}
			for i, operation := range []func(){
				func() { addLocal(j, "0") },
				func() { claimLocal(j, 2, 2) },
				func() { must(j.LocalStats(ctx)) },
				func() { writeLocal(j, localretry.Batch{Reschedule: []localretry.Entry{e}, Remove: []string{"2"}}) },
				func() { writeLocal(j, localretry.Batch{DeadLetters: []localretry.DeadLetter{letter}}) },
				func() { must(j.ExpireDeadLetters(ctx, time.Now())) },
				func() { must(a.LocalStats(ctx)) },
				func() { must(a.HeldKeys(ctx, Filter{OrderKey: "0"}, 2)) },
				func() { must(a.Get(ctx, "9000")) },
				func() { must(a.List(ctx, Filter{Subscription: "s"}, "5000", 2)) },
				func() { must(a.List(ctx, Filter{OrderKey: key(9000)}, "", 2)) },
			} {
				pagesRead(t, j.db)
				pagesRead(t, a.db)
				operation()
				if n := pagesRead(t, j.db) + pagesRead(t, a.db); n > maxPages {
					t.Errorf("operation %d read %d pages, want at most %d", i, n, maxPages)
				}
			}
		})
	}
}
