// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

func TestOtherReplicasAndTheAdminSeeAReplicasProblem(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	fails := func(context.Context, *rawMessage) error { return errRefused }
	failing, other := newNode(t, pool).start(fails, inAnHour()), newNode(t, pool).start(fails, inAnHour())
	for range 5 {
		failing.broker.Deliver("orders", hosttest.Text("x"))
	}
	other.until("it lists the problem", func(h host.Health) bool { return len(h.Problems) > 0 })
	stored, err := other.journal.Admin().(admin).Problems(t.Context())
	succeed(t, err)
	for _, got := range [][]host.Problem{other.Health().Problems, stored} {
		if len(got) != 1 || len(got[0].Replicas) != 1 || got[0].Error != "refused" || !strings.Contains(got[0].Impact, "in the journal") {
			t.Errorf("got %+v", got)
		}
	}
	succeed(t, failing.service.Stop())
	other.until("the problem has left with its replica", func(h host.Health) bool { return len(h.Problems) == 0 })
}
