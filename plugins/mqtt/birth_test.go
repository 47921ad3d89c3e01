// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func TestBirthReplacesRetainedWill(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	status := b.Subscribe(1, []string{"status"})
	p := proxy.Start(t, b.Address())
	d := connectAs(t, p.URL(), b.Name(clientID), func(s *settings.Settings) {
		s.Will = &settings.Will{Topic: b.Name("status"), Payload: "offline", Retain: true}
		s.Birth = &settings.Birth{Topic: b.Name("status"), Payload: "online", Retain: true}
	})
	d.subscribe(registration(t, b.Name("t"), settings.SubscribeOptions{Connection: "second"}))
	servicetest.Expect(t, "after the first connect", status.Strings(1), "status online")
	p.Cut()
	servicetest.Expect(t, "after a reconnect", status.Strings(2), "status offline", "status online")
	servicetest.Expect(t, "retained", b.Subscribe(1, []string{"status"}).Strings(1), "status online")
}

func TestCloseTriggersOnlyAWillThatReplacesTheBirth(t *testing.T) {
	t.Parallel()
	for willTopic, want := range map[string][]string{
		"status":  {"status online", "status offline"},
		"crashed": {"status online"},
	} {
		t.Run(willTopic, func(t *testing.T) {
			t.Parallel()
			b := shared.For(t)
			watcher := b.Subscribe(1, []string{"status", "crashed"})
			set := settingsFor(b.URL(), b.Name(clientID))
			set.Will = &settings.Will{Topic: b.Name(willTopic), Payload: "offline", Retain: true}
			set.Birth = &settings.Birth{Topic: b.Name("status"), Payload: "online", Retain: true}
			second := registration(t, b.Name("t"), settings.SubscribeOptions{Connection: "second"})
			opened(t, set, usage(second)).close()
			b.Await(2, "Received DISCONNECT from "+clientID)
			servicetest.Expect(t, "messages", watcher.Drain(), want...)
		})
	}
}
