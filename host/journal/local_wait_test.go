// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/localretry"
)

var uplink = core.Destination{Endpoint: "up"}

// waiting is like the function local, but the entry waits until the destination uplink accepts publishes.
func waiting(orderKey string) localretry.Entry {
	e := local(orderKey)
	e.Awaits = uplink
	return e
}

func addWaiting(j *Journal, orderKey string, n int) {
	writeLocal(j, localretry.Batch{Add: slices.Repeat([]localretry.Entry{waiting(orderKey)}, n)})
}

func claimWaiting(j *Journal, messages, followers int) (ids []string) {
	for _, e := range must(j.ClaimLocal(context.Background(), localretry.Claim{
		Endpoint: "a", Subscription: "s", Now: epoch, Messages: messages, Followers: followers, Bytes: math.MaxInt64, Awaits: uplink,
	})) {
		ids = append(ids, e.ID)
	}
	return ids
}

func TestClaimStopsAtAnEntryThatAwaitsAnotherDestination(t *testing.T) {
	j, other := openAt(t, tempPath(t)), waiting("x")
	other.Awaits.Name = "other"
	writeLocal(j, localretry.Batch{Add: []localretry.Entry{waiting("x"), local("x"), waiting("x"), other, local("x"), local("y"), waiting("y")}})
	equal(t, claimWaiting(j, 9, 9), []string{"1", "2", "3"})
	equal(t, claimLocal(j, 9, 9), []string{"6"})
}

func TestDamagedEntryNoLongerAwaitsItsDestination(t *testing.T) {
	j := openAt(t, tempPath(t))
	addWaiting(j, "", 2)
	check(t, j.db.execScript("UPDATE local_entries SET body = x'00' WHERE id = 1"))
	equal(t, claimWaiting(j, 1, 0), []string{"2"})
	equal(t, must(j.LocalStats(t.Context()))[0].Waits, &[]localretry.Wait{{Awaits: uplink, Entries: 1}})
	equal(t, listed(t, adminAt(t, j.db.path), Filter{}), []string{"1 parked", "2 running"})
}

func TestWaitingEntriesAreNotScanned(t *testing.T) {
	const backlog, maxPages = 10_000, 100 // as in TestLocalOperationsDoNotScanTheBacklog
	for _, key := range []string{"", "k"} {
		j, probe := openAt(t, smallPageFile(t)), waiting(key)
		probe.ID = "1"
		addWaiting(j, key, backlog)
		for i, operation := range []func(){
			func() { addWaiting(j, key, 1) },
			func() { equal(t, claimLocal(j, 2, 2), nil) },
			func() { equal(t, claimWaiting(j, 2, 2)[0], "1") },
			func() { must(j.LocalStats(t.Context())) },
			func() { writeLocal(j, localretry.Batch{Reschedule: []localretry.Entry{probe}, Remove: []string{"2"}}) },
		} {
			pagesRead(t, j.db)
			operation()
			if n := pagesRead(t, j.db); n > maxPages {
				t.Errorf("key %q: operation %d read %d pages, want at most %d", key, i, n, maxPages)
			}
		}
	}
}

func TestPollingWaitingEntriesWritesNothing(t *testing.T) {
	j := openAt(t, tempPath(t))
	addWaiting(j, "", 3)
	before := fileSize(j.db.path + "-wal")
	must(j.LocalStats(t.Context()))
	equal(t, claimLocal(j, 9, 9), nil)
	equal(t, fileSize(j.db.path+"-wal"), before)
}

func TestReleasedFilesMigrateIntactAndAcceptWaitingEntries(t *testing.T) {
	files := must(filepath.Glob("../../test/compat/testdata/releases/*/sqlite.db"))
	if len(files) == 0 {
		t.Fatal("found no released journals")
	}
	for _, file := range files {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) {
			path := tempPath(t)
			check(t, os.WriteFile(path, must(os.ReadFile(file)), 0o600))
			j := openAt(t, path)
			equal(t, must(j.db.column("PRAGMA integrity_check")), []string{"ok"})
			addWaiting(j, "", 1)
			equal(t, len(claimWaiting(j, 9, 0)), 1)
		})
	}
}
