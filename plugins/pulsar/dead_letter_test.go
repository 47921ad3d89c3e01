// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestAttemptLimitDeadLettersTheWholeMessage(t *testing.T) {
	t.Parallel()
	forEachType(t, counting, func(t *testing.T, o settings.SubscribeOptions) {
		const payload = "payload \x00\xff"
		s := newService(t, serviceOptions{})
		s.Handle(s.subscription("t", o), servicetest.Always(host.Retry(nil)), s.withDeadLetter(host.MaxAttempts(3), servicetest.QuickBackoff())...)
		s.ExpectRoute(core.RetryNack)
		s.Start()
		event := time.UnixMilli(1_700_000_000_123)
		own := map[string]string{"Tenant": "a", "grüße": "☕", "empty": "", core.CountHeader: "5"}
		id := s.put("t", &lib.ProducerMessage{Payload: []byte(payload), Key: "k", OrderingKey: "o", EventTime: event, Properties: maps.Clone(own)})[0]
		s.expectRuns(1, payload, 2, payload, 3, payload)
		origin := map[string]string{"REAL_TOPIC": "elsewhere", "ORIGIN_MESSAGE_ID": "1:2:3"}
		s.put("t", &lib.ProducerMessage{Payload: []byte("y"), Properties: maps.Clone(origin)})
		s.expectRuns(1, "y", 2, "y", 3, "y")
		s.stop(0)
		s.expectCodes(map[string]int{"L-CAP-DL": 2})

		letters := s.letters(2)
		l := letters[0]
		if l.payload != payload || l.key != "k" || l.ordering != "o" || !l.event.Equal(event) {
			t.Errorf("got the dead letter %+v", l)
		}
		if _, err := time.Parse("2006-01-02T15:04:05Z", l.properties["x-longshore-time"]); err != nil {
			t.Error(err)
		}
		delete(l.properties, "x-longshore-time")
		delete(own, core.CountHeader)
		maps.Copy(own, map[string]string{
			"x-longshore-endpoint": "in", "x-longshore-subscription": s.topic("t"), "x-longshore-attempts": "3",
			"REAL_TOPIC": s.topic("t"), "ORIGIN_MESSAGE_ID": fmt.Sprintf("%d:%d:-1", id.LedgerID(), id.EntryID()),
		})
		if !maps.Equal(l.properties, own) {
			t.Errorf("got properties %q, want %q", l.properties, own)
		}
		for name, want := range origin {
			if got := letters[1].properties[name]; got != want {
				t.Errorf("got %s %q, want the publisher's %q", name, got, want)
			}
		}
	})
}

func TestDeadLetterIsStoredBeforeTheAck(t *testing.T) {
	t.Parallel()
	b := broker.Broker(t)
	p := proxy.Start(t, b.Address())
	s := newService(t, serviceOptions{url: p.URL()})
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(host.Retry(nil)), s.withDeadLetter(host.MaxAttempts(1))...)
	s.Start()
	p.Record(proxy.SendReceipt, proxy.Ack)
	s.put("t", texts("x")...)
	s.expectRuns(1, "x")
	s.stop(0)
	want := []tcpproxy.Packet{{Direction: proxy.ToClient, Kind: proxy.SendReceipt}, {Direction: proxy.ToServer, Kind: proxy.Ack}}
	if got := p.Recorded(); !slices.Equal(got, want) {
		t.Errorf("got commands %v, want %v", got, want)
	}
}

func TestAckTimeoutsCountAsAttemptsWithoutAJournal(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{host: servicetest.NewWithoutJournal(t)})
	o := settings.SubscribeOptions{AckTimeout: core.Duration(time.Second)}
	s.Handle(s.subscription("t", o), servicetest.Always(host.Leave()), s.withDeadLetter(host.MaxAttempts(2))...)
	s.Start()
	s.put("t", texts("x")...)
	readTopic(t, s.b, s.topic("q"), "reader", 1)
	s.awaitBacklog(0)
	endAll(s)
	if runs := s.Runs(); len(runs) > 2 {
		t.Errorf("got runs %q, want at most 2", runs)
	}
}

func TestDeadLetterEncodesBinaryAndRepeatedHeaders(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	m := memtest.Start(t)
	from := s.Endpoint("mem", host.Plugin{Name: "memory", Path: m.Path}, m.Settings)
	s.Handle(from.Subscription("jobs"), servicetest.Always(host.Retry(nil)), s.withDeadLetter(host.MaxAttempts(1))...)
	s.Start()
	for _, headers := range [][]string{{"x-bin", "\x00\xff"}, {"a", "1", "a", "2"}} {
		m.Publish("jobs", memory.Message{Payload: []byte("x"), Headers: servicetest.Headers(append(headers, "b", "3")...)})
		s.AwaitRuns(1)
	}
	s.Stop()
	for i, want := range []string{"AAAABXgtYmluAAAAAgD/", "AAAAAWEAAAABMQ=="} {
		l := s.letters(2)[i]
		if l.properties["x-longshore-headers"] != want || l.properties["b"] != "3" {
			t.Errorf("dead letter %d has %q, want headers %s", i, l.properties, want)
		}
		// A dead letter from another endpoint keeps its retry count header, unlike one from Pulsar itself.
		if n := l.properties["x-ruststream-retry-count"]; n != "1" {
			t.Errorf("dead letter %d has retry count %q, want 1", i, n)
		}
	}
	s.expectCodes(map[string]int{"L-CAP-DL": 2})
}

func TestDeadLetterTopicsGetASubscription(t *testing.T) {
	t.Parallel()
	b, plain, parts := broker.Broker(t), rand.Text(), rand.Text()
	b.CreatePartitioned(parts, 3)
	u := usage(registration(t, "orders", settings.SubscribeOptions{Subscription: "s"}))
	u.Registrations[0].Attempts, u.Registrations[0].DeadLetter = 1, plain
	u.Destinations = []pluginapi.Target{
		{Name: plain, Purpose: pluginapi.PurposeDeadLetter, For: []uint32{0}},
		{Name: parts, Purpose: pluginapi.PurposeDeadLetter, For: []uint32{0}},
	}
	c := connection(t, b, settings.Settings{}, u)
	for _, dead := range []string{plain, parts} {
		var letters []pluginapi.Outgoing
		for i := range 6 {
			m := to(dead, fmt.Sprint(i))
			m.Purpose = pluginapi.PurposeDeadLetter
			letters = append(letters, m)
		}
		for _, r := range publish(t, c, letters...) {
			if r.Status != pluginapi.ReceiptConfirmed {
				t.Fatal(r.Status, r.Fault)
			}
		}
		readTopic(t, b, dead, "longshore-dead-letters", 6)
	}
}

// Producer names derived from the consumer name would conflict on the dead-letter topic.
func TestReplicasWithOneNameShareADeadLetterTopic(t *testing.T) {
	t.Parallel()
	hosts := []*service{newService(t, serviceOptions{}), newService(t, serviceOptions{})}
	for _, s := range hosts {
		s.Handle(s.subscription("t", settings.SubscribeOptions{ConsumerName: "replica"}), servicetest.Always(host.Retry(nil)), s.withDeadLetter(host.MaxAttempts(1))...)
		s.Start()
	}
	s, sent := hosts[0], 0
	s.Eventually("both hosts have handled a message", func() bool {
		s.put("t", numbered(10)...)
		sent += 10
		s.awaitBacklog(0)
		return len(hosts[0].Runs()) > 0 && len(hosts[1].Runs()) > 0
	})
	s.letters(sent)
	endAll(hosts...)
}
