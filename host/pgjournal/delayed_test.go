// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func TestMovedMessageIsScheduledOnlyUntilAHandlerHasHadIt(t *testing.T) {
	j, _ := twoReplicas(t)
	b := retries("", "", "", "")
	for i, c := range []struct {
		attempts     uint64
		localRetries bool
	}{{0, false}, {0, true}, {2, false}, {2, true}} {
		var queued journal.Entry
		queued.ID, queued.Attempt = stored.QueuedID(stored.QueueName{Topic: "orders"}, stored.FormatID(int64(i))), c.attempts
		moved := stored.MovedEntry(stored.FromEntry(&queued), c.localRetries)
		equal(t, moved.Key, "moved "+queued.ID+" 0") // this key format must not change between releases
		b.Add[i].Attempts, b.Add[i].History, b.Add[i].Key = moved.Attempts, moved.History, moved.Key
		if i > 0 {
			b.Add[i].Due = time.Now().Add(time.Hour)
		}
	}
	succeed(t, j.WriteLocal(t.Context(), b))
	equal(t, states(j), []string{"3 waiting", "4 waiting"})

	// An outage reschedules an entry without counting an attempt.
	succeed(t, j.WriteLocal(t.Context(), localretry.Batch{Reschedule: must(j.ClaimLocal(t.Context(), localClaim(9)))}))
	equal(t, states(j), []string{"1 waiting", "3 waiting", "4 waiting"})
}

func TestRenameKeepsAMovedMessageScheduled(t *testing.T) {
	j := open(t, newPool(t), "shop")
	from, to := core.Destination{Endpoint: "bus", Name: "old"}, core.Destination{Endpoint: "bus", Name: "new"}
	e := localretry.Entry{Endpoint: from.Endpoint, Subscription: from.Name, Key: stored.DelayedKeyPrefix + "1", Due: time.Now()}
	succeed(t, sharedStore{j}.Adopt(t.Context(), []localretry.Entry{e}, nil))
	a := admin{j, j.db}
	equal(t, must(a.Move(t.Context(), from, to)), journal.Moved{Scheduled: 1})
	equal(t, must(a.CountDelayed(t.Context())), map[core.Destination]int{to: 1})
}
