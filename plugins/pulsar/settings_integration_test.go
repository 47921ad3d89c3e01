// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	memsettings "github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// The broker's statistics show that the settings and options took effect.
func TestSettingsReachTheBroker(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{set: func(set *settings.Settings) {
		set.ProducerName, set.Compression = "shop", settings.CompressionZSTD
		set.Batching, set.BatchDelay = true, core.Duration(500*time.Millisecond)
	}})
	s.put("t", texts("early")...)
	s.Handle(s.subscription("t", settings.SubscribeOptions{InitialPosition: settings.PositionEarliest, ConsumerName: "till 3"}), servicetest.Always(nil))
	out := host.To[[]byte](s.Host, s.in.To(s.topic("out")))
	s.Start()
	s.expectRuns(1, "early")
	if cs := s.b.Stats(s.topic("t")).Subscriptions[sub].Consumers; len(cs) != 1 || cs[0].Name != "till 3" {
		t.Errorf("consumers %+v", cs)
	}
	const n, size = 10, 10_000
	var publishes sync.WaitGroup
	for range n {
		publishes.Go(func() {
			if _, err := out.Publish(t.Context(), bytes.Repeat([]byte{'x'}, size)); err != nil {
				t.Error(err)
			}
		})
	}
	publishes.Wait()
	st := s.b.Stats(s.topic("out"))
	if len(st.Publishers) != 1 || st.Publishers[0].Name != "shop" {
		t.Errorf("publishers %+v", st.Publishers)
	}
	if st.BytesIn > size {
		t.Errorf("%d messages of %d bytes took %d bytes, want them compressed", n, size, st.BytesIn)
	}
	if got := readTopic(t, s.b, s.topic("out"), "r", n); !slices.ContainsFunc(got, func(m lib.Message) bool { return m.ID().BatchSize() > 1 }) {
		t.Error("no messages were batched")
	}
	s.Stop()
}

// With deduplication on, a repeated sequence ID is confirmed but not stored, so it has no position.
func TestSequenceIDsDeduplicate(t *testing.T) {
	t.Parallel()
	b := broker.Broker(t)
	namespace := "public/" + rand.Text()
	b.CreateNamespace(namespace)
	b.EnableDeduplication(namespace)
	c := connection(t, b, settings.Settings{ProducerName: "shop"}, pluginapi.Usage{})
	for i, number := range []int64{7, 7, 8} {
		m := withOptions(t, to(namespace+"/t", "x"), settings.PublishOptions{SequenceID: &number})
		if r := publish(t, c, m)[0]; r.Status != pluginapi.ReceiptConfirmed || (r.Position == nil) != (i == 1) {
			t.Errorf("message %d: %v, %v, position %x", i, r.Status, r.Fault, r.Position)
		}
	}
}

func TestUnsentMessageIsRefusedAtThePublishTimeout(t *testing.T) {
	t.Parallel()
	b := broker.Broker(t)
	p := proxy.Start(t, b.Address())
	c := connection(t, b, settings.Settings{URL: settings.URL(p.URL()), PublishTimeout: core.Duration(500 * time.Millisecond)}, pluginapi.Usage{})
	p.Stall(proxy.ToServer)
	defer p.Resume()
	if r := publish(t, c, to(rand.Text(), "x"))[0]; r.Status != pluginapi.ReceiptRefused || !r.Fault.Transient || !strings.Contains(r.Fault.Message, "timed out after 500ms") {
		t.Errorf("got status %v, %+v; want a temporary refusal", r.Status, r.Fault)
	}
}

// The broker delays a retry copy. The copy is published and the original is acked at once, so shutdown has
// nothing to wait for.
func TestCopiesWaitAtTheBroker(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	m := memtest.Start(t)
	from := s.Endpoint("mem", host.Plugin{Name: "memory", Path: m.Path}, m.Settings.With("jobs", memsettings.Session()))
	s.Handle(from.Subscription("jobs"), servicetest.Always(host.RetryAfter(time.Hour, nil)), host.RetryTo(s.in.To(s.topic("again"))))
	s.b.CreateTopic(s.topic("again"))
	s.b.CreateSubscription(s.topic("again"), sub)
	s.Start()
	m.Publish("jobs", memory.Message{Payload: []byte("x")})
	s.AwaitRuns(1)
	s.b.AwaitBacklog(s.topic("again"), sub, 1)
	s.Stop()
	s.expectCodes(nil)
}

// With a missing namespace, startup and publishes fail immediately with an error that names the topic.
func TestMissingNamespace(t *testing.T) {
	t.Parallel()
	const missing = "public/nowhere/t"
	s := newService(t, serviceOptions{})
	s.Handle(s.in.Subscription(missing, host.Options(settings.SubscribeOptions{Subscription: sub})), servicetest.Always(nil))
	s.Launch()
	if e, ok := errors.AsType[*host.StartError](s.Wait()); !ok || !strings.Contains(e.Error(), missing) {
		t.Errorf("got %v, want a startup error that names the topic", s.Wait())
	}
	c := connection(t, broker.Broker(t), settings.Settings{}, pluginapi.Usage{})
	r := publish(t, c, to(missing, "x"))[0]
	if r.Status != pluginapi.ReceiptRefused || r.Fault.Transient || !strings.Contains(r.Fault.Error(), missing) {
		t.Errorf("%v, %+v", r.Status, r.Fault)
	}
}
