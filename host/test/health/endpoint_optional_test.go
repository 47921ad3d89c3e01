// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// startWithOptional starts a host with a working endpoint "main" and an optional endpoint "side".
// Plugins restart after a second, and two crashes open the breaker.
func startWithOptional(t *testing.T, side *rig.Queues) (s *rig.Service, main *rig.Queues) {
	t.Helper()
	main = rig.NewQueues()
	s = rig.NewService(t, host.WithBreaker(2, time.Minute), host.WithRestartBackoff(time.Second, time.Second))
	host.Handle(rig.Attach(s.Host, "main", main).Subscription("orders"), rig.Acks)
	host.Handle(s.Endpoint("side", host.Plugin{InProcess: side, Optional: true}, nil).Subscription("extras"), rig.Acks)
	s.Launch(t)
	synctest.Wait()
	return s, main
}

// expectAckAndStop checks that the host still handles a message from main, and shuts it down.
func expectAckAndStop(t *testing.T, s *rig.Service, main *rig.Queues) {
	t.Helper()
	main.Put("orders", "one")
	synctest.Wait()
	if d := cmp.Diff([]string{"ack one"}, main.Verdicts("orders")); d != "" {
		t.Errorf("verdicts (-want +got):\n%s", d)
	}
	s.ShutDown(t)
}

func TestOptionalEndpointWaitsForItsBrokerWithoutCrashing(t *testing.T) {
	for name, connect := range map[string]func(context.Context) error{
		"refused": func(context.Context) error { return rig.Unavailable("no broker") },
		"silent": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var reachable atomic.Bool
			q := rig.NewQueues()
			q.Connected = func(ctx context.Context, _ []byte) error {
				if reachable.Load() {
					return nil
				}
				return connect(ctx)
			}
			s := rig.NewService(t, host.WithConnectLimit(time.Second))
			host.Handle(s.Endpoint("side", host.Plugin{InProcess: q, Optional: true}, nil).Subscription("orders"), rig.Acks)
			s.Launch(t)
			time.Sleep(150 * time.Second)
			e := s.Health().Endpoints[0]
			if s.Ready() || e.State != host.EndpointDisconnected || e.Restarts != 0 || !strings.HasPrefix(e.Reason, "connect: ") {
				t.Errorf("%s: got %+v, want it disconnected, without restarts", name, e)
			}
			if n := len(s.Log.Lines("broker is unreachable")); n != 3 || len(s.Log.Lines("crash")) > 0 {
				t.Errorf("%s: got %d warnings, want one a minute and no crash", name, n)
			}
			reachable.Store(true)
			time.Sleep(6 * time.Second)
			expectAckAndStop(t, s, q)
		})
	}
}

func TestOptionalEndpointWhoseLoginIsRefusedLaterBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logins atomic.Int32
		q := rig.NewQueues()
		q.Connected = func(context.Context, []byte) error {
			if logins.Add(1) == 1 {
				return rig.Unavailable("no broker")
			}
			return &core.Fault{Code: core.FaultDenied, Message: "wrong password"}
		}
		s := rig.NewService(t, host.WithConnectLimit(time.Second), host.WithJournal(rig.MemoryJournal()))
		host.Handle(s.Endpoint("side", host.Plugin{InProcess: q, Optional: true}, nil).Subscription("orders"), rig.Acks)
		s.Launch(t)
		time.Sleep(10 * time.Minute)
		if n := logins.Load(); n < 10 || n > 50 {
			t.Errorf("got %d logins in ten minutes, want a few a minute", n)
		}
	})
}

func TestOptionalEndpointWhoseBrokerComesLateWaitsForItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		side := rig.NewQueues()
		side.Connected = func(context.Context, []byte) error {
			switch time.Since(began) {
			case 0:
				return rig.Unavailable("no broker")
			case time.Second:
				return &core.Fault{Code: core.FaultDenied, Message: "no such user"}
			}
			return nil
		}
		side.Subscribed = func(context.Context, pluginapi.Registration) error {
			if time.Since(began) < time.Minute {
				return &core.Fault{Code: core.FaultNotFound, Message: "no such queue"}
			}
			return nil
		}
		s, main := startWithOptional(t, side)
		time.Sleep(3 * time.Second)
		s.Is(t, "without the queue", began, "host serving since 0s", "main(1,0) up since 0s", "main/orders open since 0s",
			"side(3,0) up since 2s", "side/extras down since 2s: open subscription extras: no such queue")
		time.Sleep(2 * time.Minute)
		side.Put("extras", "one")
		synctest.Wait()
		if d := cmp.Diff([]string{"ack one"}, side.Verdicts("extras")); d != "" || !s.Ready() {
			t.Errorf("ready: %v; verdicts (-want +got):\n%s", s.Ready(), d)
		}
		expectAckAndStop(t, s, main)
	})
}

func TestOptionalEndpointCrashesPermanently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		side := rig.NewQueues()
		side.NeverRestart = true
		s, main := startWithOptional(t, side)
		time.Sleep(time.Second)
		s.Crash("side")
		synctest.Wait()
		time.Sleep(5 * time.Minute)
		lost := "plugin crashed and restarts are disabled: " + crashed(1)
		s.Is(t, "after the crash", began, "host serving since 0s", "main(1,0) up since 0s", "main/orders open since 0s",
			"side(1,0) lost since 1s: "+lost, "side/extras down since 1s: "+lost)
		expectAckAndStop(t, s, main)
		if got := s.Health().Endpoints[1]; got.State != host.EndpointLost || got.Reason != lost {
			t.Errorf("after shutdown got %+v, want it lost for the same reason", got)
		}
	})
}

func TestOptionalEndpointComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		side := rig.NewQueues()
		s, main := startWithOptional(t, side)
		for range 2 {
			time.Sleep(2 * time.Second)
			s.Crash("side")
			synctest.Wait()
		}
		tripped := "plugin crashed 2 times since " + began.Add(2*time.Second).Format(time.RFC3339) + ": " + crashed(2)
		s.Is(t, "with an open breaker", began, "host serving since 0s", "main(1,0) up since 0s", "main/orders open since 0s",
			"side(2,1) tripped since 4s: "+tripped, "side/extras down since 4s: "+tripped)
		side.Put("extras", "kept")
		time.Sleep(61 * time.Second)
		s.Is(t, "a minute later", began, "ready host serving since 0s", "main(1,0) up since 0s", "main/orders open since 0s",
			"side(3,2) up since 1m4s", "side/extras open since 1m4s")
		if d := cmp.Diff([]string{"ack kept"}, side.Verdicts("extras")); d != "" {
			t.Errorf("verdicts (-want +got):\n%s", d)
		}
		expectAckAndStop(t, s, main)
	})
}

// After a permanent error, an optional endpoint's subscription stays down until the plugin restarts.
// The loss is logged once.
func TestOptionalSubscriptionFailsPermanently(t *testing.T) {
	for name, c := range map[string]struct {
		ends, reopens *core.Fault
		reason        string
	}{
		"at once": {ends: &core.Fault{Code: core.FaultDenied, Message: "no permission"}, reason: "no permission"},
		"when it is opened again": {
			ends:    &core.Fault{Code: core.FaultUnavailable, Message: "moved", Transient: true, RetryAfter: time.Nanosecond},
			reopens: &core.Fault{Code: core.FaultDenied, Message: "no permission"},
			reason:  "open subscription extras: no permission",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				side := rig.NewQueues()
				var refusal atomic.Pointer[core.Fault]
				side.Subscribed = func(context.Context, pluginapi.Registration) error {
					if f := refusal.Load(); f != nil {
						return f
					}
					return nil
				}
				s, main := startWithOptional(t, side)
				time.Sleep(time.Second)
				refusal.Store(c.reopens)
				side.Fail("extras", c.ends)
				time.Sleep(5 * time.Minute)
				s.Is(t, "after the end", began, "host serving since 0s", "main(1,0) up since 0s", "main/orders open since 0s",
					"side(1,0) up since 0s", "side/extras down since 1s: "+c.reason)
				if lines := s.Log.Lines("level=ERROR", "subscription of an optional endpoint is lost"); len(lines) != 1 {
					t.Errorf("got %d log lines about the loss, want 1: %v", len(lines), lines)
				}
				refusal.Store(nil)
				s.Crash("side")
				time.Sleep(2 * time.Second)
				if !s.Ready() {
					t.Errorf("not ready after the plugin restarted: %v", rig.Summary(s.Health(), began))
				}
				expectAckAndStop(t, s, main)
			})
		})
	}
}
