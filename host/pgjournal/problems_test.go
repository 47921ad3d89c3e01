// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

func TestOtherReplicasAndTheAdminSeeAReplicasProblem(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	fails := func(context.Context, *rawMessage) error { return errRefused }
	failing, other := newNode(t, pool).start(fails, inAnHour()), newNode(t, pool).start(fails, inAnHour())
	for range 5 {
		failing.broker.Deliver("orders", hosttest.Text("x"))
	}
	other.until("the other replica lists the problem", func(h host.Health) bool { return len(h.Problems) > 0 })
	stored, err := other.journal.Admin().(admin).Problems(t.Context())
	succeed(t, err)
	for _, got := range [][]host.Problem{other.Health().Problems, stored} {
		if len(got) != 1 || len(got[0].Replicas) != 1 || got[0].Error != "refused" || !strings.Contains(got[0].Impact, "in the journal") {
			t.Errorf("got %+v", got)
		}
	}
	succeed(t, failing.service.Stop())
	other.until("the stopped replica's problem is gone", func(h host.Health) bool { return len(h.Problems) == 0 })
}

// untilOnly waits until Health lists exactly one problem, and its headline or impact contains text.
func (n *node) untilOnly(text string) {
	n.until("the only problem mentions "+text, func(h host.Health) bool {
		return len(h.Problems) == 1 && strings.Contains(h.Problems[0].Headline+h.Problems[0].Impact, text)
	})
}

func TestLockThatBlocksOnlyTheJournalsReadsIsNamed(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	n := newNode(t, pool)
	n.journal.db.locks.reportAfter = 0
	n.start(func(context.Context, *rawMessage) error { return nil }, inAnHour())
	holder := psql(t, pool, "BEGIN; LOCK TABLE longshore.entries")
	n.untilOnly("table longshore.entries")
	succeed(t, errorOf(holder.Exec(t.Context(), "COMMIT")))
}

func TestMissingStandbyIsNamedInsteadOfTheTimeoutsThatItCauses(t *testing.T) {
	t.Parallel()
	server := postgres.New(t)
	n := newNode(t, postgres.Pool(t, server.URL("postgres"))).start(func(context.Context, *rawMessage) error { return nil })
	server.Set(t, "synchronous_standby_names", "absent")
	n.untilOnly("missing synchronous standby")
	server.Set(t, "synchronous_standby_names", "")
	n.until("the problem has ended", func(h host.Health) bool { return len(h.Problems) == 0 })
}

func TestOnlyAReplicaThatEndsWithoutAShutdownIsListedAsCrashed(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	ack := func(context.Context, *rawMessage) error { return nil }
	a, b := newNode(t, pool).start(ack), newNode(t, pool).start(ack)
	succeed(t, newNode(t, pool).start(ack).service.Stop())
	silent := newNode(t, pool).start(ack)
	thaw := expire(t, silent.journal)
	for _, n := range []*node{a, b} { // only one of them takes over
		n.until("the silent replica is listed", func(h host.Health) bool { return len(h.CrashedReplicas) == 1 && len(h.Replicas) == 2 })
	}
	thaw()
	for _, n := range []*node{a, b} {
		n.until("the replica has returned", func(h host.Health) bool { return len(h.CrashedReplicas) == 0 && len(h.Replicas) == 3 })
	}
}
