// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func (n *node) store(to core.Destination, payload string, opts ...host.SendOption) {
	n.t.Helper()
	ctx := n.t.Context()
	succeed(n.t, pgx.BeginFunc(ctx, n.journal.db.inbox.Pool, func(tx pgx.Tx) error {
		return host.PublishTx(ctx, n.journal.Tx(tx), to, []byte(payload), opts...)
	}))
}

// wantOutbox waits until the outbox has the given payloads, and returns its messages.
func (n *node) wantOutbox(want ...string) (listed []journal.Entry) {
	n.t.Helper()
	var got []string
	if !waittest.Within(waittest.Timeout, func() bool {
		var err error
		listed, err = n.journal.Admin().(admin).ListOutbox(n.t.Context(), operator.OutboxFilter{}, 10)
		succeed(n.t, err)
		got = nil
		for _, e := range listed {
			got = append(got, string(e.Copy.Message.Payload))
		}
		return slices.Equal(got, want)
	}) {
		n.t.Fatalf("the outbox has %q, want %q", got, want)
	}
	return listed
}

func only(e journal.Entry) operator.OutboxFilter {
	return operator.OutboxFilter{IDs: []string{e.ID}}
}

func TestEndlessOutboxWaitStopsNoOtherMessageAndAnOperatorCanSeeAndEndIt(t *testing.T) {
	t.Parallel()
	failing := func(how hosttest.PublishFailure) func(*node) core.Destination {
		return func(n *node) core.Destination {
			n.broker.FailPublishes("stuck", how, hosttest.Always)
			n.start(nil)
			return n.bus.To("stuck")
		}
	}
	for cause, start := range map[string]func(*node) core.Destination{
		"destination refuses":         failing(hosttest.Unavailable),
		"destination does not answer": failing(hosttest.Unanswered),
		"broker is down": func(n *node) core.Destination {
			other := hosttest.NewBroker()
			// Without Replace, each endpoint keeps its own broker.
			n.Host = host.New(host.WithJournal(n.journal), host.WithLogger(n.log.Logger()))
			n.bus = n.Endpoint("bus", n.broker.Plugin(hosttest.Queue()), nil)
			to := n.Endpoint("other", other.Plugin(hosttest.Queue()), nil).To("stuck")
			n.start(nil)
			other.Down()
			return to
		},
		"endpoint is unknown": func(n *node) core.Destination {
			n.start(nil)
			return core.Destination{Endpoint: "bsu", Name: "stuck"}
		},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			ctx, n := t.Context(), newNode(t, newPool(t))
			stuck, a := start(n), n.journal.Admin().(admin)
			for _, payload := range []string{"cancelled", "moved", "parked", "left"} {
				n.store(stuck, payload)
			}
			n.store(n.bus.To("events"), "unrelated")
			n.awaitPublished("events", "unrelated")
			listed := n.wantOutbox("cancelled", "moved", "parked", "left")

			_, cancelErr := a.DeleteOutbox(ctx, only(listed[0]))
			_, moveErr := a.RenameOutbox(ctx, only(listed[1]), n.bus.To("events"))
			retryID, parkErr := a.ParkOutbox(ctx, listed[2].ID)
			succeed(t, cancelErr, moveErr, parkErr)
			n.awaitPublished("events", "unrelated", "moved")
			n.wantOutbox("left")
			parked, err := a.Get(ctx, retryID)
			if err != nil || parked.State != journal.StateParked || parked.Copy.To != stuck || parked.Copy.Message.ID() != listed[2].Copy.Message.ID() {
				t.Errorf("got %+v, %v, want the third message parked", parked, err)
			}
			if _, err := a.ParkOutbox(ctx, listed[2].ID); !errors.Is(err, journal.ErrNotFound) {
				t.Errorf("got %v for a message that is already parked, want ErrNotFound", err)
			}
		})
	}
}

func TestParkingAnOutboxMessageDoesNotShortenItsDelay(t *testing.T) {
	t.Parallel()
	n := newNode(t, newPool(t))
	a, earliest := n.journal.Admin().(admin), time.Now().Add(23*time.Hour)
	n.store(n.bus.To("events"), "x", host.WithDelay(24*time.Hour))
	retryID, err := a.ParkOutbox(t.Context(), n.wantOutbox("x")[0].ID)
	succeed(t, err)
	if parked, err := a.Get(t.Context(), retryID); err != nil || parked.Due.Before(earliest) {
		t.Errorf("got %v, %v, want it due in a day", parked.Due, err)
	}
}

func TestOutboxMessageOfAnotherServiceIsNotFoundByItsID(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	n, other := newNode(t, pool), open(t, pool, "billing").Admin().(admin)
	n.store(n.bus.To("events"), "x")
	e := n.wantOutbox("x")[0]
	_, getErr := operator.Of(other).Get(ctx, e.ID)
	_, parkErr := other.ParkOutbox(ctx, e.ID)
	deleted, err := other.DeleteOutbox(ctx, only(e))
	if !errors.Is(getErr, journal.ErrNotFound) || !errors.Is(parkErr, journal.ErrNotFound) || deleted != 0 || err != nil {
		t.Errorf("got %v, %v, and %d deleted with %v, want it not found", getErr, parkErr, deleted, err)
	}
}
