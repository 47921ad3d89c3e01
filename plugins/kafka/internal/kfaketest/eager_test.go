// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// joinWithRange adds another program's consumer, which supports only the range assignor. It never polls,
// so the committed offsets show where it would start.
func (c *cluster) joinWithRange(options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(c.ListenAddrs()...), kgo.DisableClientMetrics(), kgo.DisableAutoCommit(),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(sessionTimeout), kgo.HeartbeatInterval(100*time.Millisecond),
	)...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) awaitGroup(members int, assignor string) {
	c.t.Helper()
	waittest.Until(c.t, "the group is stable under "+assignor, func() bool {
		groups, _ := c.admin.DescribeGroups(c.ctx, group)
		g := groups[group]
		return g.State == "Stable" && len(g.Members) == members && g.Protocol == assignor
	})
}

func TestGroupMigratesFromRangeToCooperativeMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.produce(0, "a")
	c.produce(1, "a")
	old := c.joinWithRange()
	c.awaitGroup(1, "range")
	first := c.join()
	first.ack(first.expect("a"))

	old.Close()
	first.ack(first.expect("a"))
	c.awaitGroup(1, "cooperative-sticky")
	second := c.join()
	if lines := second.log.Lines("pauses all"); len(lines) > 0 {
		t.Errorf("a later member is not cooperative: %s", lines)
	}
	first.leave()
	c.produce(0, "b")
	second.expect("b")
}

// When a migration is rolled back, the group returns from cooperative-sticky to range.
func TestRangeMemberGetsAPartitionOnlyAfterItsHandlerAndCommit(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	old := c.joinWithRange()
	c.awaitGroup(1, "range")
	started, finish := make(chan struct{}, 2), make(chan struct{})
	c.replica(func(context.Context, string) error {
		started <- struct{}{}
		<-finish
		return nil
	})
	old.Close()
	c.awaitGroup(1, "cooperative-sticky")
	c.produce(0, "a1")
	c.produce(1, "b1")
	waittest.Receive(t, started)
	waittest.Receive(t, started)

	commitsAtAssignment := make(chan [2]int64, 1)
	c.joinWithRange(kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
		select {
		case commitsAtAssignment <- [2]int64{c.committed(0), c.committed(1)}:
		default:
		}
	}))
	c.awaitRequests(kmsg.Heartbeat, 3) // after three heartbeats, the replica has learned of the rebalance
	close(finish)
	if got := waittest.Receive(t, commitsAtAssignment); got != [2]int64{1, 1} {
		t.Errorf("got the commits %v when the partition moved, want both records committed", got)
	}
}
