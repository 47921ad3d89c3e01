// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"context"
	"testing"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// pulsarSub is the name of the services' Pulsar subscription.
const pulsarSub = "svc"

func pulsarPlugin(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/pulsar/longshore-transport-pulsar")
}

// pulsarPeer is an independent client that uses pulsar-client-go.
type pulsarPeer struct {
	t *testing.T
	lib.Client
}

func newPulsarPeer(t *testing.T, b *pulsarbroker.Broker) *pulsarPeer {
	t.Helper()
	c, err := lib.NewClient(lib.ClientOptions{URL: b.URL(), Logger: log.DefaultNopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &pulsarPeer{t, c}
}

// put publishes messages and waits until the broker has them.
func (p *pulsarPeer) put(o lib.ProducerOptions, ms ...*lib.ProducerMessage) {
	p.t.Helper()
	o.SendTimeout = -1 // with a timeout, the library leaks a goroutine until it expires
	producer, err := p.CreateProducer(o)
	for tries := 1; err != nil && tries < 3; tries++ {
		// A request that was in flight when the broker stopped gets no response, so try again.
		producer, err = p.CreateProducer(o)
	}
	if err != nil {
		p.t.Fatal(err)
	}
	defer producer.Close()
	ctx, cancel := context.WithTimeout(p.t.Context(), waittest.Timeout)
	defer cancel()
	answers := make(chan error, len(ms))
	for _, m := range ms {
		producer.SendAsync(ctx, m, func(_ lib.MessageID, _ *lib.ProducerMessage, err error) { answers <- err })
	}
	for range ms {
		if err := waittest.Receive(p.t, answers); err != nil {
			p.t.Fatal(err)
		}
	}
}

// read returns how many times each payload occurs in a topic.
func (p *pulsarPeer) read(topic string) map[string]int {
	p.t.Helper()
	r, err := p.CreateReader(lib.ReaderOptions{Topic: topic, StartMessageID: lib.EarliestMessageID()})
	if err != nil {
		p.t.Fatal(err)
	}
	defer r.Close()
	ctx, cancel := context.WithTimeout(p.t.Context(), waittest.Timeout)
	defer cancel()
	seen := map[string]int{}
	for r.HasNext() {
		m, err := r.Next(ctx)
		if err != nil {
			p.t.Fatal(err)
		}
		seen[string(m.Payload())]++
	}
	return seen
}

// pulsarEndpoint returns a child's endpoint for the broker.
func pulsarEndpoint(t *testing.T, b *pulsarbroker.Broker) childEndpoint {
	t.Helper()
	return childEndpoint{
		Name: "in", Plugin: "pulsar", Path: pulsarPlugin(t),
		Settings: map[string]any{"url": b.URL(), "default_subscription": pulsarSub},
	}
}

// fromEarliest returns options for a subscription of the given type that starts at the
// earliest message.
func fromEarliest(kind string) settings.SubscribeOptions {
	return settings.SubscribeOptions{Type: kind, InitialPosition: settings.PositionEarliest}
}
