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

// No new handler starts while 1024 hook calls are queued.
func TestSlowHooksHoldUpTheSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := rig.NewQueues()
		s := rig.NewService(t)
		release := make(chan struct{})
		var calls rig.HookLog
		host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders", host.Window(64, 0)), outcomeFromPayload,
			host.AfterSettle(func(ctx context.Context, x host.Settled) {
				<-release
				calls.OnSettled(ctx, x)
			}))
		s.Serve(t)
		const all = 3000
		for i := range all {
			in.Put("orders", fmt.Sprint(i))
		}
		// One hook call is running and 1024 are queued. Up to a window of other messages may be settled too.
		synctest.Wait()
		if got := len(in.Verdicts("orders")); got < 1025 || got > 1025+64 {
			t.Errorf("%d were settled while their hooks wait, want 1025 to %d", got, 1025+64)
		}
		close(release)
		waittest.Until(t, "the hook has run for every message", func() bool { return len(calls.All()) == all })
	})
}

// Health counts both queued and running hook calls.
func TestHealthCountsHooks(t *testing.T) {
	in := rig.NewQueues()
	s := rig.NewService(t)
	release := make(chan struct{})
	host.Handle(rig.Attach(s.Host, "in", in).Subscription("orders"), rig.Acks,
		host.AfterSettle(func(context.Context, host.Settled) { <-release }))
	hooks := func() int { return s.Health().Endpoints[0].Subscriptions[0].Hooks }
	s.Serve(t)
	in.Put("orders", "1", "2", "3")
	waittest.Until(t, "one hook call runs and two are queued", func() bool { return hooks() == 3 })
	close(release)
	waittest.Until(t, "all hook calls have finished", func() bool { return hooks() == 0 })
}
