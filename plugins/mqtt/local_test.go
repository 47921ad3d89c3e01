// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// localService returns a host with a persistent session at b, and a journal unless its path is empty.
func localService(t *testing.T, b *mosquitto.Broker, client, journalPath string) (*servicetest.Service, *host.Endpoint) {
	t.Helper()
	var opts []host.Option
	if journalPath != "" {
		j, err := journal.Open(journalPath)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = j.Close() })
		opts = append(opts, host.WithJournal(j))
	}
	s := servicetest.New(t, opts...)
	return s, s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, persistent(settingsFor(b.URL(), b.Name(client))))
}

func TestLocalRetriesDoNotReachOtherSubscribers(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	orders := b.Name("orders")
	var services []*servicetest.Service
	for client, journalPath := range map[string]string{"stored": filepath.Join(t.TempDir(), "retries.db"), "in-place": ""} {
		s, in := localService(t, b, client, journalPath)
		s.Handle(in.Subscription(orders), servicetest.Always(errors.New("out of stock")),
			host.LocalRetries(), host.MaxAttempts(3), host.DeadLetterTo(in.To(b.Name("dead"))))
		s.Start()
		services = append(services, s)
	}
	bystander, dead := b.Subscribe(1, []string{"orders"}), b.Subscribe(1, []string{"dead"})

	b.Publish(mosquitto.Message{Topic: "orders", Payload: []byte("x"), QoS: 1})
	dead.Messages(len(services))
	for _, s := range services {
		servicetest.Expect(t, "runs", s.AwaitRuns(3), orders+" 1 x", orders+" 2 x", orders+" 3 x")
		s.Stop()
	}
	servicetest.Expect(t, "messages on the topic", bystander.Drain(), "orders x")
	servicetest.Expect(t, "further dead letters", dead.Drain())
}

func TestWildcardWithJournalRetriesUnderOriginalTopic(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	topic, path := b.Name("sensors/7"), filepath.Join(t.TempDir(), "retries.db")
	s, in := localService(t, b, clientID, path)
	s.Handle(in.Subscription(b.Name("sensors/+"), host.Options(settings.SubscribeOptions{Filter: true})),
		servicetest.Always(errors.New("no reading")), host.MaxAttempts(3), host.StoreDeadLetters())
	s.Start()
	b.Publish(mosquitto.Message{Topic: "sensors/7", Payload: []byte("x"), QoS: 1})
	servicetest.Expect(t, "runs", s.AwaitRuns(3), topic+" 1 x", topic+" 2 x", topic+" 3 x")
	s.Stop()

	admin, err := journal.OpenAdmin(path)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	letters, err := admin.DeadLetters(t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 10})
	if err != nil || len(letters) != 1 || letters[0].Message.Name != topic {
		t.Errorf("got dead letters %+v, %v; want one with topic %s", letters, err, topic)
	}
}
