// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/sqs"
)

type values = map[string]any

var offlineSQS = values{"endpoint": "http://127.0.0.1:1", "region": "us-east-1", "access_key_id": "a", "secret_access_key": "unused"}

func TestTransportsNameTheirRisksOnce(t *testing.T) {
	var (
		path      = values{"path": "unused.ss"}
		brokers   = values{"brokers": "127.0.0.1:1"}
		group     = values{"group": "g"}
		temporary = values{"temporary": true}
		cluster   = values{"url": "pulsar://127.0.0.1:1", "default_subscription": "s"}
		url       = func(scheme string) values { return values{"url": scheme + "://127.0.0.1:1"} }
		session   = func(name string, value any) values {
			v := values{"url": "mqtt://127.0.0.1:1", "client_id": "a", "session_expiry": "1h"}
			v[name] = value
			return v
		}
	)
	for _, tt := range []struct {
		transport         pluginapi.Transport
		name              string
		settings, options values
		deadLetter        string
		want              []string // the option that each expected finding names
	}{
		{kafka.New(), "a", brokers, group, "", nil},
		{kafka.New(), "a", brokers, temporary, "", []string{"temporary"}},
		{nats.New(), "a", url("nats"), group, "", nil},
		{nats.New(), "a", url("nats"), temporary, "", []string{"temporary"}},
		{postgres.New(), "a", url("postgres"), group, "dead", nil},
		{postgres.New(), "a", url("postgres"), temporary, "", []string{"temporary"}},
		{rabbitmq.New(), "a", url("amqp"), nil, "", nil},
		{rabbitmq.New(), "a", url("amqp"), values{"queue_type": "classic"}, "", nil},
		{rabbitmq.New(), "a/b", url("amqp"), temporary, "", []string{"temporary"}},
		{sqs.New(), "a", offlineSQS, nil, "dead", nil},
		{sqs.New(), "a.fifo", offlineSQS, nil, "", nil},
		{pulsar.New(), "a", cluster, nil, "dead", nil},
		{pulsar.New(), "a", cluster, temporary, "", []string{"temporary"}},
		{pulsar.New(), "non-persistent://public/default/a", cluster, nil, "", []string{"name"}},
		{pulsar.New(), "a", values{"url": "pulsar://127.0.0.1:1", "dead_letter_subscription": ""}, values{"subscription": "s"}, "dead", []string{"DeadLetterTo"}},
		{file.New(), "a", path, group, "dead", nil},
		{file.New(), "a", path, values{"start": "end"}, "", []string{"group"}},
		{
			file.New(), "a", values{"path": "unused.ss", "end_with_eos": true, "rotate": values{"age": "1h", "keep": 2}}, group, "",
			[]string{"settings.rotate.keep", "settings.end_with_eos"},
		},
		{mqtt.New(), "a", session("ordered_acks", true), nil, "", nil},
		{mqtt.New(), "a", session("clean_start", true), nil, "", []string{"settings.clean_start"}},
		{mqtt.New(), "a", url("mqtt"), values{"qos": 0}, "", []string{"qos"}},
		{mqtt.New(), "a", session("session_expiry", "30s"), nil, "", []string{"settings.session_expiry"}},
		{mqtt.New(), "a", session("max_packet_size", 4096), nil, "dead", []string{"settings.max_packet_size", "DeadLetterTo"}},
		{mqtt.New(), "a", session("client_id", "b"), values{"qos": 0, "group": "g", "leave_group": true}, "", []string{"qos", "leave_group"}},
	} {
		t.Run(tt.transport.Describe().Name+" "+strings.Join(tt.want, " "), func(t *testing.T) {
			h := host.New(storage.Config{Path: "unused.db"}.Unopened(), host.WithLogger(slog.New(slog.DiscardHandler)))
			e := h.Endpoint("e", host.Plugin{InProcess: tt.transport}, tt.settings)
			var rules []host.Rule
			if tt.deadLetter != "" {
				rules = append(rules, host.DeadLetterTo(e.To(tt.deadLetter)))
			}
			host.Handle(e.Subscription(tt.name, host.Options(tt.options)), func(context.Context, *host.Message[[]byte]) error { return nil }, rules...)
			found, err := h.Check(t.Context())
			if err != nil || !slices.EqualFunc(found, tt.want, func(f host.Finding, option string) bool { return f.Risk && f.Option == option && f.Fix != "" }) {
				t.Errorf("got %v, %v, want risks for %q", found, err, tt.want)
			}
			// Explain's findings are logged at startup. The only risk that they may include is dead_letter_subscription's.
			tables, err := h.Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if logged := tt.settings["dead_letter_subscription"] != nil; (len(tables[0].Findings) > 0) != logged {
				t.Errorf("got the startup warnings %v", tables[0].Findings)
			}
		})
	}
}

func TestSubscriptionsThatShareAGroupAreARisk(t *testing.T) {
	type subscription struct {
		address, name string
		options       values
	}
	g, other, temporary := values{"group": "g"}, values{"group": "other"}, values{"temporary": true}
	s := values{"subscription": "s"}
	for _, tt := range []struct {
		transport   pluginapi.Transport
		setting     string
		competing   [2]subscription
		independent []subscription
	}{
		{kafka.New(), "brokers", [2]subscription{{"localhost:1,localhost:2", "a", g}, {"PLAINTEXT://LOCALHOST:2", "a", g}}, []subscription{
			{"localhost:3", "a", g}, {"localhost:1", "b", g}, {"localhost:1", "a", other}, {"localhost:1", "a", temporary}, {"localhost:1", "a", temporary},
		}},
		{nats.New(), "url", [2]subscription{{"localhost:1", "a", g}, {"nats://localhost:2,nats://localhost:1", "a", g}}, []subscription{
			{"localhost:3", "a", g}, {"localhost:1", "b", g}, {"localhost:1", "a", other}, {"localhost:1", "a", temporary}, {"localhost:1", "a", temporary},
			{"nats://tenant:pw@localhost:1", "a", g}, {"localhost:1", "a", values{"group": "g", "stream": "mirror"}},
		}},
		{postgres.New(), "url", [2]subscription{{"postgres://localhost:1/db", "a", g}, {"postgresql://u:pw@LOCALHOST:1/db", "a", g}}, []subscription{
			{"postgres://localhost:3/db", "a", g}, {"postgres://localhost:1/other", "a", g}, {"postgres://localhost:1/db", "b", g},
			{"postgres://localhost:1/db", "a", other}, {"postgres://localhost:1/db", "a", temporary}, {"postgres://localhost:1/db", "a", temporary},
		}},
		{rabbitmq.New(), "url", [2]subscription{{"amqp://localhost:1", "g", nil}, {"amqp://u:pw@localhost:1", "x/a", g}}, []subscription{
			{"amqp://localhost:3", "g", nil}, {"amqp://localhost:1/vhost", "g", nil}, {"amqp://localhost:1", "x/a", other},
			{"amqp://localhost:1", "x/a", temporary}, {"amqp://localhost:1", "x/a", temporary},
		}},
		{sqs.New(), "endpoint", [2]subscription{{"http://localhost:1", "a", nil}, {"http://localhost:1", "a", nil}}, []subscription{
			{"http://localhost:3", "a", nil}, {"http://localhost:1", "b", nil}, {"http://localhost:1", "a.fifo", nil},
		}},
		{pulsar.New(), "url", [2]subscription{{"pulsar://localhost:1", "a", s}, {"pulsar://localhost:1", "public/default/a", s}}, []subscription{
			{"pulsar://localhost:3", "a", s}, {"pulsar://localhost:1", "b", s}, {"pulsar://localhost:1", "a", values{"subscription": "other"}},
		}},
		{mqtt.New(), "url", [2]subscription{{"mqtt://localhost:1", "a", g}, {"mqtt://localhost:1", "a", g}}, []subscription{
			{"mqtt://localhost:3", "a", g}, {"mqtt://localhost:1", "b", g}, {"mqtt://localhost:1", "a", other},
			{"mqtt://localhost:1", "a", nil}, {"mqtt://localhost:1", "a", nil},
		}},
		{file.New(), "path", [2]subscription{{"a.ss", "a", g}, {"./a.ss", "a", g}}, []subscription{
			{"b.ss", "a", g}, {"a.ss", "b", g}, {"a.ss", "a", other}, {"a.ss", "a", values{"start": "end"}}, {"a.ss", "a", values{"start": "end"}},
		}},
	} {
		t.Run(tt.transport.Describe().Name, func(t *testing.T) {
			h := host.New(storage.Config{Path: "unused.db"}.Unopened(), host.WithLogger(slog.New(slog.DiscardHandler)))
			for i, sub := range append(tt.competing[:], tt.independent...) {
				settings := values{tt.setting: sub.address}
				if tt.transport.Describe().Name == mqtt.Name {
					settings["clean_start"] = true
				}
				e := h.Endpoint(fmt.Sprint("e", i), host.Plugin{InProcess: tt.transport}, settings)
				host.Handle(e.Subscription(sub.name, host.Options(sub.options)), func(context.Context, *host.Message[[]byte]) error { return nil })
			}
			found, err := h.Check(t.Context())
			found = slices.DeleteFunc(found, func(f host.Finding) bool { return !strings.Contains(f.Fix, "route by type") })
			if err != nil || len(found) != 1 || !found[0].Risk || found[0].Endpoint != "e1" || !strings.Contains(found[0].Message, `"e0"`) {
				t.Errorf("got %v, %v, want one risk about e1 and e0", found, err)
			}
		})
	}
}
