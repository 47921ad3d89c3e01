// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
)

// kafkaBroker has a source topic with one group for the service and one for the native client.
// Every node leads a partition of each topic.
type kafkaBroker struct{}

func (kafkaBroker) String() string { return "Kafka" }

func (kafkaBroker) start(t *testing.T, via daemon.Route) nodes {
	return daemons(kafkabroker.StartCluster(t, clusterSize, via))
}

// dialKafka returns a client that looks for a new leader sooner than a default client would.
func dialKafka(urls []string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options,
		kgo.SeedBrokers(urls...), kgo.DisableClientMetrics(), kgo.MetadataMinAge(time.Second), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
}

func (kafkaBroker) create(ctx context.Context, urls []string, t topics) error {
	client, err := dialKafka(urls)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, name := range []string{t.source(), t.destination(serviceTeam), t.destination(bareTeam)} {
		_, err := kadm.NewClient(client).CreateTopic(ctx, keys, clusterSize, nil, name)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	return nil
}

// leader returns the node that coordinates the consumer groups.
func (kafkaBroker) leader(ctx context.Context, urls []string, t topics) (int, error) {
	client, err := dialKafka(urls)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	group := t.group(serviceTeam)
	coordinator := kadm.NewClient(client).FindGroupCoordinators(ctx, group)[group]
	return int(coordinator.NodeID), coordinator.Err
}

// checkReplicas queries every node, because a node that was cut off has stale metadata.
func (kafkaBroker) checkReplicas(ctx context.Context, urls []string, _ topics) error {
	for _, url := range urls {
		if err := checkKafkaNode(ctx, url); err != nil {
			return err
		}
	}
	return nil
}

func checkKafkaNode(ctx context.Context, url string) error {
	client, err := dialKafka([]string{url})
	if err != nil {
		return err
	}
	defer client.Close()
	all, err := kadm.NewClient(client).ListTopicsWithInternal(ctx)
	all.EachPartition(func(p kadm.PartitionDetail) {
		if len(p.ISR) < clusterSize {
			err = fmt.Errorf("partition %d of %s has the in-sync replicas %v", p.Partition, p.Topic, p.ISR)
		}
	})
	return err
}

func (kafkaBroker) dial(url string, t topics) (producer, error) {
	client, err := dialKafka([]string{url})
	if err != nil {
		return producer{}, err
	}
	return producer{close: client.Close, publish: func(ctx context.Context, id int) error {
		key := id % keys
		return client.ProduceSync(ctx, &kgo.Record{Topic: t.source(), Partition: int32(key), Key: payload(key), Value: payload(id)}).FirstErr()
	}}, nil
}

func (kafkaBroker) read(ctx context.Context, url string, t topics, found func(int)) error {
	client, err := dialKafka([]string{url}, kgo.ConsumeTopics(t.destination(serviceTeam)))
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { found(parseID(r.Value)) })
	}
	return ctx.Err()
}

func (kafkaBroker) configure(j job) (object, string, object) {
	return object{"brokers": strings.Join(j.URLs, ",")}, j.Topics.source(), object{"group": j.Topics.group(serviceTeam)}
}

// forward uses the plugin's session timeout. The client's default of 45 s would hide a slow takeover.
func (kafkaBroker) forward(ctx context.Context, j job, forwarded func(int)) error {
	client, err := dialKafka(j.URLs,
		kgo.ConsumeTopics(j.Topics.source()), kgo.ConsumerGroup(j.Topics.group(bareTeam)), kgo.AutoCommitMarks(), kgo.SessionTimeout(15*time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			out := &kgo.Record{Topic: j.Topics.destination(bareTeam), Partition: r.Partition, Value: r.Value}
			client.Produce(ctx, out, func(_ *kgo.Record, err error) {
				if err == nil {
					client.MarkCommitRecords(r)
					forwarded(parseID(r.Value))
				}
			})
		})
	}
	return ctx.Err()
}
