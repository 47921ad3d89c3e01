// SPDX-License-Identifier: Apache-2.0

//go:build integration

package kafka_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// The service takes over another program's consumer group. When that program returns, the service commits its
// offsets before it gives partitions back.
func TestAGroupOfAnotherProgramIsJoinedAndHandedBack(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		protocol    kgo.Opt
		rebalancing string // the group's state during a rebalance, which depends on the protocol
	}{
		"range":   {kgo.Balancers(kgo.RangeBalancer()), "PreparingRebalance"},
		"KIP-848": {kgo.ServerSideBalancer(), "Reconciling"},
	} {
		t.Run(name, func(t *testing.T) {
			f := setup(t, 2)
			// joinOther adds the other program's consumer. The channel receives the committed offset of the first
			// partition that this consumer is assigned.
			joinOther := func() (*kgo.Client, <-chan int64) {
				found := make(chan int64, 1)
				assigned := func(_ context.Context, _ *kgo.Client, gained map[string][]int32) {
					if ids := gained[f.name]; len(ids) > 0 && len(found) == 0 {
						found <- f.committed(ids[0])
					}
				}
				return f.newClient(tt.protocol, kgo.ConsumerGroup(f.name), kgo.ConsumeTopics(f.name), kgo.DisableAutoCommit(), kgo.OnPartitionsAssigned(assigned)), found
			}
			other, found := joinOther()
			waittest.Receive(t, found)

			s, e := f.service()
			finish := make(chan struct{})
			s.Handle(inGroup(e, f.name), func(*host.Message[[]byte]) error {
				<-finish
				return nil
			}, host.Workers(2))
			s.Start()
			other.Close()
			f.awaitState("Stable", 1)
			for id := range int32(2) {
				f.produce(id, strconv.Itoa(int(id)))
			}
			s.AwaitStarted(2)

			_, found = joinOther()
			f.awaitState(tt.rebalancing, 2)
			close(finish)
			if got := waittest.Receive(t, found); got != 1 {
				t.Errorf("the other program found the commit %d, want 1", got)
			}
			s.Stop()
		})
	}
}

// awaitState waits until the group, classic or KIP-848, has the given state and number of members.
func (f *fixture) awaitState(state string, members int) {
	f.Helper()
	waittest.Until(f, "the group is "+state, func() bool {
		groups, _ := f.admin.DescribeConsumerGroups(f.ctx, f.name)
		modern, classic := groups[f.name], f.group()
		return modern.State == state && len(modern.Members) == members || classic.State == state && len(classic.Members) == members
	})
}

// For a partition without a leader, a new group commits a start time instead of an offset. Kafka must preserve it.
func TestBrokerKeepsACommittedStartTime(t *testing.T) {
	f := setup(t, 1)
	at := time.Now().Add(-time.Minute)
	f.must(f.client.ProduceSync(f.ctx, &kgo.Record{Value: []byte("old"), Timestamp: at.Add(-time.Hour)}, &kgo.Record{Value: []byte("new")}).FirstErr())
	var commits kadm.Offsets
	commits.Add(kadm.Offset{Topic: f.name, At: -1, LeaderEpoch: -1, Metadata: "longshore starts at " + at.Format(time.RFC3339Nano)})
	f.must(f.admin.CommitAllOffsets(f.ctx, f.name, commits))
	f.connect().subscribeWith(settings.SubscribeOptions{Start: "end"}).expect("new")
}
