// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func TestSubscriptionWithAcksNeedsAPersistentSession(t *testing.T) {
	const hour = core.Duration(time.Hour)
	type options = []settings.SubscribeOptions
	const neither = "client_id: longshore; session_expiry: 24h; clean_start: true; ClientID; SessionExpiry; CleanStart"
	for _, tt := range []struct {
		name    string
		set     settings.Settings
		options options // one for each subscription
		words   string  // words that the refusal must contain; "" if there is none
	}{
		{"defaults", settings.Settings{}, options{{}, {}}, neither},
		{"QoS 2 before QoS 0", settings.Settings{}, options{{QoS: new(2)}, {QoS: new(0)}}, neither},
		{"only an id", settings.Settings{ClientID: "a"}, options{{}}, "settings.session_expiry; session_expiry: 24h"},
		{"only an expiry", settings.Settings{SessionExpiry: hour}, options{{}}, "settings.client_id; client_id: longshore"},
		{"no clean start and no expiry", settings.Settings{ClientID: "a", CleanStart: new(false)}, options{{}}, "session_expiry: 24h"},
		{"a group", settings.Settings{}, options{{Group: "g"}}, "Each replica; its own client_id"},
		{"an id and an expiry", settings.Settings{ClientID: "a", SessionExpiry: hour}, options{{}}, ""},
		{"a clean start", settings.Settings{CleanStart: new(true)}, options{{}}, ""},
		{"QoS 0", settings.Settings{}, options{{QoS: new(0)}}, ""},
		{"no subscription", settings.Settings{}, nil, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.set.URL = offlineSettings().URL
			u := usage()
			for i, o := range tt.options {
				u = usage(append(u.Registrations, registration(t, []string{"a", "b"}[i], o))...)
			}
			got := configure(t, tt.set).Inspect(u).Findings
			if tt.words == "" {
				if len(got) > 0 {
					t.Errorf("got %+v, want no refusal", got)
				}
			} else if wrong := servicetest.CheckFinding(got, false, tt.words); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

func TestEachServiceIsOfferedItsOwnClientID(t *testing.T) {
	set, u := settings.Settings{URL: offlineSettings().URL}, topics(t, "a")
	one, other := configure(t, set), configure(t, set)
	fix := one.Inspect(u).Findings[0].Fix
	if fix == other.Inspect(u).Findings[0].Fix {
		t.Errorf("two services got the same fix: %s", fix)
	}
	if again := one.Inspect(u).Findings[0].Fix; again != fix {
		t.Errorf("one service got two fixes, which startup would both print: %s and %s", fix, again)
	}
}

func TestFormerFiltersStayUntilEveryConnectionHasSubscribed(t *testing.T) {
	t.Parallel()
	p := proxy.Start(t, embed(t, false).address)
	u := usage(registration(t, "a", settings.SubscribeOptions{}), registration(t, "b", settings.SubscribeOptions{Connection: "own"}))
	d := opened(t, persistent(settingsFor(p.URL(), clientID)), u)
	d.conn.(pluginapi.SubscriptionPruner).PruneSubscriptions([]pluginapi.Queue{{Name: "a"}, {Name: "b"}, {Name: "in#valid"}})
	for i, want := range []int{0, 2} { // each connection unsubscribes the other's filter
		d.subscribe(u.Registrations[i])
		if got := p.Count(proxy.ToServer, int(packets.UNSUBSCRIBE)); got != want {
			t.Errorf("got %d UNSUBSCRIBE packets after subscription %d, want %d", got, i+1, want)
		}
	}
}

func TestRestartResumesTheSessionByDefault(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name       string
		cleanStart *bool
		want       string // the first message after the restart
	}{
		{"defaults", nil, "while down"},
		{"a clean start", new(true), "retained"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			url := "mqtt://" + embed(t, false).address
			set := settings.Settings{URL: settings.URL(url), ClientID: clientID, SessionExpiry: core.Duration(time.Hour), CleanStart: tt.cleanStart}
			u := topics(t, "a")
			first := opened(t, set, u)
			first.subscribe(u.Registrations[0])
			first.close()

			peer, retained := connectAs(t, url, "peer"), servicetest.Message("a", "retained")
			// At QoS 0 the session does not queue it. The embedded broker resends a session's messages in any order.
			retained.Options = servicetest.Options(t, settings.PublishOptions{Retain: true, QoS: new(0)})
			peer.mustPublish(retained, servicetest.Message("a", "while down"))

			second := opened(t, set, u)
			got, _ := second.receive(second.subscribe(u.Registrations[0]), 1)
			servicetest.Expect(t, "first message", servicetest.Payloads(got)[:1], tt.want)
		})
	}
}
