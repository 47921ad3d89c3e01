// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// offlineSettings returns settings for an endpoint that is never connected.
func offlineSettings() settings.Settings {
	return settings.Settings{URL: "mqtt://127.0.0.1:1", ClientID: "shop", CleanStart: new(true)}
}

// configure configures an endpoint without a log.
func configure(t testing.TB, set settings.Settings) pluginapi.Endpoint {
	t.Helper()
	return servicetest.Configure(t, mqtt.New(), set, nil, nil)
}

// registration returns a Registration with the encoded options o.
func registration(t testing.TB, name string, o settings.SubscribeOptions) pluginapi.Registration {
	t.Helper()
	return pluginapi.Registration{Name: name, Options: servicetest.Options(t, o)}
}

// usage numbers the registrations and returns them as a Usage.
func usage(rs ...pluginapi.Registration) pluginapi.Usage {
	for i := range rs {
		rs[i].ID = uint32(i)
	}
	return pluginapi.Usage{Registrations: rs}
}

// A subscription's profiles depend on its QoS, on whether it is a filter, and on session persistence.
func TestInspectProfiles(t *testing.T) {
	resumable := persistent(offlineSettings())
	resumed := offlineSettings()
	resumed.SessionExpiry = core.Duration(3600e9)
	lost := core.Capabilities{Ack: core.AckSingle, Address: "jobs", Order: core.OrderTotal}
	returning := lost
	returning.Unsettled = core.UnsettledOnResume
	without := core.Capabilities{Address: "jobs", Order: core.OrderTotal}
	for _, tt := range []struct {
		name string
		set  settings.Settings
		reg  string
		o    settings.SubscribeOptions
		want []core.Capabilities
	}{
		{"a clean start", offlineSettings(), "jobs", settings.SubscribeOptions{}, []core.Capabilities{lost, without}},
		{"persistent", resumable, "jobs", settings.SubscribeOptions{}, []core.Capabilities{returning, without}},
		{"persistent, QoS 2", resumable, "jobs", settings.SubscribeOptions{QoS: new(2)}, []core.Capabilities{returning, without}},
		{"a clean start with an expiry", resumed, "jobs", settings.SubscribeOptions{}, []core.Capabilities{lost, without}},
		{"QoS 0", resumable, "jobs", settings.SubscribeOptions{QoS: new(0)}, []core.Capabilities{without}},
		{"shared", resumable, "jobs", settings.SubscribeOptions{Group: "workers"}, []core.Capabilities{returning, without}},
		{"a filter", resumable, "jobs/+", settings.SubscribeOptions{Filter: true}, []core.Capabilities{{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume}, {}}},
		{"a filter without wildcards", offlineSettings(), "jobs", settings.SubscribeOptions{Filter: true}, []core.Capabilities{{Ack: core.AckSingle}, {}}},
		{"no_local", offlineSettings(), "jobs", settings.SubscribeOptions{NoLocal: true, QoS: new(0)}, []core.Capabilities{{Order: core.OrderTotal}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for i := range tt.want {
				tt.want[i].Exclusive = tt.name != "shared"
			}
			got := configure(t, tt.set).Inspect(usage(registration(t, tt.reg, tt.o))).Registrations[0]
			if diff := cmp.Diff(tt.want, got.Profiles); diff != "" || len(atStartup(got.Findings))+len(got.Shares) > 0 {
				t.Errorf("%s %+v", diff, got)
			}
			ceilings := mqtt.New().Describe().Ceilings
			for _, p := range got.Profiles {
				if p.Address != "" {
					p.Address = ceilings[0].Address // Describe declares only a placeholder address, so ignore the real one
				}
				if p.Wider(ceilings[0]) != "" && p.Wider(ceilings[1]) != "" && p.Wider(ceilings[2]) != "" {
					t.Errorf("%+v is wider than every ceiling", p)
				}
			}
		})
	}
}

// A filter is not a topic that copies can be published to, so fate.Check requires RetryTo.
func TestInspectFilterNeedsRetryDestination(t *testing.T) {
	for row, o := range map[string]settings.SubscribeOptions{"filter": {Filter: true}, "shared filter": {Filter: true, Group: "g"}} {
		got := configure(t, offlineSettings()).Inspect(usage(registration(t, "a/+", o))).Registrations[0]
		for _, p := range []fate.Policy{{}, {MaxAttempts: 3}} {
			found := fate.Check(p, got.Profiles, fate.Route{}, fate.Route{}, fate.Declared{Cap: p.MaxAttempts > 0})
			if len(found) == 0 || found[0].Warning || found[0].Option != "RetryTo" {
				t.Errorf("%s, %+v: got %v", row, p, found)
			}
		}
	}
}

func TestInspectRefusesSubscriptions(t *testing.T) {
	filter := settings.SubscribeOptions{Filter: true}
	for _, tt := range []struct {
		name, reg string
		o         settings.SubscribeOptions
		words     string // words that the finding must contain
	}{
		{"+ in a topic", "a/+", settings.SubscribeOptions{}, "name; a/+; filter: true"},
		{"# in a topic", "#", settings.SubscribeOptions{}, "name; #; filter: true"},
		{"no name", "", settings.SubscribeOptions{}, "name; empty"},
		{"no filter", "", filter, "name; empty"},
		{"a long name", strings.Repeat("n", 1<<16), settings.SubscribeOptions{}, "name; 65536 bytes; 65535"},
		{"a control character", "a\x07", settings.SubscribeOptions{}, "name; U+0007"},
		{"# before the end", "a/#/b", filter, "name; a/#/b; last level"},
		{"a part of a level", "a/b+", filter, "name; a/b+; whole levels"},
		{"a group in the name", "$share/g/a", settings.SubscribeOptions{}, "name; $share/g/a; option group"},
		{"a group in the filter", "$share/g/a/+", filter, "name; $share/g/a/+; option group"},
		{"/ in a group", "a", settings.SubscribeOptions{Group: "g/h"}, "group; g/h; without /"},
		{"+ in a group", "a", settings.SubscribeOptions{Group: "g+"}, "group; g+; without /"},
		{"# in a group", "a/+", settings.SubscribeOptions{Filter: true, Group: "#"}, "group; #; without /"},
		{"no_local in a group", "a", settings.SubscribeOptions{Group: "g", NoLocal: true}, "no_local; a; g; remove"},
		{"a bad connection", "a", settings.SubscribeOptions{Connection: "x\x00"}, "connection; U+0000; client id"},
		{"QoS 3", "a", settings.SubscribeOptions{QoS: new(3)}, "qos; at most 2"},
		{"no such handling", "a", settings.SubscribeOptions{RetainHandling: "once"}, "retain_handling; once; always; never"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := configure(t, offlineSettings()).Inspect(usage(registration(t, tt.reg, tt.o))).Registrations
			if wrong := servicetest.CheckFinding(got[0].Findings, false, tt.words); wrong != "" {
				t.Error(wrong)
			}
		})
	}
	// An explicit empty group is an error, unlike an omitted one.
	empty := pluginapi.Registration{Name: "a", Options: pluginapi.NewOptions([]byte(`{"group":""}`))}
	got := configure(t, offlineSettings()).Inspect(usage(empty)).Registrations
	if wrong := servicetest.CheckFinding(got[0].Findings, false, "group; at least 1"); wrong != "" {
		t.Errorf("empty group: %s", wrong)
	}
}

// collision holds two topics that hash to the same subscription identifier.
var collision = [...]string{"t/4458", "t/78842"}

// A connection subscribes to each filter only once, so subscriptions that share one need equal options.
func TestInspectSameFilter(t *testing.T) {
	plain := settings.SubscribeOptions{}
	for _, tt := range []struct {
		name          string
		first, second pluginapi.Registration
		words         string // words that the second registration's finding must contain; "" means no finding
	}{
		{"alike", registration(t, "a", plain), registration(t, "a", settings.SubscribeOptions{QoS: new(1), RetainHandling: "new"}), ""},
		{"topic and filter", registration(t, "a", plain), registration(t, "a", settings.SubscribeOptions{Filter: true}), ""},
		{"another QoS", registration(t, "a", plain), registration(t, "a", settings.SubscribeOptions{QoS: new(2)}), "a; different options; qos; connection option"},
		{"another handling", registration(t, "a", plain), registration(t, "a", settings.SubscribeOptions{RetainHandling: "never"}), "a; retain_handling"},
		{"one as published", registration(t, "a", plain), registration(t, "a", settings.SubscribeOptions{RetainAsPublished: true}), "a; retain_as_published"},
		{"one in a group", registration(t, "a", plain), registration(t, "a", settings.SubscribeOptions{QoS: new(2), Group: "g"}), ""},
		{"two groups", registration(t, "a", settings.SubscribeOptions{Group: "g"}), registration(t, "a", settings.SubscribeOptions{QoS: new(2), Group: "h"}), ""},
		{"two connections", registration(t, "a", plain), registration(t, "a", settings.SubscribeOptions{QoS: new(2), Connection: "b"}), ""},
		{"overlapping", registration(t, "a/b", plain), registration(t, "a/#", settings.SubscribeOptions{QoS: new(2), Filter: true}), ""}, // overlaps can be checked only after connecting
		{"one identifier", registration(t, collision[0], plain), registration(t, collision[1], plain), collision[0] + "; " + collision[1] + "; identifier; connection"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := configure(t, offlineSettings()).Inspect(usage(tt.first, tt.second)).Registrations
			if len(atStartup(got[0].Findings)) > 0 {
				t.Errorf("the first: %+v", got[0].Findings)
			}
			if wrong := servicetest.CheckFinding(atStartup(got[1].Findings), false, tt.words); tt.words != "" && wrong != "" || tt.words == "" && len(atStartup(got[1].Findings)) > 0 {
				t.Errorf("the second: %+v", got[1].Findings)
			}
		})
	}
}

// Subscriptions on one connection share its limit on unacked messages.
func TestInspectShares(t *testing.T) {
	own := settings.SubscribeOptions{Connection: "own"}
	got := configure(t, offlineSettings()).Inspect(usage(
		registration(t, "a", settings.SubscribeOptions{}), registration(t, "+", settings.SubscribeOptions{}), registration(t, "b", own),
		registration(t, "c", settings.SubscribeOptions{}), registration(t, "d", own), registration(t, "e", settings.SubscribeOptions{Connection: "alone"}),
	)).Registrations
	for i, want := range [][]uint32{{3}, nil, {4}, {0}, {2}, nil} {
		if diff := cmp.Diff(want, got[i].Shares); diff != "" {
			t.Errorf("registration %d: %s", i, diff)
		}
	}
}

func TestInspectListsSubscriptionsThatReceiveADestination(t *testing.T) {
	filter := func(o settings.SubscribeOptions) settings.SubscribeOptions { o.Filter = true; return o }
	plain := settings.SubscribeOptions{}
	u := usage(
		registration(t, "orders/new", plain), // registration 0
		registration(t, "orders/#", filter(plain)),
		registration(t, "+/new", filter(settings.SubscribeOptions{Group: "g"})),                      // registration 2
		registration(t, "orders/new", settings.SubscribeOptions{Group: "g"}),                         // registration 3
		registration(t, "orders/new", settings.SubscribeOptions{NoLocal: true, Connection: "quiet"}), // registration 4
		registration(t, "mails", settings.SubscribeOptions{NoLocal: true, Connection: "quiet"}),      // registration 5
		registration(t, "orders/late", settings.SubscribeOptions{NoLocal: true}),                     // registration 6
		registration(t, "#", filter(settings.SubscribeOptions{Connection: "all", QoS: new(0)})),      // registration 7
		registration(t, "orders", settings.SubscribeOptions{Connection: "other"}),                    // registration 8
	)
	for _, tt := range []struct {
		name    string
		purpose pluginapi.Purpose
		users   []uint32
		to      []uint32
		exactly []uint32
	}{
		{"orders/new", pluginapi.PurposeApplication, nil, []uint32{0, 1, 2, 3, 4, 7}, []uint32{0, 3, 4}},
		{"orders/new", pluginapi.PurposeRetry, []uint32{0}, []uint32{0, 1, 2, 3, 4, 7}, []uint32{0, 3, 4}},
		{"orders/new", pluginapi.PurposeRetry, []uint32{4}, []uint32{0, 1, 2, 3, 7}, []uint32{0, 3}},
		{"orders/new", pluginapi.PurposeDeadLetter, []uint32{4, 0}, []uint32{0, 1, 2, 3, 4, 7}, []uint32{0, 3, 4}},
		{"mails", pluginapi.PurposeDeadLetter, []uint32{4}, []uint32{7}, nil},
		{"mails", pluginapi.PurposeReply, nil, []uint32{5, 7}, []uint32{5}},
		{"orders/late", pluginapi.PurposeApplication, nil, []uint32{1, 7}, nil},
		{"orders/late", pluginapi.PurposeRetry, []uint32{8}, []uint32{1, 6, 7}, []uint32{6}},
		{"orders", pluginapi.PurposeDeadLetter, []uint32{0}, []uint32{1, 7, 8}, []uint32{8}}, // the filter orders/# also matches the topic orders
		{"$SYS/x", pluginapi.PurposeApplication, nil, nil, nil},
	} {
		u.Destinations = []pluginapi.Target{{Name: tt.name, Purpose: tt.purpose, For: tt.users}}
		got := configure(t, offlineSettings()).Inspect(u).Destinations[0]
		if diff := cmp.Diff(tt.to, got.ReturnsTo); diff != "" || len(atStartup(got.Findings)) > 0 {
			t.Errorf("%s for %v of %v: %s %+v", tt.name, tt.purpose, tt.users, diff, got.Findings)
		}
		if diff := cmp.Diff(tt.exactly, got.Exactly); diff != "" {
			t.Errorf("%s for %v of %v, exactly: %s", tt.name, tt.purpose, tt.users, diff)
		}
	}
}

// Above QoS 0, a receipt means that the server has stored the message. The server keeps it for an
// offline subscriber only if that subscriber's session is persistent.
func TestInspectPublishing(t *testing.T) {
	resumable := persistent(offlineSettings())
	resumable.MaxPacketSize = 64 << 10
	for _, tt := range []struct {
		name string
		set  settings.Settings
		o    settings.PublishOptions
		qos  int // the QoS of this service's subscription to the topic, or -1 if it has none
		want core.Publishing
	}{
		{"elsewhere", offlineSettings(), settings.PublishOptions{}, -1, core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxBytes: mqtt.MaxMessage}},
		{"elsewhere, QoS 0", offlineSettings(), settings.PublishOptions{QoS: new(0)}, -1, core.Publishing{Confirms: core.ConfirmHandedOver, Retains: core.RetainTransport, MaxBytes: mqtt.MaxMessage}},
		{"here", offlineSettings(), settings.PublishOptions{}, 1, core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainNothing, MaxBytes: mqtt.MaxMessage}},
		{"here, retained", offlineSettings(), settings.PublishOptions{Retain: true}, 1, core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxBytes: mqtt.MaxMessage}},
		{"here, persistent", resumable, settings.PublishOptions{QoS: new(2)}, 1, core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxBytes: 64<<10 - 512}},
		{"here, persistent, QoS 0", resumable, settings.PublishOptions{}, 0, core.Publishing{Confirms: core.ConfirmStored, Retains: core.RetainNothing, MaxBytes: 64<<10 - 512}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var u pluginapi.Usage
			if tt.qos >= 0 {
				u = usage(registration(t, "a", settings.SubscribeOptions{QoS: &tt.qos}))
			}
			options := servicetest.Options(t, tt.o)
			u.Destinations = []pluginapi.Target{{Name: "a", Purpose: pluginapi.PurposeApplication, Options: options}}
			tt.want.Headers, tt.want.Repeats, tt.want.MaxHeaders = core.HeadersNativeText, true, min(int(tt.want.MaxBytes+512)/64, mqtt.MaxHeaders)
			tt.want.HeaderOrder, tt.want.Drops, tt.want.ForwardsCarry = true, true, true
			got := configure(t, tt.set).Inspect(u).Destinations[0]
			if diff := cmp.Diff(tt.want, got.Publishing); diff != "" || len(atStartup(got.Findings)) > 0 {
				t.Errorf("%s %+v", diff, got.Findings)
			}
		})
	}
}

func TestInspectRefusesDestinations(t *testing.T) {
	for _, tt := range []struct{ name, options, words string }{
		{"", `{}`, "name; empty"},
		{"a/+", `{}`, "name; a/+; one topic"},
		{"#", `{}`, "name; #; one topic"},
		{"a\x07", `{}`, "name; U+0007"},
		{"$share/g/a", `{}`, "name; $share/g/a"},
		{"a", `{"qos":3}`, "qos; at most 2"},
		{"a", `{"expiry":"1ms"}`, "expiry; 1ms; whole seconds"},
		{"a", `{"content_type":"\u0001"}`, "content_type; U+0001"},
		{"a", `{"ttl":"1s"}`, "ttl; not known"},
	} {
		for _, p := range []pluginapi.Purpose{pluginapi.PurposeApplication, pluginapi.PurposeRetry, pluginapi.PurposeDeadLetter} {
			got := configure(t, offlineSettings()).Inspect(pluginapi.Usage{Destinations: []pluginapi.Target{
				{Name: tt.name, Purpose: p, Options: pluginapi.NewOptions([]byte(tt.options))},
			}}).Destinations[0]
			if wrong := servicetest.CheckFinding(got.Findings, false, tt.words); wrong != "" || len(got.ReturnsTo) > 0 {
				t.Errorf("%q %s for %v: %s, returns to %v", tt.name, tt.options, p, wrong, got.ReturnsTo)
			}
		}
	}
}

func TestInspectReplacesThePreviousUsage(t *testing.T) {
	e := configure(t, offlineSettings())
	u := usage(registration(t, "a", settings.SubscribeOptions{}), registration(t, "b", settings.SubscribeOptions{}))
	u.Destinations = []pluginapi.Target{{Name: "a"}, {Name: "b"}}
	first := e.Inspect(u)
	if diff := cmp.Diff(first, e.Inspect(u)); diff != "" {
		t.Error(diff)
	}
	u.Registrations = u.Registrations[:1]
	again := e.Inspect(u)
	if len(again.Registrations[0].Shares) > 0 || len(again.Destinations[1].ReturnsTo) > 0 {
		t.Errorf("%+v", again)
	}
}

// atStartup keeps only the findings that a host acts on at startup: it drops a Risk unless Warning is also set.
func atStartup(all []pluginapi.Finding) []pluginapi.Finding {
	return slices.DeleteFunc(slices.Clone(all), func(f pluginapi.Finding) bool { return f.Risk && !f.Warning })
}
