// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func TestSearchByMessageIDUsesItsIndex(t *testing.T) {
	j, _ := twoReplicas(t)
	query, c := admin{j, j.db}.matchQuery(journal.DeadLetterFilter{MessageID: "m", Subscription: "s", Group: "1", Text: "t", Since: epoch}, 1, 9, true)
	var plan, line string
	succeed(t, j.db.eachRow(t.Context(), "EXPLAIN "+query, c.args, []any{&line}, func() { plan += line + "\n" }))
	if !strings.HasPrefix(plan, "Index Scan Backward using letters_message_id") {
		t.Errorf("got the plan\n%s", plan)
	}
}

func TestReplayGoesToAReplicaWithItsTargetAndWaitsOnlyThere(t *testing.T) {
	with, without := twoReplicas(t)
	ctx, renamed := t.Context(), letters(1)
	join(t, with)
	renamed.DeadLetters[0].Subscription = "old"
	must(without.Write(ctx, renamed))
	beat(t, without)
	must(without.Admin().RequestReplay(ctx, anyLetter, dlq.ReplayOptions{ToSubscription: "orders"}))
	equal(t, []int{len(must(without.RunningReplays(ctx))), len(must(with.RunningReplays(ctx)))}, []int{0, 1})
	succeed(t, with.RecordReplay(ctx, "1", dlq.Progress{Checkpoint: &dlq.Checkpoint{}, Waiting: 1}))
	equal(t, must(without.Admin().Replay(ctx, "1")).Waiting, 1)
	expire(t, with)
	equal(t, must(without.Admin().Replay(ctx, "1")).Waiting, 0)
}

func TestVersion1MigratesWithItsLettersAndReplays(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	execute(t, pool, migrations[0].script+fmt.Sprintf(`INSERT INTO longshore.migrations VALUES (1, 1);
		INSERT INTO longshore.queues (id, service, local, endpoint, subscription) VALUES (7, 'shop', true, 'bus', 'orders');
		INSERT INTO longshore.replays (queue, service, requested, rate, trial, keep_going, total, succeeded, failed, pending, starts, failed_in_a_row)
		VALUES (7, 'shop', 0, 0, 5, false, 1, 0, 0, 1, 0, 0);
		INSERT INTO longshore.letters (queue, group_id, time, size, replay, service, dedup, key, message_id, error, details, message)
		VALUES (7, longshore.group_of(7, 'no "ann"', 9, ''), 0, 2, 1, 'shop', '', '', 'm', 'no "ann"', '{}', '\x%x')`,
		stored.LetterMessage(&dlq.Letter{Message: core.Message{Payload: []byte("hi")}})))
	j := open(t, pool, "shop")
	g := must(j.Admin().DeadLetterGroups(ctx, journal.DeadLetterFilter{MessageID: "m"}))[0]
	r := must(j.RunningReplays(ctx))[0]
	l := must(j.ReadReplay(ctx, r.ID, "", 9, 99))[0]
	equal(t, []string{g.Pattern, r.Subscription, string(l.Message.Payload)}, []string{`no "ann"`, "orders", "hi"})
}

func TestDeadLetterReportsTheKeyThatItHolds(t *testing.T) {
	j, _ := twoReplicas(t)
	join(t, j)
	letter := dlq.Letter{Endpoint: "bus", Subscription: "orders", Time: epoch}
	later := localretry.Entry{Endpoint: "bus", Subscription: "orders", OrderKey: "\xff\x00", Due: epoch}
	succeed(t, j.WriteLocal(t.Context(), localretry.Batch{
		DeadLetters: []localretry.DeadLetter{{Letter: letter, HoldKey: later.OrderKey}, {Letter: letter}},
		Add:         []localretry.Entry{later, later},
	}))
	got := must(j.Admin().DeadLetters(t.Context(), anyLetter, journal.Page{Limit: 2}))
	equal(t, []any{got[0].HeldKey, got[0].Held, got[1].HeldKey, got[1].Held}, []any{later.OrderKey, 2, "", 0})
}
