// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
)

// Leases are extended for both a running message and a prefetched one, so neither is redelivered during
// a handler that takes four times the lease.
func TestLongHandlerOnALeasedSource(t *testing.T) {
	synctest.Test(t, testLongHandlerOnALeasedSource)
}

func testLongHandlerOnALeasedSource(t *testing.T) {
	const hold = 500 * time.Millisecond
	b := rig.NewExchange(t, settings.Settings{}.With("orders", core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, Address: "own",
		Unsettled: core.UnsettledOnTimeout, MaxHold: hold, Extend: true, Order: core.OrderTotal,
	}))
	var runs atomic.Int64
	host.Handle(b.Mem.Subscription("orders", host.Window(3, 0)), func(ctx context.Context, _ *host.Message[[]byte]) error {
		runs.Add(1)
		timer := time.NewTimer(4 * hold)
		defer timer.Stop()
		select {
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}, host.MaxAttempts(3), host.DeadLetterTo(b.Mem.To("graves")))
	b.Publish("orders", memory.Text("one"), memory.Text("two"))
	b.Serve(t)
	if err := b.WaitSettled(b.Ctx, "orders", 2); err != nil {
		t.Error(err)
	}
	b.ShutDown(t)
	if n := runs.Load(); n != 2 {
		t.Errorf("%d runs of the handler, want one for each message", n)
	}
	if a := b.Totals("orders"); a.Deliveries != 2 || a.Acked != 2 {
		t.Errorf("got the broker totals %+v, want 2 deliveries, acked", a)
	}
}
