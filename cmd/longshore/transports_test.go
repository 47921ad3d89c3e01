// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/file"
)

// transportSetup is one configuration of a transport. Each one is a row in the capability table.
type transportSetup struct {
	label             string
	suffix            string // appended to the subscription's name
	settings, options string // JSON
	retryTo           bool   // the subscription has no address for copies, so it needs RetryTo
	uncounted         bool   // the subscription does not support attempt limits

	model *core.Capabilities // the hosttest profile that must match this setup, if any
}

const (
	mqttClean      = `{"url": "mqtt://127.0.0.1", "clean_start": true}`
	mqttPersistent = `{"url": "mqtt://127.0.0.1", "client_id": "a", "session_expiry": "1h"}`
	sqsLocal       = `{"endpoint": "http://127.0.0.1:1", "region": "us-east-1", "access_key_id": "a", "secret_access_key": "unused"}`
	pulsarLocal    = `{"url": "pulsar://127.0.0.1", "default_subscription": "a"}`
)

var transportSetups = map[string][]transportSetup{
	"pipe": {
		{label: "Loopback", settings: `{"loopback": true}`},
		{label: "Without loopback", retryTo: true},
	},
	"file": {
		{label: "With a group", settings: `{"path": "orders.ss"}`, options: `{"group": "a"}`},
		{label: "Without a group", settings: `{"path": "orders.ss"}`, options: `{"start": "end"}`},
	},
	"zmq": {
		{label: "Bound", settings: `{"pattern": "queue", "bind": "tcp://127.0.0.1:0"}`},
		{label: "Connected", settings: `{"pattern": "queue", "connect": ["ipc://jobs"]}`, retryTo: true},
	},
	"mqtt": {
		{label: "QoS 1 and 2, persistent session", settings: mqttPersistent},
		{label: "QoS 1 and 2, clean session", settings: mqttClean},
		{label: "QoS 0", settings: `{"url": "mqtt://127.0.0.1"}`, options: `{"qos": 0}`},
	},
	"kafka":    {{label: "Consumer group", settings: `{"brokers": "127.0.0.1:9092"}`, options: `{"group": "a"}`, model: new(hosttest.Kafka())}},
	"nats":     {{label: "Durable consumer", settings: `{"url": "nats://127.0.0.1"}`, options: `{"group": "a"}`, model: new(hosttest.NATS())}},
	"postgres": {{label: "Consumer group", settings: `{"url": "postgres://127.0.0.1"}`, options: `{"group": "a"}`}},
	"sqs":      {{label: "Standard queue", settings: sqsLocal}, {label: "FIFO queue", settings: sqsLocal, suffix: ".fifo"}},
	"rabbitmq": {
		{label: "Quorum queue", settings: `{"url": "amqp://127.0.0.1"}`, model: new(hosttest.RabbitMQ())},
		{label: "Classic queue", settings: `{"url": "amqp://127.0.0.1", "queue_type": "classic"}`},
	},
	"pulsar": {
		{label: "`shared`", settings: pulsarLocal},
		{label: "`key_shared`", settings: pulsarLocal, options: `{"type": "key_shared"}`},
		{label: "`exclusive`, `failover`", settings: pulsarLocal, options: `{"type": "exclusive"}`, uncounted: true},
	},
}

// limitedPolicy returns Lossy and a backoff rule. If s supports attempt limits, it adds MaxAttempts and DeadLetterTo.
func (s transportSetup) limitedPolicy() []host.Rule {
	backoff := host.Backoff(host.Constant(5 * time.Second))
	if s.uncounted {
		return []host.Rule{host.Lossy(), backoff}
	}
	return []host.Rule{host.Lossy(), backoff, host.MaxAttempts(3), host.DeadLetterTo(core.Destination{Endpoint: "disk", Name: "dead"})}
}

// explain returns the host's Explain table for one subscription on the real plugin. It does not connect.
func (s transportSetup) explain(t *testing.T, transport string, rules []host.Rule, opts ...host.Option) core.Table {
	t.Helper()
	h := host.New(append(opts, host.WithLogger(slog.New(slog.DiscardHandler)))...)
	s.register(t, h, transport, rules)
	tables, err := h.Explain(t.Context())
	if err != nil {
		t.Fatalf("%s: %v", s.label, err)
	}
	return tables[0]
}

// register declares the subscription of s, and the endpoint "disk" for its copies and dead letters.
func (s transportSetup) register(t *testing.T, h *host.Host, transport string, rules []host.Rule) {
	t.Helper()
	built := host.Plugin{Name: transport, Path: plugin(transport)}
	if transport == "pipe" {
		built.Stdio = &host.Stdio{}
	}
	object := func(text string) map[string]any {
		m := map[string]any{}
		if err := json.Unmarshal([]byte(text), &m); text != "" && err != nil {
			t.Fatal(err)
		}
		return m
	}
	in := h.Endpoint("in", built, object(s.settings))
	disk := h.Endpoint("disk", host.Plugin{InProcess: file.New()}, object(`{"path": "disk.ss"}`))
	if s.retryTo {
		rules = append(rules, host.RetryTo(disk.To("retries")))
	}
	handler := func(context.Context, *host.Message[[]byte]) error { return nil }
	host.Handle(in.Subscription("orders"+s.suffix, host.Options(object(s.options))), handler, rules...)
}

func TestSummaryFitsOnEveryTransport(t *testing.T) {
	t.Parallel()
	j, err := journal.Open(filepath.Join(t.TempDir(), "retries.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	for _, transport := range transports {
		t.Run(transport, func(t *testing.T) {
			for _, s := range transportSetups[transport] {
				checkSummaries(t, s.explain(t, transport, []host.Rule{host.Lossy()}).Summary())
				checkSummaries(t, s.explain(t, transport, s.limitedPolicy()).Summary())
				summary := s.explain(t, transport, s.limitedPolicy(), host.WithJournal(j)).Summary()
				checkSummaries(t, summary)
				if !strings.Contains(strings.Join(strings.Fields(summary), " "), "Waiting retries survive") {
					t.Errorf("%s: want waiting retries to survive with a journal:\n%s", s.label, summary)
				}
			}
		})
	}
}

func TestHosttestProfilesMatchTheirTransports(t *testing.T) {
	t.Parallel()
	for _, transport := range transports {
		for _, s := range transportSetups[transport] {
			if s.model == nil {
				continue
			}
			b := hosttest.NewBroker()
			b.Source("orders", *s.model)
			got, want := s.explain(t, transport, s.limitedPolicy(), b.Replace()), s.explain(t, transport, s.limitedPolicy())
			if diff := cmp.Diff(got.Profiles[0].Source, want.Profiles[0].Source); diff != "" {
				t.Errorf("%s (-hosttest +plugin):\n%s", transport, diff)
			}
		}
	}
}

// checkSummaries checks that each summary in out is complete and fits on a screen.
func checkSummaries(t *testing.T, out string) {
	t.Helper()
	title := 0
	for i, line := range strings.Split(out, "\n") {
		if line == "" {
			continue
		}
		if line[0] != ' ' || strings.HasPrefix(line, "  Memory ") { // the memory budget does not count towards the 25 lines
			title = i
		}
		if i-title >= 25 || len(line) > 100 || strings.Contains(line, "not shown") {
			t.Errorf("line %d: want a complete summary within 25 lines and 100 columns:\n%s", i+1, out)
		}
	}
}

func transportPage(transport string) string {
	return "../../docs/reference/transports/" + transport + ".md"
}

func readTransportPage(t *testing.T, transport string) string {
	t.Helper()
	return filetest.Text(t, transportPage(transport))
}
