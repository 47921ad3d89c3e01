// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func withAdmin(b *pulsarbroker.Broker) func(*settings.Settings) {
	return func(set *settings.Settings) { set.AdminURL = settings.URL(b.WebURL()) }
}

func (s *service) backlog() *int { return s.Health().Endpoints[0].Subscriptions[0].Backlog }

func TestBacklogAddsUpThePartitionsWithoutDelayedMessages(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{set: withAdmin(broker.Broker(t))})
	s.b.CreatePartitioned(s.topic("t"), 2)
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(host.RetryAfter(time.Hour, nil)))
	s.Start()
	s.put("t", &lib.ProducerMessage{Payload: []byte("delayed"), DeliverAfter: time.Hour})
	s.put("t", numbered(6)...)
	s.Eventually("the backlog is 6", func() bool { return s.backlog() != nil && *s.backlog() == 6 })
	s.Eventually("the retries count as unacked", func() bool { return s.Health().Endpoints[0].Subscriptions[0].BacklogUnacked == 6 })
	s.Eventually("the delayed message is counted separately", func() bool { return s.Health().Endpoints[0].Subscriptions[0].QueuedDelayed == 1 })
	endAll(s)
}

// admin_url points to the secured broker, which denies access. Messages must still be handled.
func testBacklogWithoutPermission(t *testing.T, b *pulsarbroker.Broker) {
	s := newService(t, serviceOptions{set: withAdmin(b)})
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil))
	s.Start()
	s.awaitLog("backlog is unknown", "HTTP 401")
	s.put("t", texts("x")...)
	s.expectRuns(1, "x")
	if got := s.backlog(); got != nil || !s.Ready() {
		t.Errorf("got backlog %v and ready = %v, want a ready service without a backlog", got, s.Ready())
	}
	s.stop(0)
}

func TestRetriesAtTheLimitOfUnackedMessagesAreAStall(t *testing.T) {
	t.Parallel()
	const limit = 30
	for name, tt := range map[string]struct {
		admin bool
		want  string
	}{
		"with admin_url":    {true, "have reached the broker's limit maxUnackedMessagesPerConsumer; use local retries"},
		"without admin_url": {false, "have probably reached the broker's limit maxUnackedMessagesPerConsumer or"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := isolated(t, serviceOptions{})
			s.b.Admin(http.MethodPost, "namespaces/"+s.namespace()+"/maxUnackedMessagesPerConsumer", limit, nil)
			var set settings.Settings
			if tt.admin {
				withAdmin(s.b)(&set)
			}
			c := s.subscribeWith(set, "t", settings.SubscribeOptions{})
			var payloads []string
			for _, m := range numbered(limit) {
				payloads = append(payloads, string(m.Payload))
			}
			s.put("t", texts(payloads...)...)
			ds := c.expect(payloads...)
			c.settle(core.VerdictRequeue, time.Hour, ds[:10]...)
			s.put("t", texts("good")...)
			stall := func() string { return c.Subscription.(pluginapi.StatsReporter).Stats().Stall }
			waittest.Until(t, "a stall is reported", func() bool { return stall() != "" })
			if got := stall(); !strings.Contains(got, tt.want) {
				t.Errorf("got %q, want %q", got, tt.want)
			}
			c.ack(ds[10:]...)
			c.expect("good")
			waittest.Until(t, "the stall ends", func() bool { return stall() == "" })
		})
	}
}

func TestMessagesWaitForATopicThatEnforcesASchema(t *testing.T) {
	t.Parallel()
	for name, forwards := range map[string]bool{"forward": true, "dead letter": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := isolated(t, serviceOptions{})
			s.enforceSchema("q")
			source := s.subscription("t", settings.SubscribeOptions{})
			if forwards {
				s.Handle(source, servicetest.Always(nil), host.Forward(s.in.To(s.topic("q"))))
			} else {
				s.Handle(source, servicetest.Always(host.Retry(nil)), s.withDeadLetter(host.LocalRetries(), host.MaxAttempts(1))...)
			}
			s.Start()
			s.put("t", texts("x")...)
			s.AwaitFailing(s.topic("q"), "set the publish option schema")
			s.awaitBacklog(1)
			s.b.Admin(http.MethodPost, "namespaces/"+s.namespace()+"/schemaValidationEnforced", false, nil)
			s.awaitBacklog(0)
			if got := s.letters(1); got[0].payload != "x" {
				t.Errorf("got %+v", got)
			}
			endAll(s)
		})
	}
}

// enforceSchema creates a topic with a subscription and a schema, and makes it refuse producers without one.
func (s *service) enforceSchema(short string) {
	const record = `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}`
	s.b.Admin(http.MethodPost, "namespaces/"+s.namespace()+"/schemaValidationEnforced", true, nil)
	s.b.CreateTopic(s.topic(short))
	s.b.CreateSubscription(s.topic(short), sub)
	s.b.Admin(http.MethodPost, "schemas/"+s.topic(short)+"/schema", map[string]any{"type": "AVRO", "schema": record, "properties": struct{}{}}, nil)
}
