// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// While 1024 calls of hooks wait nothing more is begun.
func TestSlowHooksHoldUpTheSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService()
		release := make(chan struct{})
		var told rig.HookLog
		host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders", host.Window(64, 0)), does,
			host.AfterSettle(func(ctx context.Context, x host.Settled) {
				<-release
				told.OnSettled(ctx, x)
			}))
		s.Serve(t)
		const all = 3000
		for i := range all {
			in.Put("orders", fmt.Sprint(i))
		}
		// One is being told of, 1024 wait, and what had begun by then is within the
		// window.
		synctest.Wait()
		if got := len(in.Verdicts("orders")); got < 1025 || got > 1025+64 {
			t.Errorf("%d were settled while their hooks wait, want 1025 to %d", got, 1025+64)
		}
		close(release)
		waittest.Until(t, "all are told", func() bool { return len(told.All()) == all })
	})
}

// Health counts the calls that wait or run.
func TestHealthCountsHooks(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService()
	release := make(chan struct{})
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), rig.Acks,
		host.AfterSettle(func(context.Context, host.Settled) { <-release }))
	hooks := func() int { return s.Health().Endpoints[0].Subscriptions[0].Hooks }
	s.Serve(t)
	in.Put("orders", "1", "2", "3")
	waittest.Until(t, "one runs and two wait", func() bool { return hooks() == 3 })
	close(release)
	waittest.Until(t, "none is left", func() bool { return hooks() == 0 })
}
