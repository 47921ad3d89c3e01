// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/hostlink"
)

func TestRunUntilSignalReturnsWhatRunReturns(t *testing.T) {
	s := rig.NewService(t)
	var refused *host.StartError
	if err := host.RunUntilSignal(t.Context(), s.Host); !errors.As(err, &refused) || len(refused.Findings) != 1 {
		t.Errorf("got %v, want a *StartError with a finding", err)
	}
	if err := host.RunUntilSignal(t.Context(), s.Host); err == nil {
		t.Error("a second run did not fail")
	}
}

func TestDrainGetsTheTimeThatTheApplicationLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		h := host.New(hosttest.Logger(t), host.WithDrainLimit(20*time.Second))
		began := time.Now()
		var cancelledAfter time.Duration
		host.Handle(h.Endpoint("shop", b.Plugin(), nil).Subscription("orders"), func(ctx context.Context, _ *host.Message[int]) error {
			<-ctx.Done()
			cancelledAfter = time.Since(began)
			return nil
		})
		b.Deliver("orders", hosttest.JSON(1))
		slowRequests := func(ctx context.Context, l hostlink.Lifecycle) error {
			ctx, stop := context.WithTimeout(ctx, 8*time.Second)
			defer stop()
			ran := make(chan error)
			go func() { ran <- l.Run(ctx) }()
			synctest.Wait()
			_, release := l.BeginShutdown()
			defer release()
			return <-ran
		}
		hostlink.Of(h).SetRunner(slowRequests)
		if err := h.RunUntil(t.Context(), nil); err != nil || cancelledAfter != 19*time.Second {
			t.Errorf("got %v, and the handler was cancelled after %v; want nil and 19s", err, cancelledAfter)
		}
	})
}
