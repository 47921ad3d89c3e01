// SPDX-License-Identifier: Apache-2.0

package memjournal_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/journaltest"
	"github.com/longshore-go/longshore/host/localretry"
)

var (
	_ durable.Replicated = (*memjournal.Journal)(nil)
	_ durable.Single     = memjournal.Single(nil)
)

func TestSuite(t *testing.T) {
	for name, wrap := range map[string]func(*memjournal.Journal) host.Journal{
		"shared": func(j *memjournal.Journal) host.Journal { return j },
		"alone":  func(j *memjournal.Journal) host.Journal { return j.Alone() },
	} {
		t.Run(name, func(t *testing.T) {
			journaltest.Run(t, func(*testing.T) func() (journaltest.Store, error) {
				db := memjournal.New()
				return func() (journaltest.Store, error) {
					j := db.Open("a", nil)
					return journaltest.Store{Journal: wrap(j), Close: func() error { return j.Close(context.Background()) }}, nil
				}
			})
		})
	}
}

// The journaltest suite does not require LocalStats to group entries by Awaits, so it is tested here.
func TestEntriesAreGroupedByAwaits(t *testing.T) {
	r := join(t, memjournal.New())
	e := localretry.Entry{Endpoint: "e", Subscription: "s", Awaits: core.Destination{Endpoint: "up"}}
	r.check(r.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{e}}))
	stats, err := r.LocalStats(t.Context())
	r.check(err)
	if len(stats) != 1 || stats[0].Waits == nil {
		t.Errorf("got %+v, want one subscription with a group", stats)
	}
}

// replica is a journal whose database connection a test can cut.
type replica struct {
	*memjournal.Journal
	t   *testing.T
	cut atomic.Bool
}

func join(t *testing.T, db *memjournal.Database) *replica {
	r := &replica{t: t}
	r.Journal = db.Open("replica", func(_ context.Context, _ memjournal.Call, transact func()) error {
		if r.cut.Load() {
			return errors.New("cut off")
		}
		transact()
		return nil
	})
	t.Cleanup(r.Kill)
	r.check(r.Join(t.Context(), shared.Member{Endpoints: []string{"e"}, Connected: func(string) bool { return true }}))
	return r
}

func (r *replica) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *replica) claim() []localretry.Entry {
	entries, err := r.ClaimLocal(r.t.Context(), localretry.Claim{Now: time.Now(), Messages: 1, Bytes: 1})
	r.check(err)
	return entries
}

func TestTakeoverReleasesClaimsAndFencesTheOldOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		a, b := join(t, db), join(t, db)
		a.check(a.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{{Due: time.Now()}}}))
		lost, lease := a.claim(), a.View().Lease
		a.cut.Store(true)
		time.Sleep(9 * time.Second)
		if got := b.claim(); len(got) != 0 || a.View().Lease.Valid() {
			t.Fatalf("after 9 s: got claims %v and lease %v, want no claims and an expired lease", got, a.View().Lease)
		}
		time.Sleep(3 * time.Second)
		a.cut.Store(false)
		time.Sleep(2 * time.Second)
		if got := a.claim(); len(got) != 0 || a.View().Lease.Owner == lease.Owner {
			t.Fatalf("after the takeover: got claims %v and lease %v, want no claims and a new lease", got, a.View().Lease)
		}
		a.check(a.WriteLocal(t.Context(), localretry.Batch{Remove: []string{lost[0].ID}}))
		if got := b.claim(); len(got) != 1 || !got[0].Recovered {
			t.Fatalf("got claims %v, want the recovered entry", got)
		}
	})
}

func TestTakeoverReassignsTheRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		if err := host.PublishTx(t.Context(), db, core.Destination{Endpoint: "e", Name: "events"}, "m"); err != nil {
			t.Fatal(err)
		}
		a, b := join(t, db), join(t, db)
		if len(a.View().Relays) != 1 || len(b.View().Relays) != 0 {
			t.Fatalf("got relays %v and %v, want only the first replica", a.View().Relays, b.View().Relays)
		}
		a.Kill()
		time.Sleep(13 * time.Second)
		if got := b.View().Relays; len(got) != 1 {
			t.Fatalf("got relays %v after the takeover, want the endpoint", got)
		}
	})
}

func TestTakeoverEndsAnInboxTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, effects := memjournal.New(), ""
		a, b := join(t, db), join(t, db)
		begin := func(r *replica, effect string) shared.InboxTx {
			tx, err := r.BeginInbox(t.Context(), [][]byte{[]byte("mark")}, nil, shared.InboxOptions{Retention: time.Hour})
			r.check(err)
			memjournal.OnCommit(tx.Context(t.Context()), func() { effects += effect })
			return tx
		}
		first := begin(a, "a")
		a.cut.Store(true)
		second := begin(b, "b") // waits for the takeover
		a.cut.Store(false)
		if err := first.Commit(t.Context(), nil); !errors.Is(err, shared.ErrUnavailable) {
			t.Errorf("commit after a takeover: got %v, want ErrUnavailable", err)
		}
		b.check(second.Commit(t.Context(), nil))
		if found := begin(b, "c").Found([]byte("mark")); !found || effects != "b" {
			t.Errorf("got effects %q and Found = %v for a duplicate, want b and true", effects, found)
		}
	})
}
