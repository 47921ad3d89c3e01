// SPDX-License-Identifier: Apache-2.0

// Package kfaketest tests the Kafka transport against kfake, franz-go's in-process broker. The
// tests need no Java, so they have no integration tag.
//
// They have their own package because go mod tidy follows the tests of every package that a
// program imports. A service that links the transport in would get kfake in its go.sum.
package kfaketest

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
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

func TestMain(m *testing.M) {
	// The tests mostly wait for heartbeats, so more of them can run at once than there are cores.
	os.Args = slices.Insert(os.Args, 1, "-test.parallel=16")
	leaktest.Main(m)
}

// cluster is a fake broker on loopback with one topic, and a plain Kafka client to inspect it.
type cluster struct {
	*kfake.Cluster
	t      *testing.T
	ctx    context.Context //nolint:containedctx // bounds every wait of the test
	client *kgo.Client
	admin  *kadm.Client
}

// newCluster starts a broker that stops when the test ends.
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

func (c *cluster) produce(partition int32, values ...string) {
	c.t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
	}
	c.must(c.client.ProduceSync(c.ctx, records...).FirstErr())
}

// commit commits an offset for the group, as an earlier consumer would have.
func (c *cluster) commit(partition int32, offset int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, partition, offset, -1)
	c.must(c.admin.CommitAllOffsets(c.ctx, group, offsets))
}

// committed returns the group's committed offset for a partition, or -1 if there is none.
func (c *cluster) committed(partition int32) int64 {
	if info := c.GroupInfo(group); info != nil {
		if commit, ok := info.Commits[topic][partition]; ok {
			return commit.Offset
		}
	}
	return -1
}

func (c *cluster) awaitCommit(partition int32, offset int64) {
	c.t.Helper()
	waittest.Until(c.t, fmt.Sprint("the commit is ", offset), func() bool { return c.committed(partition) == offset })
}

func (c *cluster) settings() settings.Settings {
	return settings.Settings{Brokers: c.ListenAddrs()[0], SessionTimeout: core.Duration(sessionTimeout)}
}

// connect opens a transport connection that is closed when the test ends.
func (c *cluster) connect(s settings.Settings, log *logtest.Log) pluginapi.Conn {
	c.t.Helper()
	conn, err := servicetest.Configure(c.t, kafka.New(), s, nil, log).Connect(c.ctx, nil)
	c.must(err)
	c.t.Cleanup(func() { conn.Close(c.ctx) })
	return conn
}

// stored returns the number of records in the topic.
func (c *cluster) stored() (n int64) {
	c.t.Helper()
	ends, err := c.admin.ListEndOffsets(c.ctx, topic)
	c.must(err)
	ends.Each(func(end kadm.ListedOffset) { n += end.Offset })
	return n
}

// member is a transport subscription that the test drives directly, in place of a host.
type member struct {
	c          *cluster
	sub        pluginapi.Subscription
	leave      func()
	log        *logtest.Log
	deliveries []pluginapi.Delivery // deliveries that were received but not yet returned by the method next
	voids      []pluginapi.Void     // every Void received so far
}

// join adds a member with its own connection, as a new replica does.
func (c *cluster) join() *member {
	c.t.Helper()
	return c.joinWith(settings.SubscribeOptions{})
}

func (c *cluster) joinWith(o settings.SubscribeOptions) *member {
	c.t.Helper()
	return c.joinAs(c.settings(), o)
}

func (c *cluster) joinAs(s settings.Settings, o settings.SubscribeOptions) *member {
	c.t.Helper()
	m := &member{c: c, log: new(logtest.Log)}
	conn := c.connect(s, m.log)
	o.Group = group
	options, err := pluginapi.EncodeOptions(o)
	c.must(err)
	m.sub, err = conn.Subscribe(c.ctx, pluginapi.Registration{ID: 1, Name: topic, Options: options})
	c.must(err)
	m.leave = sync.OnceFunc(func() { m.sub.Close(c.ctx) })
	c.t.Cleanup(m.leave)
	if !o.Temporary {
		m.awaitLog("joined the group")
	}
	return m
}

func (m *member) awaitLog(words ...string) {
	m.c.t.Helper()
	waittest.Until(m.c.t, fmt.Sprint("the log has ", words), func() bool { return len(m.log.Lines(words...)) > 0 })
}

// next returns the next delivery. If none is buffered, it calls Receive with the given Room.
func (m *member) next(room pluginapi.Room) pluginapi.Delivery {
	t := m.c.t
	t.Helper()
	for len(m.deliveries) == 0 {
		batch, err := m.sub.Receive(m.c.ctx, room)
		if err != nil {
			t.Fatalf("receive: %v\n%s", err, m.log)
		}
		m.deliveries = append(m.deliveries, batch.Deliveries...)
		m.voids = append(m.voids, batch.Voids...)
	}
	d := m.deliveries[0]
	m.deliveries = m.deliveries[1:]
	return d
}

// expect takes the next delivery and checks its payload.
func (m *member) expect(payload string) pluginapi.Delivery {
	t := m.c.t
	t.Helper()
	d := m.next(servicetest.AmpleRoom)
	if got := string(d.Message.Payload); got != payload {
		t.Fatalf("got the delivery %q, want %q\n%s", got, payload, m.log)
	}
	return d
}

func (m *member) ack(d pluginapi.Delivery) {
	m.sub.Settle(m.c.ctx, []pluginapi.Verdict{{Handle: d.Handle, Kind: core.VerdictAck}})
}

func partitionOf(d pluginapi.Delivery) int {
	id, _ := strconv.Atoi(path.Base(d.Scope))
	return id
}
