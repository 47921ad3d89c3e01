// SPDX-License-Identifier: Apache-2.0

// Package kfaketest tests the Kafka transport against kfake, franz-go's in-process broker. The
// tests need no Java, so they run in the default tier.
//
// They have their own package because go mod tidy follows the tests of every package that a
// program imports. A service that links the transport in would get kfake in its go.sum.
package kfaketest

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

const (
	topic = "orders"
	group = "shop"
	// sessionTimeout outlasts any test, so that a pause on a busy machine evicts no member.
	sessionTimeout = 2 * waittest.Timeout
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// cluster is one fake broker on loopback with one topic, and a bare client to look at it.
type cluster struct {
	*kfake.Cluster
	t      *testing.T
	ctx    context.Context //nolint:containedctx // bounds every wait of the test
	client *kgo.Client
	admin  *kadm.Client
}

// newCluster starts a broker that ends with the test.
func newCluster(t *testing.T, partitions int32) *cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	t.Cleanup(cancel)
	c := &cluster{t: t, ctx: ctx}
	var err error
	c.Cluster, err = kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, topic), kfake.GroupMaxSessionTimeout(sessionTimeout))
	c.must(err)
	t.Cleanup(c.Close)
	c.client, err = kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableClientMetrics())
	c.must(err)
	t.Cleanup(c.client.Close)
	c.admin = kadm.NewClient(c.client)
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) produce(partition int32, value string) {
	c.t.Helper()
	record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}
	c.must(c.client.ProduceSync(c.ctx, record).FirstErr())
}

// member is a subscription of the transport in the group. The test takes the host's part.
type member struct {
	c          *cluster
	sub        pluginapi.Subscription
	log        *servicetest.Log
	deliveries []pluginapi.Delivery // received, and not taken yet
	voids      []pluginapi.Void     // all that were received
}

// join adds a member with its own connection, as a new replica does.
func (c *cluster) join() *member {
	c.t.Helper()
	m := &member{c: c, log: new(servicetest.Log)}
	set := settings.Settings{Brokers: c.ListenAddrs()[0], SessionTimeout: core.Duration(sessionTimeout)}
	conn, err := servicetest.Configure(c.t, kafka.New(), set, nil, m.log).Connect(c.ctx, nil)
	c.must(err)
	c.t.Cleanup(func() { conn.Close(c.ctx) })
	options, err := pluginapi.EncodeOptions(settings.SubscribeOptions{Group: group})
	c.must(err)
	m.sub, err = conn.Subscribe(c.ctx, pluginapi.Registration{ID: 1, Name: topic, Options: options})
	c.must(err)
	c.t.Cleanup(func() { m.sub.Close(c.ctx) })
	return m
}

// expect takes the next delivery and checks its payload.
func (m *member) expect(payload string) pluginapi.Delivery {
	t := m.c.t
	t.Helper()
	for len(m.deliveries) == 0 {
		batch, err := m.sub.Receive(m.c.ctx, servicetest.AmpleRoom)
		if err != nil {
			t.Fatalf("receive %q: %v\n%s", payload, err, m.log)
		}
		m.deliveries = append(m.deliveries, batch.Deliveries...)
		m.voids = append(m.voids, batch.Voids...)
	}
	d := m.deliveries[0]
	m.deliveries = m.deliveries[1:]
	if got := string(d.Message.Payload); got != payload {
		t.Fatalf("got the delivery %q, want %q\n%s", got, payload, m.log)
	}
	return d
}
