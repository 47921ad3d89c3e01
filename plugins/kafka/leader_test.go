// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

func TestConsumerFollowsANewLeaderWithoutAFetchError(t *testing.T) {
	t.Parallel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	connect := func() *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.MetadataMaxAge(time.Hour), kgo.DisableClientMetrics())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	c := &consumer{session: &session{client: connect()}, client: connect(), sub: new(driver.Subscription)}
	c.sub.Name = "orders"
	c.client.PauseFetchTopics("orders") // pause fetching, so that no fetch error can reveal the new leader
	c.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(0)}})
	knowsLeader := func() bool {
		leader, _, _ := c.client.PartitionLeader("orders", 0)
		return leader == cluster.LeaderFor("orders", 0)
	}
	waittest.Until(t, "the client knows the first leader", knowsLeader)

	if err := cluster.MoveTopicPartition("orders", 0, 1-cluster.LeaderFor("orders", 0)); err != nil {
		t.Fatal(err)
	}
	moved, err := c.session.describe(t.Context(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	c.followLeaders(moved)
	waittest.Until(t, "the client knows the second leader", knowsLeader)
}
