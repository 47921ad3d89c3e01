// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/erase"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func TestEraseReportsLockedRowsAndOutboxMessagesThatARelayMayHave(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	j, other := open(t, pool, "shop"), open(t, pool, "other")
	to := func(endpoint, payload string) host.Copy {
		return host.Copy{To: core.Destination{Endpoint: endpoint, Name: "mail"}, Message: core.Message{Payload: []byte(payload)}}
	}
	succeed(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		return errors.Join(
			j.Tx(tx).Enqueue(ctx, to("locked", "alice"), 0), j.Tx(tx).Enqueue(ctx, to("served", "alice"), 0), j.Tx(tx).Enqueue(ctx, to("idle", "alice"), 0),
			j.Tx(tx).Enqueue(ctx, to("idle", "bob"), 0), other.Tx(tx).Enqueue(ctx, to("idle", "alice"), 0))
	}))
	named := stored.Outgoing{Copy: to("idle", "alice"), Name: "reminder"}
	_, err := j.Schedule().Write(ctx, []schedule.Change{{Name: "reminder", Message: &named}})
	succeed(t, err)
	succeed(t, j.Shared().Join(ctx, shared.Member{
		Endpoints: []string{"served"}, Connected: func(string) bool { return true }, Changed: func(*shared.View) {},
	}))
	tx, err := pool.Begin(ctx)
	succeed(t, err)
	defer tx.Rollback(ctx)
	_, err = tx.Exec(ctx, "SELECT FROM longshore.outbox, longshore.scheduled WHERE outbox.endpoint = 'locked' FOR UPDATE")
	succeed(t, err)

	expect := func(want string, wantErr error) {
		t.Helper()
		r, err := erase.Run(ctx, j.Admin(), erase.Query{Text: "alice"}, func(erase.Report) error { return nil })
		got := fmt.Sprint(r.Deleted, " deleted")
		for _, g := range r.Gaps {
			got += fmt.Sprint(", ", g.Reason, g.IDs)
		}
		if got != want || !errors.Is(err, wantErr) {
			t.Fatalf("got %s and the error %v, want %s and %v", got, err, want, wantErr)
		}
	}
	expect("2 deleted, locked[outbox-1], relayed[outbox-2], locked[name:reminder]", erase.ErrIncomplete)
	succeed(t, tx.Rollback(ctx))
	expect("2 deleted", nil)
	for _, service := range []string{"shop", "other"} {
		if n, _, err := (admin{j, j.db}).CountOutbox(ctx, operator.OutboxFilter{Service: service}); n != 1 || err != nil {
			t.Errorf("the outbox of %s: got %d messages and the error %v, want 1", service, n, err)
		}
	}
}
