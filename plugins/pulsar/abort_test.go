// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestAbortedMessageIsNotResentAfterAReconnect(t *testing.T) {
	t.Parallel()
	b, name := broker.Broker(t), rand.Text()
	b.CreatePartitioned(name, 1)
	p := proxy.Start(t, b.Address())
	c := connection(t, b, settings.Settings{URL: settings.URL(p.URL())}, pluginapi.Usage{})
	p.Record(proxy.Send)
	p.Drop(proxy.ToServer, proxy.Send, 1)
	receipt := make(chan pluginapi.Receipt, 1)
	c.Publish(t.Context(), []pluginapi.Outgoing{to(name, "aborted")}, func(_ int, r pluginapi.Receipt) { receipt <- r })
	waittest.Until(t, "the message is sent", func() bool { return len(p.Recorded()) > 0 })

	p.Stall()
	if err := c.(pluginapi.PublishAborter).AbortPublishes(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r := waittest.Receive(t, receipt); r.Status != pluginapi.ReceiptUnknown || !strings.Contains(r.Fault.Message, "cannot arrive late") {
		t.Errorf("got status %v, %v; want an unknown receipt because of the abort", r.Status, r.Fault)
	}
	p.Resume()
	confirm(t, c, to(name, "next"))
	if got := readTopic(t, b, name+"-partition-0", sub, 1)[0].Payload(); string(got) != "next" {
		t.Errorf("got %q, want next", got)
	}
}
