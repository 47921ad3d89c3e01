// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// merged is a service with two overlapping filters, on a broker that sends one packet for both.
// Its two handlers block until the test sends their results on x and y.
type merged struct {
	*servicetest.Service
	broker *embedded
	p      *proxy.Proxy
	x, y   chan error
}

// newMerged starts the service. The rules are for the handler that waits on x.
func newMerged(t *testing.T, rules ...host.Rule) *merged {
	t.Helper()
	m := &merged{Service: servicetest.New(t), broker: embed(t, false), x: make(chan error), y: make(chan error)}
	m.p = proxy.Start(t, m.broker.address)
	set := settings.Settings{URL: settings.URL(m.p.URL()), ClientID: clientID}
	persistentSession(&set)
	in := m.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, set)
	m.Handle(in.Subscription("a/b"), func(*host.Message[[]byte]) error { return <-m.x }, append(rules, m.RecordSettlements())...)
	m.Handle(in.Subscription("a/#", host.Options(settings.SubscribeOptions{Filter: true})), func(*host.Message[[]byte]) error { return <-m.y })
	m.Start()
	m.broker.publish("a/b", "x")
	servicetest.Expect(t, "runs", m.AwaitStarted(2), "a/b 1 x", "a/b 1 x")
	m.p.Await(proxy.ToClient, proxy.Publish, 1)
	if n := m.p.Count(proxy.ToClient, proxy.Publish); n != 1 {
		t.Fatalf("the server sends %d packets", n)
	}
	return m
}

func TestMergedPacketIsAckedOnlyWhenBothHandlersAck(t *testing.T) {
	t.Parallel()
	m := newMerged(t)
	m.x <- nil
	m.Settlement()
	m.y <- host.Leave()
	m.Eventually("the message is released", func() bool {
		for _, s := range m.Health().Endpoints[0].Subscriptions {
			if s.Counters.Released == 1 {
				return true
			}
		}
		return false
	})
	m.p.Cut()
	servicetest.Expect(t, "runs on the next connection", m.AwaitStarted(2), "a/b 1 x", "a/b 1 x")
	if n := m.p.Count(proxy.ToServer, proxy.Puback); n != 0 {
		t.Errorf("got %d acks of the released message, want 0", n)
	}
	m.x <- nil
	m.y <- nil
	m.AwaitRuns(0)
	m.Stop()
	m.p.Await(proxy.ToServer, proxy.Disconnect, 1)
	if n := m.p.Count(proxy.ToServer, proxy.Puback); n != 1 {
		t.Errorf("%d acks", n)
	}
}

func TestCopyOfMergedPacketReachesBothHandlers(t *testing.T) {
	t.Parallel()
	m := newMerged(t, host.RetryTo(core.Destination{Name: "a/b"}))
	m.x <- host.RetryAfter(time.Millisecond, nil)
	m.y <- nil
	servicetest.Expect(t, "runs of the copy", m.AwaitStarted(2), "a/b 2 x", "a/b 2 x")
	m.p.Await(proxy.ToServer, proxy.Puback, 1)
	m.x <- nil
	m.y <- nil
	m.AwaitRuns(0)
	m.Stop()
	m.p.Await(proxy.ToServer, proxy.Disconnect, 1)
	if acks, copies := m.p.Count(proxy.ToServer, proxy.Puback), m.p.Count(proxy.ToServer, proxy.Publish); acks != 2 || copies != 1 {
		t.Errorf("%d acks and %d copies, want 2 and 1", acks, copies)
	}
}

func TestOverlapWithoutSubscriptionIdentifiersNeedsOwnConnection(t *testing.T) {
	t.Parallel()
	far := embed(t, true)
	service := func(connection string) *servicetest.Service {
		s := servicetest.New(t)
		in := s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, settingsFor("mqtt://"+far.address, clientID))
		s.Handle(in.Subscription("a/b"), servicetest.Always(nil))
		s.Handle(in.Subscription("a/#", host.Options(settings.SubscribeOptions{Filter: true, Connection: connection})), servicetest.Always(nil))
		return s
	}
	refused := service("")
	refused.Launch()
	expectStartError(t, refused, "a/b", "a/#", "identifier", "connection")

	s := service("other")
	s.Start()
	far.publish("a/b", "x")
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "a/b 1 x", "a/b 1 x")
	s.Stop()
}
