// SPDX-License-Identifier: Apache-2.0

//go:build integration

package inprocess

import (
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/nats"
)

// topics manages a broker's topics with the broker's native client.
type topics struct {
	plugin   host.Plugin
	settings values
	create   func(name string)
	remove   func(name string)
	send     func(name, payload string)
	count    func(name string) int
	read     func(name string, n int) (payloads []string) // returns a topic's first n payloads
}

func kafkaTopics(t *testing.T) topics {
	ctx, address := t.Context(), strings.TrimPrefix(daemon.Start(t, kafkabroker.Config{}.Setup).URL, "kafka://")
	client, err := kgo.NewClient(kgo.SeedBrokers(address))
	succeed(t, err)
	t.Cleanup(client.Close)
	admin := kadm.NewClient(client)
	return topics{
		plugin: host.Plugin{InProcess: kafka.New()}, settings: values{"brokers": address},
		create: func(name string) {
			_, err := admin.CreateTopic(ctx, 1, 1, nil, name)
			succeed(t, err)
		},
		remove: func(name string) {
			_, err := admin.DeleteTopic(ctx, name)
			succeed(t, err)
			waittest.Until(t, "the broker forgets the topic", func() bool {
				all, err := admin.ListTopics(ctx)
				return err == nil && !all.Has(name)
			})
		},
		send: func(name, payload string) { client.Produce(ctx, &kgo.Record{Topic: name, Value: []byte(payload)}, nil) },
		count: func(name string) int {
			offsets, _ := admin.ListEndOffsets(ctx, name) // a new topic may have no leader yet
			end, _ := offsets.Lookup(name, 0)
			return int(end.Offset)
		},
		read: func(name string, n int) (payloads []string) {
			reader, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(name))
			succeed(t, err)
			defer reader.Close()
			ctx, cancel := context.WithTimeout(ctx, waittest.Timeout)
			defer cancel()
			for len(payloads) < n {
				for _, r := range reader.PollRecords(ctx, n-len(payloads)).Records() {
					payloads = append(payloads, string(r.Value))
				}
				succeed(t, ctx.Err())
			}
			return payloads
		},
	}
}

func natsTopics(t *testing.T) topics {
	ctx, url := t.Context(), daemon.Start(t, natsbroker.Config{}.Setup).URL
	conn, err := natsgo.Connect(url, natsgo.Timeout(waittest.Timeout))
	succeed(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(waittest.Timeout))
	succeed(t, err)
	return topics{
		plugin: host.Plugin{InProcess: nats.New()}, settings: values{"url": url},
		create: func(name string) {
			_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{name}})
			succeed(t, err)
		},
		remove: func(name string) { succeed(t, js.DeleteStream(ctx, name)) },
		send:   func(name, payload string) { succeed(t, conn.Publish(name, []byte(payload))) },
		count: func(name string) int {
			stream, err := js.Stream(ctx, name)
			succeed(t, err)
			return int(stream.CachedInfo().State.Msgs)
		},
		read: func(name string, n int) (payloads []string) {
			stream, err := js.Stream(ctx, name)
			succeed(t, err)
			for i := range uint64(n) {
				m, err := stream.GetMsg(ctx, i+1)
				succeed(t, err)
				payloads = append(payloads, string(m.Data))
			}
			return payloads
		},
	}
}

// Each case sends enough messages to stall the transport if those for the deleted topic were left unacked.
func TestMessagesContinueBesideADeletedTopicAndNoneIsDropped(t *testing.T) {
	t.Parallel()
	const total = 6000
	for name, tt := range map[string]struct {
		start func(*testing.T) topics
		every int // one message in this many needs the deleted topic
	}{
		"Kafka": {kafkaTopics, total},
		"NATS":  {natsTopics, 5},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broker, failing := tt.start(t), total/tt.every
			for _, topic := range []string{"orders", "healthy", "deleted"} {
				broker.create(topic)
			}
			j, err := journal.Open(filepath.Join(t.TempDir(), "journal.db"))
			succeed(t, err)
			defer j.Close()
			var log logtest.Log
			h := host.New(host.WithJournal(j), host.WithLogger(log.Logger()))
			bus := h.Endpoint("bus", broker.plugin, broker.settings)
			healthy, deleted := host.To[[]byte](h, bus.To("healthy")), host.To[[]byte](h, bus.To("deleted"))
			host.Handle(bus.Subscription("orders", host.Options(values{"group": "g"})), func(_ context.Context, m *host.Message[[]byte]) error {
				if n, _ := strconv.Atoi(string(m.Value)); n%tt.every == 0 {
					return deleted.PublishWith(m, m.Value)
				}
				return healthy.PublishWith(m, m.Value)
			}, host.Publishes(healthy, deleted), host.MaxAttempts(1))
			stop, err := hosttest.Serve(h)
			succeed(t, err)
			defer stop()

			broker.remove("deleted")
			for n := range total {
				broker.send("orders", strconv.Itoa(n))
			}
			waittest.Count(t, "messages in the journal", failing, func() int { return h.Health().Waiting })
			waittest.Count(t, "messages in the healthy topic", total-failing, func() int { return broker.count("healthy") })
			broker.create("deleted")
			waittest.Until(t, "the journal is empty", func() bool { return h.Health().Waiting == 0 })
			stored := broker.read("deleted", broker.count("deleted"))
			slices.Sort(stored)
			distinct := len(slices.Compact(stored))
			if distinct != failing {
				t.Errorf("got %d distinct messages in the recreated topic, want %d", distinct, failing)
			}
			// If the server stalls for ten seconds, a ping times out. The publishes in flight are then sent again.
			reconnected := len(log.Lines("WARN", "no connection")) > 0
			if duplicates := len(stored) - distinct; duplicates > 0 && !reconnected {
				t.Errorf("got %d duplicates without a lost connection; the warnings are %q", duplicates, log.Lines("WARN"))
			}
			if blamed := log.Lines("L-ERR"); len(blamed) > 0 {
				t.Errorf("got %q, want no failed attempt", blamed)
			}
		})
	}
}
