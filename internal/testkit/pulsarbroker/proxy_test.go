// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsarbroker_test

import (
	"crypto/rand"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
)

// All that a client does goes through the proxy, and it comes back behind a cut.
func TestProxy(t *testing.T) {
	b := broker.Broker(t)
	p := proxy.Start(t, b.Address())
	c := client(t, pulsar.ClientOptions{URL: p.URL()})
	topic := rand.Text()
	b.CreateTopic(topic)
	b.CreateSubscription(topic, "s")
	p.CutAt(proxy.ToClient, proxy.SendReceipt, 1, proxy.Before)
	if err := publish(t, c, topic, "x"); err != nil {
		t.Fatal(err)
	}
	if sent, receipts := p.Count(proxy.ToServer, proxy.Send), p.Count(proxy.ToClient, proxy.SendReceipt); sent != 2 || receipts != 1 {
		t.Errorf("%d messages, %d receipts", sent, receipts)
	}
	b.AwaitBacklog(topic, "s", 2)
	if got := receive(t, c, topic, "s"); got != "x" {
		t.Errorf("got %q", got)
	}
	if p.Count(proxy.ToServer, proxy.Lookup) == 0 || p.Count(proxy.ToServer, proxy.Ack) != 1 {
		t.Error("not all went through it")
	}
}
