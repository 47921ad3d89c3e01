// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	mqtt "github.com/longshore-go/longshore/plugins/mqtt/settings"
	pulsar "github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// The topic names on each side of the bridge.
const (
	seaTopic  = "harbour/notices"
	landTopic = "harbour-notices"
)

// crossed is a header that names the side a message came from. Messages that have it
// are not forwarded again, which prevents loops. A second bridge needs its own header
// or its own topics.
const crossed = "bridge-from"

// bridge registers both directions and returns a counter of forwarded messages.
func bridge(h *host.Host, seaURL mqtt.URL, landURL pulsar.URL) *atomic.Int64 {
	sea := h.Endpoint("sea", host.Plugin{Name: "mqtt"}, mqtt.Settings{URL: seaURL, ClientID: "bridge"})
	land := h.Endpoint("land", host.Plugin{Name: "pulsar"}, pulsar.Settings{URL: landURL, DefaultSubscription: "bridge"})
	toSea, toLand := host.To[core.Message](h, sea.To(seaTopic)), host.To[core.Message](h, land.To(landTopic))
	n := new(atomic.Int64)

	// MQTT has no nack, so retries are copies. They go to a private topic, because every
	// subscriber would see them on the shared one.
	again := sea.To("bridge/again")
	rules := []host.Rule{host.MaxAttempts(3), host.DeadLetterTo(sea.To("bridge/dead")), host.RetryTo(again)}
	carry(sea.Subscription(seaTopic), toLand, "sea", n, rules...)
	carry(sea.Subscription(again.Name), toLand, "sea", n, rules...)

	// Pulsar requeues failed messages and counts their attempts.
	carry(land.Subscription(landTopic), toSea, "land", n, host.MaxAttempts(3), host.DeadLetterTo(land.To("bridge-dead")))
	return n
}

// carry forwards messages to the other side. A message is acked once the other broker
// confirms it, and retried if the publish fails.
func carry(from *host.Subscription, to *host.Publisher[core.Message], side string, n *atomic.Int64, rules ...host.Rule) {
	host.Handle(from, func(_ context.Context, m *host.Message[core.Message]) error {
		if m.Header(crossed) != "" {
			return nil // already forwarded once
		}
		if err := to.PublishWith(m, core.Message{Payload: m.Payload(), Headers: goods(m.Headers(), side)}); err != nil {
			return err
		}
		n.Add(1)
		return nil
	}, append(rules, host.Publishes(to))...)
}

// goods returns the headers to forward. Like [host.Forward], it omits runtime headers
// such as the attempt count. Pulsar cannot repeat a header, so the last value wins.
func goods(hs core.Headers, side string) core.Headers {
	var out core.Headers
	for i, h := range hs {
		name := strings.ToLower(h.Name)
		if name == "x-ruststream-retry-count" || strings.HasPrefix(name, "x-longshore-") {
			continue
		}
		if !slices.ContainsFunc(hs[i+1:], func(later core.Header) bool { return strings.EqualFold(later.Name, h.Name) }) {
			out = append(out, h)
		}
	}
	return append(out, core.Header{Name: crossed, Value: []byte(side)})
}
