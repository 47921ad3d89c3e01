// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// outcome is a testing.TB that records a check's failure or skip message.
type outcome struct {
	testing.TB
	text string
}

func (o *outcome) Logf(string, ...any)               {}
func (o *outcome) Skip(args ...any)                  { o.Fatal("skipped: ", fmt.Sprintln(args...)) }
func (o *outcome) Fatalf(format string, args ...any) { o.Fatal(fmt.Sprintf(format, args...)) }
func (o *outcome) Fatal(args ...any) {
	o.text = fmt.Sprint(args...)
	runtime.Goexit()
}

// altered wraps a SQLite journal, and modifies the arguments of its calls to simulate a faulty journal.
type altered struct {
	*journal.Journal
	change func(argument any) error
}

func (a altered) Write(ctx context.Context, b host.JournalBatch) ([]string, error) {
	b.Add = slices.Clone(b.Add)
	for i := range b.Add {
		if err := a.change(&b.Add[i]); err != nil {
			return nil, err
		}
	}
	return a.Journal.Write(ctx, b)
}

func (a altered) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	a.change(&c)
	return a.Journal.Claim(ctx, c)
}

func (a altered) WriteLocal(ctx context.Context, b localretry.Batch) error {
	b.Add, b.DeadLetters = slices.Clone(b.Add), slices.Clone(b.DeadLetters)
	b.Reschedule = slices.Clone(b.Reschedule)
	a.change(&b)
	return a.Journal.WriteLocal(ctx, b)
}

func (a altered) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	a.change(&c)
	return a.Journal.ClaimLocal(ctx, c)
}

// altering returns a journal wrapper that applies change to every argument of type T.
func altering[T any](change func(*T)) func(*journal.Journal) host.Journal {
	return func(j *journal.Journal) host.Journal {
		return altered{j, func(argument any) error {
			if v, ok := argument.(*T); ok {
				change(v)
			}
			return nil
		}}
	}
}

// extended is a third party's journal with methods that the host does not call.
type extended struct{ host.BatchJournal }

func (extended) Store(context.Context, host.Copy, time.Duration) (string, error) { return "", nil }
func (extended) Due(context.Context, int) ([]host.Row, error)                    { return nil, nil }

func TestOutcomesOfFaultyAndMinimalJournals(t *testing.T) {
	const model = "Lines/AgreeWithAModel/seed=0"
	ignoresAwaits := altering(func(b *localretry.Batch) {
		for _, entries := range [][]localretry.Entry{b.Add, b.Reschedule} {
			for i := range entries {
				entries[i].Awaits = core.Destination{}
			}
		}
	})
	for _, c := range []struct {
		name, check string
		wrap        func(*journal.Journal) host.Journal
		want        string // empty if the check passes
	}{
		{"no leases", "Batch/ClaimLeases", altering(func(c *host.JournalClaim) { c.Lease = 0 }),
			`Claim while two are leased: got ["first" "second" "third"], want ["third"]`},
		{"ignores keys", "Batch/RepeatedBatch", altering(func(e *host.JournalEntry) { e.Key = "" }),
			`IDs from a repeated batch: got ["4"], want ["3"]`},
		{"truncates keys", "Batch/AnyBytes", altering(func(e *host.JournalEntry) { e.Key = e.Key[:min(len(e.Key), 2000)] }), "endpoints in Stats: got"},
		{"refuses zero bytes", "Batch/AnyBytes", func(j *journal.Journal) host.Journal {
			return altered{j, func(argument any) error {
				if e, ok := argument.(*host.JournalEntry); ok && strings.Contains(e.Reason, "\x00") {
					return errors.New("invalid byte")
				}
				return nil
			}}
		}, `got error "invalid byte", want none`},
		{"reorders lines", model, altering(func(b *localretry.Batch) { slices.Reverse(b.Add) }), ", want "},
		{"dead letters hold nothing", model, altering(func(b *localretry.Batch) {
			for i := range b.DeadLetters {
				b.DeadLetters[i].HoldKey = ""
			}
		}), "LocalStats: "},
		{"returns no followers", model, altering(func(c *localretry.Claim) { c.Followers = 0 }), ""},
		{"ignores Awaits", "Lines/AgreeWithAModelWithAwaits", ignoresAwaits, ""},
		{"has no groups", "Waits/", ignoresAwaits, "skipped: the store does not group"},
		{"has groups", "Waits/", func(j *journal.Journal) host.Journal { return j }, ""},
		{"cannot claim its groups", "Waits/", altering(func(c *localretry.Claim) { c.Awaits = core.Destination{} }), `got [], want ["probe"]`},
		{"further methods", model, func(j *journal.Journal) host.Journal { return host.BatchJournal(extended{j}) }, ""},
		{"only the required methods", model, func(j *journal.Journal) host.Journal { return struct{ host.Journal }{j} }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			path, checks := filepath.Join(t.TempDir(), "retries.db"), allChecks()
			got, done := &outcome{TB: t}, make(chan struct{})
			go func() {
				defer close(done)
				checks[slices.IndexFunc(checks, func(k check) bool { return strings.HasPrefix(k.name, c.check) })].run(got, func() (Store, error) {
					j, err := journal.Open(path)
					return Store{Journal: c.wrap(j), Close: j.Close}, err
				})
			}()
			<-done
			if !strings.Contains(got.text, c.want) || c.want == "" && got.text != "" {
				t.Errorf("got outcome %q, want %q", got.text, c.want)
			}
		})
	}
}
