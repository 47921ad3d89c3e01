// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// blockedWaitReady starts a WaitReady call and checks that it blocks.
func blockedWaitReady(t *testing.T, s *rig.Service) <-chan error {
	t.Helper()
	result := make(chan error, 1)
	go func() { result <- s.WaitReady(t.Context()) }()
	synctest.Wait()
	if len(result) > 0 {
		t.Fatalf("WaitReady returned %v before the host was ready", <-result)
	}
	return result
}

func TestWaitReadyFollowsStartupReconnectAndShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{})
		host.To[[]byte](x.Host, x.Mem.To("out"))
		ready := blockedWaitReady(t, x.Service)
		x.Launch(t)
		if err := waittest.Receive(t, ready); err != nil || !x.Health().Ready {
			t.Fatalf("after startup: got %v, %+v", err, x.Health())
		}
		x.Down()
		waittest.Until(t, "disconnected", func() bool { return !x.Ready() })
		ready = blockedWaitReady(t, x.Service)
		x.Up()
		if err := waittest.Receive(t, ready); err != nil {
			t.Fatalf("after a reconnect: %v", err)
		}
		x.Stop()
		_ = x.Result(t)
		if err := x.WaitReady(t.Context()); !errors.Is(err, host.ErrStopped) {
			t.Errorf("after shutdown: got %v, want ErrStopped", err)
		}
	})
}

func TestWaitReadyReturnsTheStartupOrContextError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := rig.NewService(t)
		host.To[[]byte](s.Host, core.Destination{Endpoint: "missing", Name: "out"})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.WaitReady(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("before Run: got %v, want the deadline", err)
		}
		ready := blockedWaitReady(t, s)
		want := rig.StartError(t, s)
		if err := waittest.Receive(t, ready); !errors.Is(err, want) || !errors.Is(err, host.ErrStopped) {
			t.Errorf("got %v, want ErrStopped and %v", err, want)
		}
	})
}

func TestWaitReadyWaitsForTheJournalToRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := rig.NewBreakableJournal(t)
		s, p := rig.ServeDelaying(t, rig.NewQueues(), nil, host.WithJournal(j))
		j.Broken.Store(true)
		rig.Async(t, p, "one", host.WithDelay(time.Hour))
		waittest.Until(t, "not ready", func() bool { return !s.Ready() })
		ready := blockedWaitReady(t, s)
		j.Broken.Store(false)
		if err := waittest.Receive(t, ready); err != nil {
			t.Error(err)
		}
	})
}
