// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/pluginapi"
)

// failingUplink returns a broker that recovers after five minutes. Until then, each Connect waits for the
// given delay and returns the given fault. If atSubscribe is set, Subscribe fails instead.
func failingUplink(atSubscribe bool, delay time.Duration, fault error) *rig.Queues {
	recovery := time.Now().Add(5 * time.Minute)
	answer := func(ctx context.Context) error {
		if time.Now().After(recovery) {
			return nil
		}
		if !backoff.Sleep(ctx, delay) {
			return ctx.Err()
		}
		return fault
	}
	q := rig.NewQueues()
	if atSubscribe {
		q.Subscribed = func(ctx context.Context, _ pluginapi.Registration) error { return answer(ctx) }
	} else {
		q.Connected = func(ctx context.Context, _ []byte) error { return answer(ctx) }
	}
	return q
}

// newGateway returns a service that handles alarms locally, and forwards readings to an optional uplink.
func newGateway(t *testing.T, uplink *rig.Queues) (s *rig.Service, local *rig.Queues) {
	s, local = rig.NewService(t), rig.NewQueues()
	in := rig.Attach(s.Host, "local", local)
	out := s.Endpoint("uplink", host.Plugin{InProcess: uplink, Optional: true}, nil)
	host.Handle(in.Subscription("alarms"), rig.Acks)
	host.Handle(in.Subscription("readings"), rig.Acks, host.Forward(out.To("cloud")))
	host.Handle(out.Subscription("commands"), rig.Acks)
	return s, local
}

func TestLocalWorkStartsWithoutAnOptionalEndpoint(t *testing.T) {
	for name, test := range map[string]struct {
		atSubscribe bool
		delay       time.Duration
		fault       error
	}{
		"connection refused":        {fault: rig.Unavailable("refused")},
		"the plugin retries":        {delay: 29 * time.Second, fault: rig.Unavailable("refused")},
		"no answer":                 {delay: time.Hour},
		"no answer to subscribe":    {atSubscribe: true, delay: time.Hour},
		"login refused late":        {delay: 10 * time.Second, fault: &core.Fault{Code: core.FaultDenied, Message: "no such user"}},
		"queue found missing late":  {atSubscribe: true, delay: 10 * time.Second, fault: &core.Fault{Code: core.FaultNotFound, Message: "no queue"}},
		"certificate not yet valid": {fault: &core.Fault{Code: core.FaultDenied, Message: "not yet valid", Transient: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, local := newGateway(t, failingUplink(test.atSubscribe, test.delay, test.fault))
				local.Put("alarms", "fire")
				local.Put("readings", "20")
				s.Launch(t)
				time.Sleep(5 * time.Second)
				if d := cmp.Diff([]string{"ack fire"}, local.Verdicts("alarms")); d != "" {
					t.Errorf("local verdicts (-want +got):\n%s", d)
				}
				if e := s.Health().Endpoints[1]; s.Ready() || e.Reason == "" {
					t.Errorf("got ready %v and %+v, want a reason why it is not ready", s.Ready(), e)
				}

				time.Sleep(time.Minute)
				if got := s.Health().Endpoints[1].Subscriptions[0].Reason; test.fault != nil && !strings.Contains(got, test.fault.Error()) {
					t.Errorf("got the reason %q, want %q", got, test.fault)
				}

				time.Sleep(6 * time.Minute)
				if d := cmp.Diff([]string{"ack 20"}, local.Verdicts("readings")); d != "" || !s.Ready() {
					t.Errorf("ready: %v; verdicts of the forward (-want +got):\n%s", s.Ready(), d)
				}
				s.ShutDown(t)
			})
		})
	}
}

func TestWrongPasswordOfAnOptionalEndpointFailsStartup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newGateway(t, failingUplink(false, 3*time.Second, &core.Fault{Code: core.FaultDenied, Message: "wrong password"}))
		if err := rig.StartError(t, s); !strings.Contains(err.Error(), "wrong password") {
			t.Errorf("got %v, want the refusal", err)
		}
	})
}

func TestShutdownInterruptsAnOptionalEndpointsFirstConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newGateway(t, failingUplink(false, time.Hour, nil))
		s.Launch(t)
		time.Sleep(5 * time.Second)
		began := time.Now()
		s.ShutDown(t)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("shutdown took %v", took)
		}
	})
}
