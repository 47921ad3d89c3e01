// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var anyScheduled = journal.Filter{State: journal.StateScheduled}

// putNamed schedules a message under each name, for the endpoint "bus".
func putNamed(t *testing.T, j durable.Builtin, due time.Time, names ...string) {
	for _, name := range names {
		c := host.Copy{To: core.Destination{Endpoint: "bus", Name: "orders"}, Message: core.Message{Payload: []byte(name)}}
		must(j.Schedule().Write(t.Context(), []schedule.Change{{Name: name, Message: &stored.Outgoing{Copy: c, Due: due, Name: name}}}))
	}
}

// delayedCopies returns n scheduled messages without a name.
func delayedCopies(n int) host.JournalBatch {
	b := copies(n)
	for i := range b.Add {
		b.Add[i].Copy.Subscription = ""
	}
	return b
}

func moveEndpoint(ctx context.Context, j *Journal, from, to string) (journal.Moved, error) {
	return j.Admin().(admin).Move(ctx, core.Destination{Endpoint: from}, core.Destination{Endpoint: to})
}

func TestOperatorSkipsALockedName(t *testing.T) {
	j, _ := twoReplicas(t)
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	putNamed(t, j, epoch, "free", "locked")
	tx := must(j.db.inbox.Begin(ctx))
	defer tx.Rollback(t.Context())
	must(host.CancelScheduledTx(ctx, j.Tx(tx), "locked"))

	moved, err := moveEndpoint(ctx, j, "bus", "new")
	if err == nil || !strings.Contains(err.Error(), "locked 1 of them") {
		t.Errorf("got %v from Move, want an error that counts the locked message", err)
	}
	equal(t, moved, journal.Moved{Scheduled: 1})
	equal(t, must(j.Admin().RunNow(ctx, anyScheduled)), journal.Result{Changed: 1, Publishing: 1})
	equal(t, must(j.Admin().Cancel(ctx, anyScheduled)), journal.Result{Changed: 1, Publishing: 1})
	succeed(t, tx.Rollback(ctx))
	equal(t, must(moveEndpoint(ctx, j, "bus", "new")), journal.Moved{Scheduled: 1})
}

func TestOperatorChangesNamedMessagesWithoutTheServicesLock(t *testing.T) {
	j, _ := twoReplicas(t)
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	putNamed(t, j, epoch, "x")
	tx := must(j.db.inbox.Begin(ctx))
	defer tx.Rollback(t.Context())
	must(tx.Exec(ctx, "SELECT pg_advisory_xact_lock($1)", j.db.messagesLock()))
	equal(t, must(j.Admin().RunNow(ctx, anyScheduled)), journal.Result{Changed: 1})
	equal(t, must(j.Admin().Cancel(ctx, anyScheduled)), journal.Result{Changed: 1})
}

func TestOperatorReadsOnlyTheNamesItChanges(t *testing.T) {
	j, _ := twoReplicas(t)
	execute(t, j.db.inbox.Pool, `INSERT INTO longshore.scheduled (service, name, endpoint, due, size, body)
		SELECT 'shop', i::text::bytea, 'bus', i, 0, '' FROM generate_series(1, 3000) i`)
	for _, names := range [][]string{{"777", "888"}, nil} {
		s := stored.Selection{Filter: journal.Filter{Endpoint: "bus"}, Names: names}
		statement, c := j.Admin().(admin).namedStatement(s, "", func(*condition) string { return "DELETE FROM longshore.scheduled" })
		var line, plan string
		succeed(t, j.db.eachRow(t.Context(), "EXPLAIN ANALYZE "+statement, c.args, []any{&line}, func() { plan += line + "\n" }))
		if strings.Contains(plan, "Rows Removed") || strings.Contains(plan, "scheduled_due") {
			t.Errorf("for the names %q, got a plan that reads other rows:\n%s", names, plan)
		}
	}
}

func TestOperatorOfAnotherServiceLeavesANameAlone(t *testing.T) {
	shop, _ := twoReplicas(t)
	ctx, other := t.Context(), open(t, shop.db.inbox.Pool, "billing")
	putNamed(t, shop, epoch, "same", "own")
	putNamed(t, other, epoch, "same")
	equal(t, len(must(other.Admin().List(ctx, anyScheduled, "", 9))), 1)
	equal(t, must(other.Admin().Cancel(ctx, anyScheduled)), journal.Result{Changed: 1})
	equal(t, must(shop.Admin().Stats(ctx)), []host.JournalStats{{Endpoint: "bus", Scheduled: 2, NextDue: epoch}})
}

func TestDamagedNamedMessageIsListedAndThenParked(t *testing.T) {
	j, _ := twoReplicas(t)
	ctx := t.Context()
	putNamed(t, j, epoch, "damaged", "intact")
	execute(t, j.db.inbox.Pool, "UPDATE longshore.scheduled SET body = substr(body, 2) WHERE name = 'damaged'")
	e := must(j.Admin().Get(ctx, "name:damaged"))
	equal(t, []any{e.State, e.Name, e.Copy.To.Endpoint, e.Err}, []any{journal.StateScheduled, "damaged", "bus", stored.ErrDamaged})

	claimed := must(j.Schedule().Claim(ctx, host.JournalClaim{Endpoint: "bus", Now: epoch, Lease: time.Hour, Messages: 9, Bytes: 99}))
	equal(t, len(claimed)+len(claimAll(j)), 1) // the intact message may already have been converted to a copy
	equal(t, must(j.Admin().List(ctx, anyEntry, "", 9))[0].Err, stored.ErrDamaged)
	equal(t, must(j.Admin().Stats(ctx)), []host.JournalStats{{Endpoint: "bus", Scheduled: 1, Parked: 1, NextDue: epoch.Add(time.Hour)}})
}
