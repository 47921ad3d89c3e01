// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var (
	epoch     = time.Unix(1_700_000_000, 0)
	anyEntry  journal.Filter
	anyLetter journal.DeadLetterFilter
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(got, want, cmpopts.EquateEmpty(), cmpopts.EquateErrors()); diff != "" {
		t.Fatalf("-got +want:\n%s", diff)
	}
}

// twoReplicas returns two journals of one service.
func twoReplicas(t *testing.T) (a, b *Journal) {
	t.Parallel()
	pool := newPool(t)
	return open(t, pool, "shop"), open(t, pool, "shop")
}

// join registers j as a replica with the endpoint "bus" and the subscription "orders".
func join(t *testing.T, j *Journal) {
	succeed(t, j.Shared().Join(t.Context(), shared.Member{
		Endpoints: []string{"bus"}, Subscriptions: []core.Destination{{Endpoint: "bus", Name: "orders"}},
		Connected: func(string) bool { return true }, Changed: func(*shared.View) {},
	}))
}

func beat(t *testing.T, j *Journal) {
	succeed(t, j.replica.heartbeatLock.with(t.Context(), func() error { return j.replica.start(t.Context()) }))
}

// takeOver makes replica b take over the claims of replica a, which sends no heartbeats until thaw is called.
func takeOver(t *testing.T, a, b *Journal) (thaw func()) {
	thaw = expire(t, a)
	waittest.Until(t, "the takeover", func() (gone bool) {
		succeed(t, b.replica.takeOver(t.Context()),
			b.db.inbox.QueryRow(t.Context(), "SELECT count(*) = 0 FROM longshore.replicas WHERE id = $1", a.replica.view.Load().Lease.Owner).Scan(&gone))
		return gone
	})
	return thaw
}

func retries(orderKeys ...string) (b localretry.Batch) {
	for _, key := range orderKeys {
		b.Add = append(b.Add, localretry.Entry{Endpoint: "bus", Subscription: "orders", Due: epoch, OrderKey: key, Message: core.Message{Payload: []byte("hello")}})
	}
	return b
}

func copies(n int) host.JournalBatch {
	return host.JournalBatch{Add: slices.Repeat([]host.JournalEntry{{Due: epoch, Copy: host.Copy{To: core.Destination{Endpoint: "bus"}, Subscription: "orders"}}}, n)}
}

func letters(n int) host.JournalBatch {
	return host.JournalBatch{DeadLetters: slices.Repeat([]dlq.Letter{{Endpoint: "bus", Subscription: "orders", Time: epoch}}, n)}
}

func localClaim(n int) localretry.Claim {
	return localretry.Claim{Endpoint: "bus", Subscription: "orders", Now: epoch, Messages: n, Followers: n, Bytes: math.MaxInt64}
}

// claimAll claims all copies and local retries, and returns their IDs. It appends "!" to the ID of an entry
// that was recovered from a dead replica.
func claimAll(j *Journal) (ids []string) {
	for _, e := range must(j.Claim(context.Background(), host.JournalClaim{Endpoint: "bus", Now: epoch, Lease: time.Hour, Messages: 99, Bytes: math.MaxInt64})) {
		ids = append(ids, e.ID)
	}
	for _, e := range must(j.ClaimLocal(context.Background(), localClaim(99))) {
		if e.Recovered {
			e.ID += "!"
		}
		ids = append(ids, e.ID)
	}
	return ids
}

func states(j *Journal) (all []string) {
	for _, e := range must(j.Admin().List(context.Background(), anyEntry, "", 99)) {
		all = append(all, e.ID+" "+string(e.State))
	}
	return all
}

func TestReplicasShareEntriesOnceAndInKeyOrder(t *testing.T) {
	const total, keys = 600, 7
	a, b := twoReplicas(t)
	ctx := t.Context()
	var (
		mu       sync.Mutex
		seen     = make(map[string]bool)
		latest   = make(map[string]int64)
		finished atomic.Int64
		workers  sync.WaitGroup
	)
	for _, j := range []*Journal{a, b} {
		workers.Go(func() {
			for i := 0; i < total/2; i += 3 {
				if err := j.WriteLocal(ctx, retries("", strconv.Itoa(i%keys), strconv.Itoa((i+1)%keys))); err != nil {
					t.Error(err)
				}
			}
		})
		workers.Go(func() {
			waittest.Within(waittest.Timeout, func() bool {
				var done localretry.Batch
				for _, e := range must(j.ClaimLocal(ctx, localClaim(20))) {
					mu.Lock()
					id := stored.ParseID(e.ID)
					if seen[e.ID] || e.OrderKey != "" && id < latest[e.OrderKey] {
						t.Errorf("entry %d of key %q is repeated or out of order", id, e.OrderKey)
					}
					seen[e.ID], latest[e.OrderKey], done.Remove = true, id, append(done.Remove, e.ID)
					mu.Unlock()
				}
				_, err := j.Admin().RunNow(ctx, anyEntry)
				if err = errors.Join(err, j.WriteLocal(ctx, done)); err != nil {
					t.Error(err)
				}
				return finished.Add(int64(len(done.Remove))) >= total
			})
		})
	}
	workers.Wait()
	equal(t, len(seen), total)
	equal(t, must(a.LocalStats(ctx)), nil)
}

func TestTakeoverMarksRetriesAsRecoveredUntilTheyAreRescheduled(t *testing.T) {
	a, b := twoReplicas(t)
	ctx := t.Context()
	must(a.Write(ctx, copies(1)))
	succeed(t, a.WriteLocal(ctx, retries("k", "")))
	equal(t, claimAll(a), []string{"1", "2", "3"})
	equal(t, claimAll(b), nil)
	takeOver(t, a, b)
	equal(t, claimAll(a), nil)
	equal(t, claimAll(b), []string{"1", "2!", "3!"})
	succeed(t, b.WriteLocal(ctx, localretry.Batch{Release: []string{"2"}, Reschedule: []localretry.Entry{{ID: "3", Due: epoch}}}))
	equal(t, claimAll(b), []string{"2!", "3"})

	succeed(t, b.Close(ctx))
	equal(t, claimAll(open(t, b.db.inbox.Pool, "shop")), []string{"1", "2!", "3"})
}

func TestStalledReplicaCannotUndoAnothersWork(t *testing.T) {
	for _, rejoined := range []bool{false, true} {
		for _, stillClaimed := range []bool{false, true} {
			t.Run(fmt.Sprintf("rejoined=%t,claimed=%t", rejoined, stillClaimed), func(t *testing.T) {
				a, b := twoReplicas(t)
				ctx := t.Context()
				must(a.Write(ctx, copies(2)))
				succeed(t, a.WriteLocal(ctx, retries("", "", "", "k", "")))
				claimAll(a)
				thaw := takeOver(t, a, b)
				claimAll(b)
				succeed(t, b.WriteLocal(ctx, localretry.Batch{Remove: []string{"7"}}))
				if !stillClaimed {
					succeed(t, b.Close(ctx))
				}
				if rejoined {
					thaw()
					beat(t, a)
					equal(t, must(a.ClaimLocal(ctx, localClaim(9))), nil) // replica a must not claim these entries again until it has written its stale results
				}
				want := must(a.Admin().List(ctx, anyEntry, "", 9))
				letter := letters(1).DeadLetters[0]
				must(a.Write(ctx, host.JournalBatch{Remove: []string{"1"}, Reschedule: []host.JournalEntry{{ID: "2", Failures: 1}}}))
				succeed(t, a.WriteLocal(ctx, localretry.Batch{
					Remove: []string{"3"}, Release: []string{"4"}, Reschedule: []localretry.Entry{{ID: "5", Attempts: 9}},
					DeadLetters: []localretry.DeadLetter{{Letter: letter, Replaces: "6", HoldKey: "k"}, {Letter: letter, Replaces: "7"}},
				}))
				equal(t, must(a.Admin().List(ctx, anyEntry, "", 9)), want)
				equal(t, must(a.Admin().DeadLetterGroups(ctx, anyLetter)), nil)
				if rejoined && !stillClaimed {
					equal(t, claimAll(a), []string{"1", "2", "3!", "4!", "5!", "6!"})
				}
			})
		}
	}
}

func TestSilentReplicasClaimsDoNotBlockAnOperator(t *testing.T) {
	a, b := twoReplicas(t)
	succeed(t, a.WriteLocal(t.Context(), retries("")))
	claimAll(a)
	equal(t, must(b.Admin().HostRunning()), true)
	equal(t, must(b.Admin().Cancel(t.Context(), anyEntry)), journal.Result{Publishing: 1})
	expire(t, a)
	equal(t, must(b.Admin().HostRunning()), false)
	equal(t, must(b.Admin().Cancel(t.Context(), anyEntry)), journal.Result{Changed: 1})
}

func TestClaimWhoseResultIsLostIsReleased(t *testing.T) {
	a, b := twoReplicas(t)
	ctx := t.Context()
	succeed(t, a.WriteLocal(ctx, retries("", "")))
	equal(t, len(must(a.ClaimLocal(ctx, localClaim(1)))), 1)
	execute(t, a.db.inbox.Pool, "ALTER TABLE longshore.entries RENAME body TO hidden") // the claim commits, and reading fails
	if _, err := a.ClaimLocal(ctx, localClaim(1)); err == nil {
		t.Fatal("the claim succeeded")
	}
	execute(t, a.db.inbox.Pool, "ALTER TABLE longshore.entries RENAME hidden TO body")
	equal(t, states(b), []string{"1 running", "2 running"})
	equal(t, must(a.LocalStats(ctx))[0].NextDue, epoch)
	equal(t, claimAll(b), []string{"2"})
}

func TestDamagedRowsBlockOnlyTheirKeys(t *testing.T) {
	j, _ := twoReplicas(t)
	ctx := t.Context()
	must(j.Write(ctx, copies(2)))
	succeed(t, j.WriteLocal(ctx, retries("x", "y", "", "x", "y", "y")))
	must(j.Write(ctx, letters(2)))
	execute(t, j.db.inbox.Pool, "UPDATE longshore.entries SET body = substr(body, 2) WHERE id IN (1, 3, 7); UPDATE longshore.letters SET message = '' WHERE id = 1")
	equal(t, claimAll(j), []string{"2", "4", "5"})
	equal(t, states(j), []string{"1 parked", "2 publishing", "3 parked", "4 running", "5 running", "6 held", "7 parked", "8 held"})
	equal(t, must(j.Stats(ctx)), []host.JournalStats{{Endpoint: "bus", Waiting: 1, Parked: 1, NextDue: epoch.Add(time.Hour)}})
	equal(t, must(j.Admin().Get(ctx, "1")).Err, stored.ErrDamaged)
	equal(t, must(j.Admin().Get(ctx, "3")).Err, stored.ErrDamagedLocal)
	equal(t, must(j.Admin().Cancel(ctx, journal.Filter{State: journal.StateParked})), journal.Result{Changed: 3})
	equal(t, claimAll(j), []string{"6"})

	id := must(j.Admin().RequestReplay(ctx, anyLetter, dlq.ReplayOptions{}))[0].ID
	equal(t, must(j.ReadReplay(ctx, id, "", 1, 99))[0].ID, "2")
	equal(t, must(j.Admin().Replay(ctx, id)).Failed, 1)
	equal(t, must(j.Admin().DeadLetter(ctx, "1")).Err, stored.ErrDamagedLetter)
}

func TestLargeBatchSpansStatementsInOrder(t *testing.T) {
	j, _ := twoReplicas(t)
	batch := retries("k", "k", "k")
	for i := range batch.Add {
		batch.Add[i].Message.Payload = bytes.Repeat([]byte{byte(i)}, stored.PageBytes/2+1)
	}
	succeed(t, j.WriteLocal(t.Context(), batch))
	got := must(j.ClaimLocal(t.Context(), localClaim(9)))
	equal(t, slices.EqualFunc(got, batch.Add, func(a, b localretry.Entry) bool { return bytes.Equal(a.Message.Payload, b.Message.Payload) }), true)
}

func TestServicesCannotSeeOrChangeEachOthersRows(t *testing.T) {
	shop, _ := twoReplicas(t)
	ctx, other := t.Context(), open(t, shop.db.inbox.Pool, "billing")
	fill := func(j *Journal) {
		c, r, l := copies(1), retries("k"), letters(1)
		c.Add[0].Key, r.Add[0].Key, l.DeadLetters[0].Key = "same", "same", "same"
		must(j.Write(ctx, c))
		must(j.Write(ctx, l))
		succeed(t, j.WriteLocal(ctx, r))
		must(j.Admin().RequestReplay(ctx, anyLetter, dlq.ReplayOptions{}))
	}
	contents := func(j *Journal) []any {
		a := j.Admin()
		return []any{
			must(a.List(ctx, anyEntry, "", 9)), must(a.Stats(ctx)), must(a.LocalStats(ctx)), must(a.HeldKeys(ctx, anyEntry, 9)),
			must(a.DeadLetters(ctx, anyLetter, journal.Page{Limit: 9})), must(a.DeadLetterGroups(ctx, journal.DeadLetterFilter{Group: "1"})), must(a.Replays(ctx, 9)),
			must(j.Shared().BlockedAmong(ctx, core.Destination{Endpoint: "bus", Name: "orders"}, []string{"k", "free"})),
		}
	}
	empty := contents(other)
	fill(shop)
	want, ids := contents(shop), []string{"1", "2"}
	equal(t, want[len(want)-1], any([]string{"k"}))
	equal(t, contents(other), empty)

	equal(t, claimAll(other), nil)
	equal(t, must(other.RunningReplays(ctx)), nil)
	equal(t, must(other.ReadReplay(ctx, "1", "", 9, 99)), nil)
	must(other.Write(ctx, host.JournalBatch{Remove: ids, Reschedule: []host.JournalEntry{{ID: "1"}}}))
	succeed(t, other.WriteLocal(ctx, localretry.Batch{Remove: ids, Reschedule: []localretry.Entry{{ID: "2"}}}))
	succeed(t, other.RecordReplay(ctx, "1", dlq.Progress{Succeeded: ids, Failed: []dlq.Letter{{ID: "1", Error: "x"}}, Stop: "x"}))
	must(other.Admin().Cancel(ctx, journal.Filter{IDs: ids}))
	must(other.Admin().DeleteDeadLetters(ctx, journal.DeadLetterFilter{IDs: ids}))
	must(other.ExpireDeadLetters(ctx, time.Now()))
	equal(t, other.Admin().CancelReplay(ctx, "1"), journal.ErrNotFound)
	fill(other)
	equal(t, claimAll(other), []string{"3", "4"})
	equal(t, contents(shop), want)
}

func TestOnlyWhatNoLiveReplicaServesLooksOrphaned(t *testing.T) {
	a, b := twoReplicas(t)
	ctx := t.Context()
	join(t, a)
	must(b.Write(ctx, copies(1)))
	succeed(t, b.WriteLocal(ctx, retries("")))
	queues := func(j *Journal) int { return len(must(j.Stats(ctx))) + len(must(j.LocalStats(ctx))) }
	equal(t, []int{queues(a), queues(b)}, []int{2, 0})
	equal(t, len(must(b.Admin().Stats(ctx)))+len(must(b.Admin().LocalStats(ctx))), 2)
	succeed(t, a.Close(ctx))
	beat(t, b)
	equal(t, queues(b), 2)
}

func TestReplaysOfASubscriptionGoToOneReplicaThatHasIt(t *testing.T) {
	a, b := twoReplicas(t)
	ctx, without := t.Context(), open(t, a.db.inbox.Pool, "shop")
	join(t, a)
	join(t, b)
	must(a.Write(ctx, letters(2)))
	running := func(j *Journal) int { return len(must(j.RunningReplays(ctx))) }
	for i, id := range []string{"1", "2"} {
		must(a.Admin().RequestReplay(ctx, journal.DeadLetterFilter{IDs: []string{id}}, dlq.ReplayOptions{}))
		equal(t, []int{running(without), running(a), running(b)}, []int{0, i + 1, 0})
	}

	thaw := takeOver(t, a, b)
	isFenced := func() {
		t.Helper()
		equal(t, must(a.ReadReplay(ctx, "1", "", 9, 99)), nil)
		succeed(t, a.RecordReplay(ctx, "1", dlq.Progress{Succeeded: []string{"1"}, Stop: "stale"}))
	}
	isFenced()
	thaw()
	beat(t, a)
	isFenced()
	equal(t, []int{running(b), running(a)}, []int{2, 0})
	isFenced()
	equal(t, len(must(b.ReadReplay(ctx, "1", "", 9, 99))), 1)

	succeed(t, a.Close(ctx), b.Close(ctx))
	beat(t, without)
	equal(t, running(without), 2) // the last replica lacks the subscription, but gets the replays so that it can stop them
}

func TestCheckListsReplicasAndFindsAnOldTransaction(t *testing.T) {
	a, b := twoReplicas(t)
	join(t, a)
	replicas, warnings, err := b.Check(t.Context())
	equal(t, []any{len(replicas), len(warnings), err}, []any{1, 0, nil})

	tx := must(a.db.inbox.Begin(t.Context()))
	defer tx.Rollback(context.Background())
	must(tx.Exec(t.Context(), "SELECT pg_current_xact_id()"))
	execute(t, b.db.inbox.Pool, fmt.Sprintf("DO $$ BEGIN FOR i IN 0..%d LOOP PERFORM pg_current_xact_id(); ROLLBACK; END LOOP; END $$", oldTransactionAge))
	_, warnings, err = b.Check(t.Context())
	equal(t, []any{len(warnings), err}, []any{1, nil})
}
