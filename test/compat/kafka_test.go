// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

const (
	kafkaTopic      = "orders"
	kafkaGroup      = "shop"
	kafkaPartitions = 3
)

// kafkaStart is the time from which the recorded consumer group starts reading.
var kafkaStart = time.Date(2026, 1, 31, 8, 0, 0, 250e6, time.UTC)

// kafkaCommit is what a broker stores for a group and a partition.
type kafkaCommit struct {
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Metadata    string `json:"metadata"`
}

func TestKafkaGroupsContinueAtTheirStoredCommits(t *testing.T) {
	each(t, "releases/*/kafka.json", func(t *testing.T, path string) {
		c := newKafkaCluster(t)
		c.store(readKafkaCommits(t, path))
		// Without the commits, each partition would start at its beginning.
		member := c.join("beginning")
		var got []string
		for _, d := range c.firstOfEach(member, kafkaPartitions) {
			got = append(got, string(d.Message.Payload))
		}
		if want := []string{"second", "first", "first"}; !slices.Equal(got, want) {
			t.Errorf("the partitions start at %q, want %q", got, want)
		}
	})
}

// During a rolling deploy, members of an earlier release read today's commits.
func TestKafkaCommitsAreWrittenAsInEarlierReleases(t *testing.T) {
	got := newKafkaCluster(t).leaveCommits()
	each(t, "releases/*/kafka.json", func(t *testing.T, path string) {
		if diff := cmp.Diff(got, readKafkaCommits(t, path)); diff != "" {
			t.Errorf("commits (-got +want):\n%s", diff)
		}
	})
}

func readKafkaCommits(t *testing.T, path string) (commits []kafkaCommit) {
	t.Helper()
	check(t, json.Unmarshal(read(t, path), &commits))
	return commits
}

// kafkaCluster is an in-process broker with one topic. Each partition has the record "old" from
// just before kafkaStart, and then the records "first" and "second".
type kafkaCluster struct {
	*kfake.Cluster
	t      *testing.T
	ctx    context.Context //nolint:containedctx // bounds every wait of the test
	client *kgo.Client
}

func newKafkaCluster(t *testing.T) *kafkaCluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	t.Cleanup(cancel)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(kafkaPartitions, kafkaTopic))
	check(t, err)
	t.Cleanup(cluster.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableClientMetrics())
	check(t, err)
	t.Cleanup(client.Close)

	for partition := range int32(kafkaPartitions) {
		for i, value := range []string{"old", "first", "second"} {
			at := kafkaStart.Add(time.Duration(i-1) * time.Millisecond)
			record := &kgo.Record{Topic: kafkaTopic, Partition: partition, Value: []byte(value), Timestamp: at}
			check(t, client.ProduceSync(ctx, record).FirstErr())
		}
	}
	return &kafkaCluster{Cluster: cluster, t: t, ctx: ctx, client: client}
}

// leaveCommits runs a new consumer group, and returns its commits. It commits an acked offset for partition 0,
// and the start offset for partition 1. Partition 2 has no leader, so its commit records the start time.
func (c *kafkaCluster) leaveCommits() (commits []kafkaCommit) {
	restore := c.removeLeader(2)
	member := c.join(kafkaStart.Format(time.RFC3339Nano))
	first := c.firstOfEach(member, 2)[0]
	member.Settle(c.ctx, []pluginapi.Verdict{{Handle: first.Handle, Kind: core.VerdictAck}})
	check(c.t, member.Close(c.ctx))
	restore()

	fetched, err := kadm.NewClient(c.client).FetchOffsets(c.ctx, kafkaGroup)
	check(c.t, err)
	for _, o := range fetched.Sorted() {
		check(c.t, o.Err)
		commits = append(commits, kafkaCommit{o.Partition, o.At, o.LeaderEpoch, o.Metadata})
	}
	return commits
}

func (c *kafkaCluster) store(commits []kafkaCommit) {
	var offsets kadm.Offsets
	for _, commit := range commits {
		offsets.Add(kadm.Offset{Topic: kafkaTopic, Partition: commit.Partition, At: commit.Offset, LeaderEpoch: commit.LeaderEpoch, Metadata: commit.Metadata})
	}
	check(c.t, kadm.NewClient(c.client).CommitAllOffsets(c.ctx, kafkaGroup, offsets))
}

// removeLeader makes the broker report that a partition has no leader, until restore is called.
func (c *kafkaCluster) removeLeader(partition int32) (restore func()) {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(c.ctx, c.client)
	check(c.t, err)
	for i := range metadata.Topics[0].Partitions {
		if p := &metadata.Topics[0].Partitions[i]; p.Partition == partition {
			p.Leader = -1
			p.ErrorCode = kerr.LeaderNotAvailable.Code
		}
	}
	var restored atomic.Bool
	c.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return metadata, nil, !restored.Load()
	})
	// A client may ask any broker about a leaderless partition, so this broker must deny being its leader.
	c.ControlKey(kmsg.ListOffsets.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		asked := r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions
		refusal := kmsg.ListOffsetsResponseTopicPartition{Partition: partition, ErrorCode: kerr.NotLeaderForPartition.Code}
		response := r.ResponseKind().(*kmsg.ListOffsetsResponse)
		response.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: kafkaTopic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{refusal}}}
		return response, nil, !restored.Load() && len(asked) == 1 && asked[0].Partition == partition
	})
	return func() { restored.Store(true) }
}

// join subscribes today's transport to the topic.
func (c *kafkaCluster) join(start string) pluginapi.Subscription {
	t := c.t
	endpoint := servicetest.Configure(t, kafka.New(), settings.Settings{Brokers: c.ListenAddrs()[0]}, nil, nil)
	conn, err := endpoint.Connect(c.ctx, nil)
	check(t, err)
	t.Cleanup(func() { conn.Close(c.ctx) })
	options, err := pluginapi.EncodeOptions(settings.SubscribeOptions{Group: kafkaGroup, Start: start})
	check(t, err)
	member, err := conn.Subscribe(c.ctx, pluginapi.Registration{ID: 1, Name: kafkaTopic, Options: options})
	check(t, err)
	t.Cleanup(func() { member.Close(c.ctx) })
	return member
}

// firstOfEach waits for the first delivery from each of n partitions, and returns them in partition order.
func (c *kafkaCluster) firstOfEach(member pluginapi.Subscription, n int) (deliveries []pluginapi.Delivery) {
	first := make(map[string]pluginapi.Delivery)
	for len(first) < n {
		batch, err := member.Receive(c.ctx, servicetest.AmpleRoom)
		check(c.t, err)
		for _, d := range batch.Deliveries {
			if _, ok := first[d.Scope]; !ok {
				first[d.Scope] = d
			}
		}
	}
	for _, scope := range slices.Sorted(maps.Keys(first)) {
		deliveries = append(deliveries, first[scope])
	}
	return deliveries
}
