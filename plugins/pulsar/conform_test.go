// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"context"
	"regexp"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// `make cards` runs the whole conformance suite on a shared subscription. This test adds the cases that need
// control over the broker, and those that depend on the subscription type or the ack timeout.
func TestConformance(t *testing.T) {
	t.Parallel()
	const timeout, timeoutCases = core.Duration(3 * time.Second), `unsettled/(after-timeout|void)|honesty/max-delay`
	for name, tt := range map[string]struct {
		options settings.SubscribeOptions
		cases   string
	}{
		"shared":                  {settings.SubscribeOptions{}, `unsettled/durable|publish/stalled`},
		"key_shared":              {settings.SubscribeOptions{Type: settings.TypeKeyShared}, `settle/(order|requeue.*)|unsettled/(after-kill|disconnect)`},
		"failover":                {settings.SubscribeOptions{Type: settings.TypeFailover}, `settle/(order|rewind|requeue.*|release)|unsettled/(after-.*|disconnect)|seek/positions`},
		"key_shared, ack timeout": {settings.SubscribeOptions{Type: settings.TypeKeyShared, AckTimeout: timeout}, timeoutCases},
		"failover, ack timeout":   {settings.SubscribeOptions{Type: settings.TypeFailover, AckTimeout: timeout}, timeoutCases},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := proxy.Start(t, broker.Broker(t).Address())
			s := isolated(t, serviceOptions{})
			s.b.SetBacklogQuota(s.namespace(), 10, "producer_request_hold")
			s.b.CreateSubscription(s.topic("full"), "unread")
			s.put("full", &lib.ProducerMessage{Payload: make([]byte, 100)})
			plugintest.Run(t, plugintest.Subject{
				Path:     pluginPath(t),
				Settings: settings.Settings{URL: settings.URL(p.URL()), DefaultSubscription: sub}, Options: tt.options,
				Stalled: s.topic("full"),
				Disconnect: func(context.Context, plugintest.Place) error {
					p.Cut()
					return nil
				},
				// After an unload, the broker reads the topic and its cursor from storage.
				Restart: func(_ context.Context, at plugintest.Place) error {
					s.b.AwaitBacklog(at.Name, sub, 6) // wait until the broker has the test's acks for 3 of the 9 messages
					s.b.Unload(at.Name)
					p.Cut()
					return nil
				},
			}, plugintest.Only(regexp.MustCompile("^("+tt.cases+")$")))
		})
	}
}
