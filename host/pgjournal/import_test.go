// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// filledSQLite returns an open SQLite journal with more than a page of copies, and a few rows of every other kind.
func filledSQLite(t *testing.T) (*journal.Journal, string) {
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "retries.db")
	j := must(journal.Open(path))
	t.Cleanup(func() { j.Close() })
	c := copies(stored.PageEntries + 1)
	c.Add[0].Key, c.Add[0].Attempt, c.Add[0].Failures, c.Add[0].Reason, c.Add[0].Copy.Subscription = "k\x00\xff", 3, 2, "bad\x00\xff", "s\x00"
	must(j.Write(ctx, c))
	must(j.Write(ctx, delayedCopies(1)))
	putNamed(t, j, epoch.Add(time.Hour), "x", "é\x00")

	r := retries("x", "y\x00\xff", "x", "x")
	r.Add[0].Key, r.Add[0].Attempts, r.Add[0].State, r.Add[0].History = "k\x00", 2, []byte{0, 1}, []dlq.Attempt{{Number: 2, Time: epoch, Error: "bad"}}
	for _, l := range letters(3).DeadLetters {
		l.Error, l.MessageID, l.Carry, l.Stack = "order 7 \x00\xff", "m", []byte{0}, "stack"
		r.DeadLetters = append(r.DeadLetters, localretry.DeadLetter{Letter: l})
	}
	r.DeadLetters[0].HoldKey = "y\x00\xff"
	imported := r.DeadLetters[2].Letter
	r.DeadLetters = r.DeadLetters[:2]
	succeed(t, j.WriteLocal(ctx, r))

	a := must(journal.OpenAdmin(path))
	defer a.Close()
	must(a.AddDeadLetters(ctx, []dlq.Letter{imported, imported}))
	succeed(t, a.EditDeadLetter(ctx, "2", nil, []byte("edited")))
	must(a.RequestReplay(ctx, anyLetter, dlq.ReplayOptions{Rate: 2.5, KeepGoing: true, ToSubscription: "new"}))
	succeed(t, j.RecordReplay(ctx, "1", dlq.Progress{Succeeded: []string{"4"}, Checkpoint: &dlq.Checkpoint{Starts: 1, FailedInARow: 2}}))
	return j, path
}

func everything(ctx context.Context, a journal.Inspector) []any {
	return []any{
		must(a.List(ctx, anyEntry, "", 9999)), must(a.List(ctx, anyScheduled, "", 9)), must(a.Stats(ctx)), must(a.LocalStats(ctx)), must(a.HeldKeys(ctx, anyEntry, 9)),
		must(a.DeadLetters(ctx, anyLetter, journal.Page{Limit: 9})), must(a.DeadLetterGroups(ctx, anyLetter)), must(a.Replays(ctx, 9)),
	}
}

func TestImportMovesEverythingOnce(t *testing.T) {
	j, _ := twoReplicas(t)
	ctx := t.Context()
	from, path := filledSQLite(t)
	claimed := must(from.ClaimLocal(ctx, localClaim(9)))
	succeed(t, from.Close())
	a := must(journal.OpenAdmin(path))
	defer a.Close()

	want := Imported{Copies: stored.PageEntries + 2, Local: 4, DeadLetters: 3, Replays: 1, Named: 2}
	equal(t, must(j.Import(ctx, path)), want)
	equal(t, everything(ctx, j.Admin()), everything(ctx, a)) // the IDs match because the target database was empty
	equal(t, must(j.ClaimLocal(ctx, localClaim(9))), claimed)

	must(j.Admin().Cancel(ctx, anyEntry))
	must(j.Admin().Cancel(ctx, anyScheduled))
	must(j.Admin().DeleteDeadLetters(ctx, anyLetter))
	before := everything(ctx, j.Admin())
	equal(t, must(j.Import(ctx, path)), Imported{Skipped: want.Copies + want.Local + want.DeadLetters + want.Named})
	equal(t, everything(ctx, j.Admin()), before)
	equal(t, must(open(t, j.db.inbox.Pool, "billing").Import(ctx, path)), want)
}

// sqliteWithNames returns the path of a closed SQLite journal that has one scheduled message for each name.
func sqliteWithNames(t *testing.T, names ...string) string {
	path := filepath.Join(t.TempDir(), "retries.db")
	j := must(journal.Open(path))
	putNamed(t, j, epoch, names...)
	succeed(t, j.Close())
	return path
}

func TestImportNeverReplacesANamedMessage(t *testing.T) {
	j, _ := twoReplicas(t)
	ctx, path, later := t.Context(), sqliteWithNames(t, "free", "taken"), epoch.Add(time.Hour)
	putNamed(t, j, later, "taken")
	equal(t, must(j.Import(ctx, path)), Imported{Named: 1, Superseded: 1})
	equal(t, must(j.Admin().Get(ctx, "name:taken")).Due, later)
	must(j.Admin().Cancel(ctx, anyScheduled))
	equal(t, must(j.Import(ctx, path)), Imported{Skipped: 2})
}

func TestFailedImportAddsNothing(t *testing.T) {
	j, _ := twoReplicas(t)
	ctx := t.Context()
	from, path := filledSQLite(t)
	_, err := j.Import(ctx, path)
	equal(t, err, journal.ErrInUse)
	_, err = j.Import(ctx, path+".missing")
	equal(t, err, fs.ErrNotExist)
	_, err = os.Stat(path + ".missing")
	equal(t, err, fs.ErrNotExist)

	succeed(t, from.Close())
	execute(t, j.db.inbox.Pool, "ALTER TABLE longshore.replays ADD CONSTRAINT refuse CHECK (false)") // makes the import's last step fail
	if _, err := j.Import(ctx, path); err == nil {
		t.Fatal("the import succeeded")
	}
	equal(t, states(j), nil)
	execute(t, j.db.inbox.Pool, "ALTER TABLE longshore.replays DROP CONSTRAINT refuse")
	equal(t, must(j.Import(ctx, path)).Skipped, 0)
}

func TestImportRefusesAnOlderFormatUntilItIsMigrated(t *testing.T) {
	for name, replays := range map[string]int{"v1.db": 0, "v2.db": 1} {
		t.Run(name, func(t *testing.T) {
			j, _ := twoReplicas(t)
			ctx, path := t.Context(), filepath.Join(t.TempDir(), name)
			original := must(os.ReadFile(filepath.Join("../journal/testdata", name)))
			succeed(t, os.WriteFile(path, original, 0o600))
			_, err := j.Import(ctx, path)
			equal(t, err, journal.ErrNeedsMigration)
			equal(t, must(os.ReadFile(path)), original)

			_, _, err = journal.Migrate(path)
			succeed(t, err)
			migrated := must(os.ReadFile(path))
			imported := must(j.Import(ctx, path))
			equal(t, must(os.ReadFile(path)), migrated)
			a := must(journal.OpenAdmin(path))
			defer a.Close()
			for _, f := range []journal.Filter{anyEntry, anyScheduled} {
				equal(t, must(j.Admin().List(ctx, f, "", 9)), must(a.List(ctx, f, "", 9)))
			}
			equal(t, must(j.Admin().DeadLetterGroups(ctx, anyLetter)), must(a.DeadLetterGroups(ctx, anyLetter)))
			equal(t, imported.Replays, replays)
		})
	}
}
