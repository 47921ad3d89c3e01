// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
)

// version2 returns a copy of testdata/v2.db, which commit aa26e749 wrote. Never regenerate that file.
// It contains samples(), with the first one claimed, and its next entry ID is 5. It also contains dead letters
// 2 to 5 in two groups, one running replay and one cancelled replay.
func version2(t *testing.T) string {
	path := tempPath(t)
	check(t, os.WriteFile(path, must(os.ReadFile("testdata/v2.db")), ownerOnly))
	return path
}

// olderVersion returns the path of a journal in an earlier format. The journal contains the entries from
// samples(): one parked retry and two delayed publishes.
func olderVersion(t *testing.T, version int) string {
	if version == 1 {
		return version1(t)
	}
	path := version2(t)
	d := must(connect(path, readWrite))
	check(t, d.execScript(strings.Join(migrations[2:version], "")+fmt.Sprint("PRAGMA user_version = ", version)))
	check(t, d.close())
	return path
}

func TestVersion2MigratesWithEveryRow(t *testing.T) {
	ctx, path := t.Context(), version2(t)
	a := adminAt(t, path)
	contents := func() []any {
		return []any{
			must(a.List(ctx, Filter{}, "", 9)), must(a.List(ctx, scheduled, "", 9)), must(a.DeadLetters(ctx, everything, Page{Limit: 9})),
			must(a.DeadLetterGroups(ctx, everything)), must(a.Replays(ctx, 9)),
		}
	}
	before := contents()
	j := openAt(t, path)
	equal(t, must(a.db.version()), schemaVersion)
	equal(t, contents(), before)
	equal(t, letterIDs(a, everything, Page{Limit: 9}), "2345")
	equal(t, groupSizes(a), []string{"2 late *", "2 full"})
	equal(t, progress(a, "1"), "running: 3 = 1 succeeded, 0 failed, 2 pending")
	equal(t, progress(a, "2"), "cancelled: 2 = 0 succeeded, 0 failed, 2 pending")
	equal(t, len(must(j.ReadReplay(ctx, "1", "", 9, 99))), 2)

	addLocal(j, "")
	equal(t, claimLocal(j, 9, 0), []string{"5"})
	equal(t, must(j.Stats(ctx)), []host.JournalStats{{Endpoint: "a", Scheduled: 2, Parked: 1, NextDue: epoch}})
	equal(t, must(j.Claim(ctx, host.JournalClaim{Endpoint: "a", Now: epoch, Messages: 9, Bytes: 1 << 20})), samples())
}

func TestAdminChangesOlderVersionsWithoutMigrating(t *testing.T) {
	for version := 1; version < schemaVersion; version++ {
		ctx, a := t.Context(), adminAt(t, olderVersion(t, version))
		equal(t, must(a.Stats(ctx))[0].Scheduled, 2)
		equal(t, must(a.LocalStats(ctx)), nil)
		equal(t, must(a.HeldKeys(ctx, Filter{}, 9)), nil)
		equal(t, must(a.Cancel(ctx, Filter{OrderKey: "k"})), Result{})
		equal(t, must(a.Cancel(ctx, Filter{State: StateHeld})), Result{})
		equal(t, must(a.RunNow(ctx, Filter{})), Result{Changed: 1})
		equal(t, must(a.RunNow(ctx, scheduled)), Result{Changed: 2})
		equal(t, must(a.Cancel(ctx, Filter{IDs: []string{"2", "name:x"}})), Result{Changed: 1})
		equal(t, listed(t, a, Filter{}), []string{"1 parked"})
		equal(t, must(a.Cancel(ctx, Filter{})), Result{Changed: 1})
		equal(t, listed(t, a, scheduled), []string{"3 scheduled"})
		equal(t, must(a.Stats(ctx)), []host.JournalStats{{Endpoint: "a", Scheduled: 1, NextDue: epoch}})
		must(a.DeleteDeadLetters(ctx, everything))
		equal(t, must(a.db.version()), version)
	}
}

func TestVersion4IsMovedAndThenMigratesWithItsCounts(t *testing.T) {
	ctx, path := t.Context(), olderVersion(t, 4)
	a := adminAt(t, path)
	check(t, a.CancelReplay(ctx, "1"))
	equal(t, must(a.Move(ctx, core.Destination{Endpoint: "a"}, core.Destination{Endpoint: "b"})), Moved{Retries: 1, DeadLetters: 4, Scheduled: 2})
	check(t, a.withWriter(func(w *database) error { // add one retry for each endpoint, in format 4
		return w.execScript(`INSERT INTO entries (endpoint, subscription, due, attempt, failures, reason, message) VALUES ('a', 's', 0, 1, 0, '', x''), ('b', 's', 0, 1, 0, '', x'');
			INSERT INTO counts VALUES ('a', 1, 0), ('b', 1, 0) ON CONFLICT DO UPDATE SET total = total + 1`)
	}))
	want := []host.JournalStats{{Endpoint: "a", Waiting: 1, NextDue: time.Unix(0, 0)}, {Endpoint: "b", Waiting: 1, Scheduled: 2, Parked: 1, NextDue: time.Unix(0, 0)}}
	equal(t, must(a.Stats(ctx)), want)
	equal(t, must(a.db.version()), 4)
	equal(t, must(openAt(t, path).Stats(ctx)), want)
	equal(t, must(a.Stats(ctx)), want)
}

func TestOlderVersionIsSearchedButNotEdited(t *testing.T) {
	ctx, path := t.Context(), version2(t)
	a := adminAt(t, path)
	l := must(a.DeadLetter(ctx, "5"))
	equal(t, letterIDs(a, DeadLetterFilter{MessageID: l.MessageID, Text: l.Error, Since: l.Time}, Page{Limit: 1, NewestFirst: true}), "5")
	for _, r := range must(a.Replays(ctx, 9)) {
		check(t, a.CancelReplay(ctx, r.ID))
	}
	changes := func() []error {
		edit := a.EditDeadLetter(ctx, "5", nil, nil)
		_, add := a.AddDeadLetters(ctx, []dlq.Letter{{}})
		_, replay := a.RequestReplay(ctx, everything, dlq.ReplayOptions{ToSubscription: "new"})
		return []error{edit, add, replay}
	}
	for _, err := range changes() {
		if err == nil || !strings.Contains(err.Error(), "in format 2: start the service") {
			t.Errorf("got %v, want advice to upgrade the file", err)
		}
	}
	equal(t, must(a.RequestReplay(ctx, DeadLetterFilter{IDs: []string{"2"}}, dlq.ReplayOptions{}))[0].Pending, 1)
	openAt(t, path)
	check(t, errors.Join(changes()...))
}
