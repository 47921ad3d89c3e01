// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"bytes"
	"context"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func compactedView(kind string) settings.SubscribeOptions {
	return settings.SubscribeOptions{Type: kind, ReadCompacted: true, InitialPosition: settings.PositionEarliest}
}

// onTwoKeys returns messages with numbers in [first, last]. Even numbers share one key, and odd numbers another.
func onTwoKeys(first, last int) (ms []*lib.ProducerMessage) {
	for i := first; i <= last; i++ {
		ms = append(ms, &lib.ProducerMessage{Key: strconv.Itoa(i % 2), Payload: []byte(strconv.Itoa(i))})
	}
	return ms
}

// compact compacts topic t, and waits for the result.
func (s *service) compact() {
	s.t.Helper()
	s.compactTopic(s.topic("t"))
}

func (s *service) compactTopic(topic string) {
	s.t.Helper()
	path := "persistent/public/default/" + topic + "/compaction"
	s.b.Admin(http.MethodPut, path, nil, nil)
	s.b.Await(topic, "compaction ends", func(pulsarbroker.Stats) bool {
		var got struct{ Status string }
		s.b.Admin(http.MethodGet, path, nil, &got)
		return got.Status == "SUCCESS"
	})
}

func TestRestartDoesNotRepeatTheCompactedView(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind     string
		producer lib.ProducerOptions
	}{
		"exclusive": {settings.TypeExclusive, lib.ProducerOptions{DisableBatching: true}},
		"failover":  {settings.TypeFailover, lib.ProducerOptions{DisableBatching: true}},
		"batches":   {settings.TypeExclusive, lib.ProducerOptions{BatchingMaxMessages: 3}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t, serviceOptions{})
			s.putWith(c.producer, "t", onTwoKeys(0, 9)...)
			s.compact()
			s.Handle(s.subscription("t", compactedView(c.kind)), servicetest.Always(nil))
			s.Start()
			s.putWith(c.producer, "t", onTwoKeys(10, 12)...)
			s.expectRuns(1, "8", 1, "9", 1, "10", 1, "11", 1, "12")
			s.Stop()

			next := startOn(t, s.Successor(), compactedView(c.kind), servicetest.Always(nil))
			next.put("t", onTwoKeys(13, 13)...)
			next.expectRuns(1, "13")
			next.stop(0)
		})
	}
}

// After a restart, message 9 is redelivered although it was acked. Message 11, with the same key, must follow it.
func TestCompactedKeysEndOnTheirNewestValueAfterAnUnfinishedMessage(t *testing.T) {
	t.Parallel()
	o := compactedView(settings.TypeExclusive)
	s := newService(t, serviceOptions{})
	s.put("t", onTwoKeys(0, 9)...)
	s.compact()
	s.put("t", onTwoKeys(11, 11)...)
	host.Handle(s.subscription("t", o), func(_ context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == "8" {
			return host.Snooze(time.Minute, nil)
		}
		return nil
	})
	s.Start()
	waittest.Until(t, "9 and 11 are acked", func() bool { return s.counters().Acked == 2 })
	s.Stop()

	next := startOn(t, s.Successor(), o, servicetest.Always(nil))
	next.expectRuns(1, "8", 1, "9", 1, "11")
	next.stop(0)
}

func TestCompactedViewIsAckedAgainAfterASeekAndAReconnect(t *testing.T) {
	t.Parallel()
	forEachType(t, ordered, func(t *testing.T, o settings.SubscribeOptions) {
		p := proxy.Start(t, broker.Broker(t).Address())
		s := newService(t, serviceOptions{url: p.URL()})
		s.b.CreateSubscription(s.topic("t"), "retains")
		s.put("t", onTwoKeys(0, 9)...)
		s.compact()
		orders := s.subscription("t", compactedView(o.Type))
		s.Handle(orders, servicetest.Always(nil))
		s.Start()
		s.expectRuns(1, "8", 1, "9")
		s.awaitBacklog(0)

		if err := orders.Seek(t.Context(), host.Earliest()); err != nil {
			t.Fatal(err)
		}
		s.expectRuns(1, "8", 1, "9")
		s.awaitBacklog(0)

		p.CutAt(proxy.ToServer, proxy.Ack, 1, proxy.Before)
		s.put("t", onTwoKeys(10, 10)...)
		s.expectRuns(1, "10", 1, "10")
		s.stop(0)
	})
}

func TestCumulativeAckDoesNotPassAnUnreadableMessage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		payload string
		entries int64
	}{
		"corrupt":         {"bad!", 1},
		"missing a chunk": {"goodbad!", 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := proxy.StartChanging(t, broker.Broker(t).Address(), func(kind int, frame []byte) {
				if kind == proxy.Message && bytes.HasSuffix(frame, []byte("bad!")) {
					frame[len(frame)-1]++
				}
			})
			o := compactedView(settings.TypeExclusive)
			s := newService(t, serviceOptions{url: p.URL()})
			s.put("t", onTwoKeys(0, 9)...)
			s.compact()
			s.putWith(lib.ProducerOptions{DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: 4}, "t", texts(c.payload, "next")...)
			s.Handle(s.subscription("t", o), servicetest.Always(nil))
			s.Start()
			s.expectRuns(1, "8", 1, "9", 1, "next")
			s.stop(c.entries)

			direct := startOn(t, s.Successor(), o, servicetest.Always(nil))
			direct.expectRuns(1, c.payload)
			direct.stop(0)
		})
	}
}

func TestStandbyContinuesTheCompactedViewAtTheUnfinishedMessage(t *testing.T) {
	t.Parallel()
	o := compactedView(settings.TypeFailover)
	first := newService(t, serviceOptions{})
	first.b.CreatePartitioned(first.topic("t"), 1) // the broker assigns the partition to the consumer whose name sorts first
	partition := first.topic("t-partition-0")
	first.put("t", &lib.ProducerMessage{Key: "other", Payload: []byte("finished")})
	first.put("t", onTwoKeys(0, 9)...)
	first.compactTopic(partition)
	o.ConsumerName = "a"
	host.Handle(first.subscription("t", o), func(_ context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == "8" {
			return host.Snooze(time.Minute, nil)
		}
		return nil
	})
	first.Start()
	waittest.Until(t, "all but 8 are acked", func() bool { return first.counters().Acked == 2 })

	o.ConsumerName = "b"
	standby := startService(t, o, servicetest.Always(nil))
	first.b.AwaitConsumers(partition, sub, 2)
	first.put("t", onTwoKeys(11, 11)...)
	waittest.Until(t, "11 is acked", func() bool { return first.counters().Acked == 3 })
	first.Stop()

	standby.expectRuns(1, "8", 1, "9", 1, "11")
	standby.b.AwaitBacklog(partition, sub, 0)
	standby.Stop()
}

func TestCumulativeAckDoesNotPassAMessageThatTwoFailoversSkip(t *testing.T) {
	t.Parallel()
	// The client library hides corrupt entries from readers, but the plugin must still notice if one was skipped.
	for name, corrupt := range map[string]bool{"intact": false, "corrupt": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var p atomic.Pointer[proxy.Proxy]
			p.Store(proxy.StartChanging(t, broker.Broker(t).Address(), func(kind int, frame []byte) {
				switch {
				case kind == proxy.ActiveChange:
					p.Load().Drop(proxy.ToClient, proxy.Message, 1)
				case kind == proxy.Message && corrupt && bytes.HasSuffix(frame, []byte("8")):
					frame[len(frame)-1]++
				}
			}))
			o := compactedView(settings.TypeFailover)
			s := newService(t, serviceOptions{url: p.Load().URL()})
			s.put("t", onTwoKeys(0, 9)...)
			s.compact()
			s.Handle(s.subscription("t", o), servicetest.Always(nil))
			s.Start()
			s.expectRuns(1, "9")
			s.Stop()
			if got := s.b.Backlog(s.topic("t"), sub); got != 9 {
				t.Fatalf("got a backlog of %d, want 9", got)
			}
			s.awaitLog("acks individually", "skipped older messages")

			direct := startOn(t, s.Successor(), o, servicetest.Always(nil))
			direct.expectRuns(1, "8", 1, "9")
			direct.stop(0)
		})
	}
}

// The plugin opens a Pulsar reader to check that no message was skipped. The reader starts with the last
// acked entry, and the plugin must not mistake that entry for a skipped message.
func TestFailoverAcksCumulativelyAfterAGapThatFollowsAnAckedMessage(t *testing.T) {
	t.Parallel()
	for name, producer := range map[string]lib.ProducerOptions{
		"batches": {BatchingMaxMessages: 3},
		"chunks":  {DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := compactedView(settings.TypeFailover)
			s := startService(t, o, servicetest.Always(nil))
			messages := texts("one", "two", "three")
			for _, m := range messages {
				m.Key = string(m.Payload)
			}
			s.putWith(producer, "t", messages...)
			s.expectRuns(1, "one", 1, "two", 1, "three")
			s.stop(0)
			s.put("t", onTwoKeys(0, 9)...)
			s.compact()

			next := startOn(t, s.Successor(), o, servicetest.Always(nil))
			next.expectRuns(1, "8", 1, "9")
			next.stop(0)
		})
	}
}
