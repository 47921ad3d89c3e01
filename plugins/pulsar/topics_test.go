// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// fastDiscovery makes a service look for new partitions once a second.
func fastDiscovery(set *settings.Settings) { set.DiscoveryInterval = core.Duration(time.Second) }

// The connection is cut while the plugin subscribes to the new partitions.
func TestAddedPartitionsAreRead(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]proxy.CutPoint{"cut inside the request": proxy.Inside, "cut after the request": proxy.After} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const n = 20
			p := proxy.Start(t, broker.Broker(t).Address())
			s := newService(t, serviceOptions{url: p.URL(), set: fastDiscovery})
			s.b.CreatePartitioned(s.topic("t"), 2)
			var handled payloadCounter
			s.Handle(s.subscription("t", settings.SubscribeOptions{}), func(m *host.Message[[]byte]) error {
				handled.add(m.Value)
				return nil
			})
			s.Start()
			p.CutAt(proxy.ToServer, proxy.Subscribe, 2, at)
			s.b.UpdatePartitions(s.topic("t"), 4)
			messages := numbered(n)
			for i := range 4 {
				s.put(fmt.Sprint("t-partition-", i), messages[i*n/4:(i+1)*n/4]...)
			}
			s.Eventually("all messages are handled", func() bool { return !slices.Contains(handled.of(n), 0) })
			for i := range 4 {
				s.b.AwaitBacklog(s.topic(fmt.Sprint("t-partition-", i)), sub, 0)
			}
			endAll(s)
		})
	}
}

func TestRecreatedTopicIsRead(t *testing.T) {
	t.Parallel()
	for name, wait := range map[string]bool{"at once": false, "after a while": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := isolated(t, serviceOptions{set: fastDiscovery})
			s.b.Admin(http.MethodPost, "namespaces/"+s.namespace()+"/autoTopicCreation", map[string]any{"allowAutoTopicCreation": false}, nil)
			full := s.topic("t")
			s.b.CreateTopic(full)
			s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil))
			s.Start()
			s.put("t", texts("before")...)
			s.expectRuns(1, "before")
			s.awaitBacklog(0)
			s.b.Delete(full)
			if wait {
				s.AwaitDown(full, "create the tenant, namespace and topic")
			}
			s.b.CreateTopic(full)
			s.put("t", numbered(10)...)
			s.AwaitRuns(10)
			s.Eventually("the service is ready", s.Ready)
			s.awaitBacklog(0)
			s.Stop()
		})
	}
}

func TestExclusiveStandbyIsReadyOnceItsTopicWorksAgain(t *testing.T) {
	t.Parallel()
	p := proxy.Start(t, broker.Broker(t).Address())
	s := isolated(t, serviceOptions{url: p.URL()})
	s.b.Admin(http.MethodPost, "namespaces/"+s.namespace()+"/autoTopicCreation", map[string]any{"allowAutoTopicCreation": false}, nil)
	full, exclusive := s.topic("t"), settings.SubscribeOptions{Type: settings.TypeExclusive}
	s.b.CreateTopic(full)
	s.Handle(s.subscription("t", exclusive), servicetest.Always(nil))
	s.Start()
	s.b.Delete(full)
	s.AwaitDown(full, "create the tenant, namespace and topic")
	p.Stall(proxy.ToServer) // stall the connection, so that another consumer subscribes first
	s.b.CreateTopic(full)
	s.subscribe("t", exclusive)
	p.Resume()
	s.Eventually("the service is ready", s.Ready)
	endAll(s)
}

func TestPatternMatchesWholeNames(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	s.b.CreateTopic(s.topic("orders"))
	s.b.CreateTopic(s.topic("orders-archive"))
	o := host.Options(settings.SubscribeOptions{Subscription: sub, Pattern: true})
	s.Handle(s.in.Subscription("public/default/"+s.topic("orders"), o), servicetest.Always(nil),
		host.MaxAttempts(1), host.DeadLetterTo(s.in.To(s.topic("orders-dead"))))
	s.Start()
	for name, want := range map[string]bool{"orders": true, "orders-archive": false, "orders-dead": false} {
		stats, _ := s.b.TryStats(s.topic(name))
		if _, got := stats.Subscriptions[sub]; got != want {
			t.Errorf("%s: got subscribed = %v, want %v", name, got, want)
		}
	}
	s.Stop()
}
