// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/internal/plugin/inproc"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/zmq"
)

type values = map[string]any

// resolve resolves a target with the description of its bundled transport. Any other transport declares nothing.
func resolve(t *testing.T, target Target) (settings, options values, err error) {
	t.Helper()
	e, err := target.endpoint()
	if err != nil {
		return nil, nil, err
	}
	bundled := []pluginapi.Transport{file.New(), kafka.New(), mqtt.New(), nats.New(), pulsar.New(), rabbitmq.New(), zmq.New()}
	i := slices.IndexFunc(bundled, func(b pluginapi.Transport) bool { return b.Describe().Name == e.Transport })
	if i < 0 {
		return target.resolve(e, &transportpb.DescribeResponse{Name: e.Transport})
	}
	g, err := inproc.New(bundled[i], inproc.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer g.End(t.Context())
	return target.resolve(e, g.Description())
}

func TestSubUsesTheWatchThatATransportDeclares(t *testing.T) {
	d := &transportpb.DescribeResponse{Name: "other", Tools: &transportpb.Tools{
		Watches: []*transportpb.Watch{{Names: "^topic/", Options: `{"reader": "{random}"}`}}, WatchFix: "name a topic",
	}}
	watch := func(name string) (values, error) {
		_, options, err := Target{Name: name, Mode: Watch}.resolve(config.Endpoint{}, d)
		return options, err
	}
	first, _ := watch("topic/a")
	if second, err := watch("topic/a"); err != nil || first["reader"] == second["reader"] {
		t.Errorf("got %v, %v and error %v, want two different readers", first, second, err)
	}
	if _, err := watch("queue/a"); !errors.Is(err, errWouldConsume) || !strings.Contains(err.Error(), "name a topic") {
		t.Errorf("got %v, want a refusal with the transport's fix", err)
	}
}

func TestTargetsAvoidTheRunningService(t *testing.T) {
	service, err := config.Parse("service.yaml", []byte(`
endpoints:
  mqtt: {transport: mqtt, settings: {url: u, client_id: a, clean_start: false, session_expiry: 1h, will: {topic: t}}}
  pulsar: {transport: pulsar, settings: {producer_name: a}}
  file: {transport: file, settings: {path: p, end_with_eos: true}}
  pull: {transport: zmq, settings: {pattern: queue, bind: "tcp://*:1"}}
  push: {transport: zmq, settings: {pattern: queue, bind: "ipc://q"}}
  pub: {transport: zmq, settings: {pattern: fan-out, bind: "tcp://[::]:1"}}
  sub: {transport: zmq, settings: {pattern: fan-out, connect: ["ipc://s"]}}
  random: {transport: zmq, settings: {pattern: fan-out, bind: "tcp://*:0"}}
  redis: {transport: redis, settings: {group: a}}
  pipe: {transport: pipe, stdio: true}
subscriptions:
  - {from: pull, name: a, exec: {command: [cat]}}
  - {from: sub, name: a, exec: {command: [cat]}}
`), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		endpoint  string
		mode      Mode
		set, want values
		refusal   string
	}{
		{endpoint: "mqtt", mode: Send, want: values{"url": "u", "clean_start": true, "connect_timeout": "1s"}},
		{endpoint: "mqtt", mode: Send, set: values{"client_id": "b"}, want: values{"url": "u", "connect_timeout": "1s", "client_id": "b"}},
		{endpoint: "pulsar", mode: Send, want: values{"connect_timeout": "1s"}},
		{endpoint: "file", mode: Send, want: values{"path": "p"}},
		{endpoint: "pull", mode: Send, want: values{"pattern": "queue", "connect": []any{"tcp://127.0.0.1:1"}}},
		{endpoint: "pull", mode: Consume, refusal: "only one process can"},
		{endpoint: "push", mode: Send, refusal: "only one process can"},
		{endpoint: "push", mode: Watch, refusal: "--consume"},
		{endpoint: "push", mode: Consume, want: values{"pattern": "queue", "connect": []any{"ipc://q"}}},
		{endpoint: "pub", mode: Watch, want: values{"pattern": "fan-out", "connect": []any{"tcp://[::1]:1"}}},
		{endpoint: "sub", mode: Watch, want: values{"pattern": "fan-out", "connect": []any{"ipc://s"}}},
		{endpoint: "sub", mode: Send, refusal: "--set bind="},
		{endpoint: "sub", mode: Send, set: values{"bind": "ipc://s"}, want: values{"pattern": "fan-out", "bind": "ipc://s"}},
		{endpoint: "random", mode: Watch, refusal: "--set connect="},
		{endpoint: "redis", mode: Watch, refusal: "--consume"},
		{endpoint: "redis", mode: Consume, want: values{"group": "a"}},
		{endpoint: "pipe", mode: Send, refusal: "use a shell pipe"},
		{endpoint: "nope", mode: Send, refusal: "use file or mqtt"},
	} {
		t.Run(tt.endpoint, func(t *testing.T) {
			got, _, err := resolve(t, Target{File: service, Endpoint: tt.endpoint, Mode: tt.mode, Settings: tt.set, Timeout: time.Second})
			if tt.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), tt.refusal) {
					t.Errorf("got %v, want %q", err, tt.refusal)
				}
			} else if diff := cmp.Diff(tt.want, got); diff != "" || err != nil {
				t.Errorf("got error %v, settings (-want +got):\n%s", err, diff)
			}
		})
	}
}

func TestSubTakesNoMessagesFromAGroupUnlessAsked(t *testing.T) {
	temporary, group := values{"temporary": true}, values{"group": "g"}
	for _, tt := range []struct {
		transport, name string
		mode            Mode
		options, want   values // the user's options and the resulting ones; want is nil if the command must fail
	}{
		{"kafka", "orders", Watch, nil, temporary},
		{"kafka", "orders", Watch, group, group},
		{"kafka", "orders", Send, nil, values{}},
		{"mqtt", "a/#", Watch, group, values{"filter": true, "group": "g"}},
		{"mqtt", "a", Watch, nil, values{}},
		{"nats", "orders.>", Watch, nil, temporary},
		{"rabbitmq", "events/order.*", Watch, nil, temporary},
		{"rabbitmq", "orders", Watch, nil, nil},
		{"rabbitmq", "/eu/orders", Watch, nil, nil},
		{"rabbitmq", "orders", Consume, nil, values{}},
	} {
		_, got, err := resolve(t, Target{Endpoint: tt.transport, Name: tt.name, Mode: tt.mode, Options: tt.options})
		if diff := cmp.Diff(got, tt.want); diff != "" || errors.Is(err, errWouldConsume) != (tt.want == nil) {
			t.Errorf("%+v: got error %v, options (-got +want):\n%s", tt, err, diff)
		}
	}
}

func TestADottedNameSetsOneMemberOfAnObject(t *testing.T) {
	d := &transportpb.DescribeResponse{SettingsSchema: []byte(`{"properties": {
		"login": {"type": "object", "properties": {"tls": {"type": "object"}}},
		"login.flat": {"type": "string"},
		"sasl": {"type": "string"}
	}}`)}
	e := config.Endpoint{Settings: values{"login": values{"id": "a"}}}
	for name, tt := range map[string]struct{ set, want values }{
		"the file's other members stay": {values{"login.url": "u"}, values{"login": values{"id": "a", "url": "u"}}},
		"two levels":                    {values{"login.tls.ca": "c"}, values{"login": values{"id": "a", "tls": values{"ca": "c"}}}},
		"a whole object replaces":       {values{"login": values{"url": "u"}, "login.key": "k"}, values{"login": values{"url": "u", "key": "k"}}},
		"a member's name with a dot":    {values{"login.linger.ms": 1}, values{"login": values{"id": "a", "linger.ms": 1}}},
		"settings' names with a dot": {
			values{"login.flat": "f", "sasl.user": "s", "group.id": "g"},
			values{"login": values{"id": "a"}, "login.flat": "f", "sasl.user": "s", "group.id": "g"},
		},
	} {
		got, _, err := Target{Mode: Send, Settings: tt.set}.resolve(e, d)
		if diff := cmp.Diff(tt.want, got); diff != "" || err != nil {
			t.Errorf("%s: got error %v, settings (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestDottedOptionsFollowTheSchemaOfTheCommand(t *testing.T) {
	d := &transportpb.DescribeResponse{
		PublishSchema:      []byte(`{"properties": {"out": {"type": "object"}}}`),
		SubscriptionSchema: []byte(`{"properties": {"in": {"type": "object"}}}`),
	}
	sending, reading := values{"out": values{"a": 1}, "in.b": 2}, values{"out.a": 1, "in": values{"b": 2}}
	for mode, want := range map[Mode]values{Send: sending, Request: sending, Consume: reading} {
		_, got, err := Target{Mode: mode, Options: values{"out.a": 1, "in.b": 2}}.resolve(config.Endpoint{}, d)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("mode %d: got error %v, options (-want +got):\n%s", mode, err, diff)
		}
	}
}
