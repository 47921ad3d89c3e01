// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/conform"
	"github.com/longshore-go/longshore/internal/conform/outside"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// Subscriptions of each type, with connections that are cut, a broker that is
// stopped and started again, and a topic that takes nothing: what is published is
// read by the library itself.
//
// The suites run alone, one after the other: on a starved broker the short ack
// timeout expires in the middle of a case.
func TestConformance(t *testing.T) {
	collect := outside.Collect([]string{programtest.Path(t, "github.com/longshore-go/longshore/internal/testkit/pulsarbroker/longshore-pulsar-outside"), "collect"})
	const timeout = core.Duration(3 * time.Second)
	for _, o := range []settings.SubscribeOptions{
		{Type: settings.TypeShared},
		{Type: settings.TypeKeyShared, AckTimeout: timeout},
		{Type: settings.TypeFailover, AckTimeout: timeout},
	} {
		t.Run(o.Type, func(t *testing.T) {
			var b *pulsarbroker.Broker
			if o.Type == settings.TypeShared { // this run restarts its broker
				b = pulsarbroker.Start(t, pulsarbroker.Config{})
			} else {
				b = broker.Broker(t)
			}
			cut := proxy.Start(t, b.Address())
			s := plugintest.Subject{
				Path:     pluginPath(t),
				Settings: settings.Settings{URL: settings.URL(cut.URL()), DefaultSubscription: "conform"}, Options: o,
				Stalled: full(t, b),
				Collect: func(ctx context.Context, at plugintest.Place, ready func(), got func(core.Message)) error {
					return collect(ctx, conform.Place(at), ready, got)
				},
				Disconnect: func(context.Context, plugintest.Place) error {
					cut.Cut()
					return nil
				},
			}
			if o.Type == settings.TypeShared {
				s.Restart = func(_ context.Context, at plugintest.Place) error {
					// The case expects acked messages to stay gone, which Pulsar promises
					// only for saved acks. The plugin sends acks asynchronously, so wait for
					// them (3 of 9 messages). The broker saves its cursor lazily and can fail
					// to at shutdown, when its bookie stops too, so unload the topic first.
					b.AwaitBacklog(at.Name, "conform", 6)
					b.Unload(at.Name)
					b.Stop()
					b.Start()
					return nil
				}
			}
			plugintest.Run(t, s)
		})
	}
}

// full returns a topic whose quota is used up, so that the broker makes publishers
// wait.
func full(t *testing.T, b *pulsarbroker.Broker) string {
	t.Helper()
	namespace := "public/full-" + rand.Text() // the shared broker outlives a run of the test
	topic := namespace + "/t"
	b.CreateNamespace(namespace)
	b.Quota(namespace, 10, "producer_request_hold")
	b.CreateTopic(topic)
	b.CreateSubscription(topic, "nobody")
	client, err := lib.NewClient(lib.ClientOptions{URL: b.PlainURL(), Logger: log.DefaultNopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	p, err := client.CreateProducer(lib.ProducerOptions{Topic: topic, SendTimeout: -1, DisableBatching: true})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if _, err := p.Send(t.Context(), &lib.ProducerMessage{Payload: make([]byte, 100)}); err != nil {
		t.Fatal(err)
	}
	return topic
}
