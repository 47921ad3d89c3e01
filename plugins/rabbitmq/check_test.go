// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

func configure(set string) (pluginapi.Endpoint, error) {
	return New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions([]byte(set))})
}

func inspect(t *testing.T, set, name, options string, destinations ...pluginapi.Target) pluginapi.Inspection {
	t.Helper()
	e, err := configure(`{"url": "amqp://a"` + set + `}`)
	if err != nil {
		t.Fatal(err)
	}
	r := pluginapi.Registration{Name: name, Options: pluginapi.NewOptions([]byte(options))}
	return e.Inspect(pluginapi.Usage{Registrations: []pluginapi.Registration{r}, Destinations: destinations})
}

func TestBadSettingsAreRefusedWithoutRevealingThePassword(t *testing.T) {
	for set, want := range map[string]string{
		`"url": "a:5672"`:                                                "url: server 1 is not",
		`"url": "amqp://a,b"`:                                            "url: server 2 is not",
		`"url": "amqp://a:99999"`:                                        "url: server 1 is not",
		`"url": "amqp://u:hunter2%@a"`:                                   "url: server 1 is not",
		`"url": "amqp://u:1/hunter2@a"`:                                  "url: server 1 is not",
		`"url": "amqp://u:1,hunter2@a"`:                                  "url: server 2 is not",
		`"url": "amqps://a?certfile=c"`:                                  "query parameter",
		`"url": "amqp://a/x,amqp://b"`:                                   "differ in scheme or virtual host",
		`"url": "amqps://a,amqp://b"`:                                    "differ in scheme or virtual host",
		`"url": "amqp://u:hunter2@a,amqp://b"`:                           "only some servers",
		`"url": "amqp://u:hunter2@a", "username": "u"`:                   "remove the login from url",
		`"url": "amqp://a", "username": "u"`:                             "password: is required",
		`"url": "amqp://a", "password": "hunter2"`:                       "username: is required",
		`"url": "amqp://a", "tls_ca": "ca.pem"`:                          "use amqps://",
		`"url": "amqps://a", "tls_cert": "c.pem"`:                        "need each other",
		`"url": "amqp://a", "vhost": "shop"`:                             "path of url",
		`"url": "amqp://a", "password": "hunter2", "password_file": "f"`: "cannot be combined",
	} {
		if _, err := configure("{" + set + "}"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", set, err, want)
		}
	}
}

func TestPrintingSettingsHidesThePassword(t *testing.T) {
	for _, url := range []settings.URL{"amqp://u:hunter2@a,amqp://u:hunter2@b", "u:hunter2@a,amqp://b"} {
		if got := fmt.Sprintf("%v %#[1]v", settings.Settings{URL: url}); strings.Contains(got, "hunter2") {
			t.Errorf("got %s", got)
		}
	}
}

func TestBadSubscriptionsAreRefused(t *testing.T) {
	for _, c := range []struct{ name, options, want string }{
		{"/", `{}`, "name"},
		{strings.Repeat("q", 256), `{}`, "name"},
		{"a\nb", `{}`, "name"},
		{"orders", `{"temporary": true}`, "temporary"},
		{"orders", `{"group": "billing"}`, "group"},
		{"events/#", `{}`, "group"},
		{"events/#", `{"group": "g", "temporary": true}`, "group"},
		{"events/#", `{"group": "` + strings.Repeat("g", 256) + `"}`, "group"},
		{"orders", `{"bindings": ["a/b", "c"]}`, "bindings[1]"},
		{"orders", `{"queue_type": "classic", "delivery_limit": 3}`, "delivery_limit"},
	} {
		if got := inspect(t, "", c.name, c.options).Registrations[0].Findings; len(got) != 1 || got[0].Option != c.want || got[0].Fix == "" {
			t.Errorf("%.20q %.50s: got %+v, want a finding for %s", c.name, c.options, got, c.want)
		}
	}
}

func TestCapabilitiesFollowTheOptions(t *testing.T) {
	counted := func(limit uint32) func(*core.Capabilities) {
		return func(c *core.Capabilities) { c.Counts, c.Overcounts, c.MaxDeliveries = core.CountNative, true, limit }
	}
	for _, c := range []struct {
		set, name, options string
		change             func(*core.Capabilities)
	}{
		{"", "q", `{}`, counted(21)},
		{"", "q", `{"delivery_limit": 0}`, counted(1)},
		{"", "q", `{"delivery_limit": -1}`, counted(0)},
		{`, "auto_create": true`, "events/#", `{"group": "q"}`, counted(1_000_001)},
		{`, "queue_type": "classic"`, "q", `{"dead_letter_exchange": true}`, func(c *core.Capabilities) { c.Reject = core.RejectDeadLetters }},
		{"", "events/#", `{"group": "a/b", "queue_type": "classic"}`, func(c *core.Capabilities) { c.Address = "/a/b" }},
		{"", "events/#", `{"temporary": true}`, func(c *core.Capabilities) { c.Address, c.Unsettled, c.Durable = "", core.UnsettledLost, false }},
	} {
		want := core.Capabilities{
			Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxDelay: 30 * time.Minute, MaxHold: 30 * time.Minute,
			Reject: core.RejectDrops, Address: "q", Unsettled: core.UnsettledOnDisconnect, Durable: true,
		}
		c.change(&want)
		if diff := cmp.Diff([]core.Capabilities{want}, inspect(t, c.set, c.name, c.options).Registrations[0].Profiles); diff != "" {
			t.Errorf("%s %s %s (-want +got):\n%s", c.set, c.name, c.options, diff)
		}
	}
}

func TestDestinationsThatReachASubscription(t *testing.T) {
	for _, c := range []struct {
		pattern, to string
		want        bool
	}{
		{"e/a.*", "e/a.b", true}, {"e/a.*", "e/a", false}, {"e/a.*", "e/a.b.c", false}, {"e/a.*", "f/a.b", false},
		{"e/#", "e/", true}, {"e/*", "e/", false}, {"e/", "e/", true}, {"e/a.#", "e/a", true},
		{"e/#.z", "e/a.b.z", true}, {"e/a.#.z", "e/b.z", false}, {"e/a", "q", true}, {"e/a", "/q", true}, {"e/#", "r", false},
	} {
		in := inspect(t, "", c.pattern, `{"group": "q"}`, pluginapi.Target{Name: c.to})
		if got := len(in.Destinations[0].ReturnsTo) > 0; got != c.want {
			t.Errorf("%s receives %s: got %t, want %t", c.pattern, c.to, got, c.want)
		}
	}
}

func FuzzNamesAndURLs(f *testing.F) {
	for _, seed := range []string{"q", "e/k", "/a/b", "e/", directReplyTo + ".a/b", "amqp://u:p@a:1/v?heartbeat=3,amqps://b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = parseServers(settings.URL(text))
		if r := parseName(text); parseName(r.String()) != r || !r.matches(r) {
			t.Errorf("%q becomes %#v, and then %q", text, r, r)
		}
	})
}
