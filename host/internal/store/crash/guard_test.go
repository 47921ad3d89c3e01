// SPDX-License-Identifier: Apache-2.0

package crash_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

// replica is the crash guard of one host, with one subscription.
type replica struct {
	*crash.Watch
	guard   *crash.Guard
	journal *memjournal.Journal
	frozen  atomic.Bool // if set, the replica's heartbeats do not reach the database
}

func start(t *testing.T, db *memjournal.Database) *replica {
	t.Helper()
	r := new(replica)
	r.journal = db.Open("replica", func(_ context.Context, call memjournal.Call, transact func()) error {
		if call == memjournal.CallHeartbeat && r.frozen.Load() {
			return context.DeadlineExceeded
		}
		transact()
		return nil
	})
	r.guard = crash.NewGuard(r.journal, r.journal, slog.New(slog.DiscardHandler))
	r.Watch = r.guard.Watch(core.Destination{Endpoint: "in", Name: "orders"})
	t.Cleanup(r.shutDown)
	if err := r.journal.Join(t.Context(), shared.Member{Changed: func(*shared.View) { r.guard.OnHeartbeat() }}); err != nil {
		t.Fatal(err)
	}
	if err := r.guard.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *replica) shutDown() {
	r.guard.Close(context.Background())
	r.journal.Leave(context.Background())
}

// wantSuspects checks how many of 2,000 deliveries like d are suspected of causing a crash.
func (r *replica) wantSuspects(t *testing.T, d crash.Delivery, want int) {
	t.Helper()
	got := 0
	for range 2000 {
		if r.Suspect(d) {
			got++
		}
	}
	if got != want {
		t.Errorf("got %d suspects like %+v, want %d", got, d, want)
	}
}

func (r *replica) wantCrashes(t *testing.T, messageID string, want int, within time.Duration) {
	t.Helper()
	began := time.Now()
	got, err := r.Crashes(t.Context(), messageID)
	if took := time.Since(began); got != want || err != nil || took > within {
		t.Errorf("got %d crashes and %v after %v, want %d within %v", got, err, took, want, within)
	}
}

func TestNothingIsSuspectedWithoutACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		a, b, c := start(t, db), start(t, db), start(t, db)
		time.Sleep(3 * time.Second)
		c.shutDown()
		time.Sleep(time.Minute)
		a.wantSuspects(t, crash.Delivery{}, 0)
		b.wantSuspects(t, crash.Delivery{Redelivered: true}, 0)
	})
}

func TestSurvivorSuspectsRedeliveriesAndTheFirstMessagesOfEachPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		a, b := start(t, db), start(t, db)
		time.Sleep(time.Minute)
		a.journal.Kill()
		time.Sleep(5 * time.Second)
		b.wantSuspects(t, crash.Delivery{Scope: "its own"}, 1024)
		time.Sleep(10 * time.Minute)
		b.wantSuspects(t, crash.Delivery{Scope: "its own"}, 0)
		b.wantSuspects(t, crash.Delivery{Scope: "its own", Redelivered: true}, 2000)
		b.wantSuspects(t, crash.Delivery{Scope: "reassigned"}, 1024)
		time.Sleep(10 * time.Minute)
		b.wantSuspects(t, crash.Delivery{Redelivered: true}, 0)
	})
}

func TestNewPartitionIsSuspectedUntilTheOtherReplicasProveToBeAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		a, b := start(t, db), start(t, db)
		from := func(partition string) crash.Delivery {
			return crash.Delivery{Scope: partition, Received: time.Now(), Unsettled: core.UnsettledOnRebalance}
		}
		time.Sleep(time.Minute)
		b.wantSuspects(t, from("its own"), 2000)
		time.Sleep(3 * time.Second)
		b.wantSuspects(t, from("its own"), 0)
		a.journal.Kill()
		time.Sleep(time.Second)
		b.wantSuspects(t, from("its own"), 0)
		b.wantSuspects(t, from("reassigned"), 2000)
	})
}

func TestOnlyTheStartupAfterACrashLooksForItsCause(t *testing.T) {
	for name, next := range map[string]func(*replica){
		"restart":   (*replica).shutDown,
		"scale-out": func(*replica) { time.Sleep(3 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := memjournal.New()
				start(t, db).journal.Kill()
				time.Sleep(time.Hour)
				second := start(t, db)
				second.wantSuspects(t, crash.Delivery{}, 1024)
				next(second)
				third := start(t, db)
				time.Sleep(3 * time.Second)
				third.wantSuspects(t, crash.Delivery{}, 0)
			})
		})
	}
}

func TestMarkOfAnotherReplicaCountsOnlyIfThatReplicaHasCrashed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		a, b := start(t, db), start(t, db)
		a.Mark("m", 1)
		b.wantCrashes(t, "m", 0, 2*time.Second)
		a.frozen.Store(true)
		time.AfterFunc(6*time.Second, func() { a.frozen.Store(false) })
		b.wantCrashes(t, "m", 0, 8*time.Second)
		a.journal.Kill()
		b.wantCrashes(t, "m", 2, 12*time.Second)
	})
}

func TestReplicaThatWakesAfterATakeoverWithdrawsItsCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		a, b := start(t, db), start(t, db)
		a.Mark("m", 0)
		a.frozen.Store(true)
		time.Sleep(time.Minute)
		a.frozen.Store(false)
		time.Sleep(10 * time.Minute)
		b.wantCrashes(t, "m", 0, 2*time.Second)

		b.wantSuspects(t, crash.Delivery{}, 1024)
		a.journal.Kill()
		b.wantCrashes(t, "m", 1, 12*time.Second)
		b.wantSuspects(t, crash.Delivery{}, 1024)
	})
}
