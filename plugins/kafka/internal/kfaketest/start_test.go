// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"cmp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func TestNewGroupFollowsTheStartOption(t *testing.T) {
	t.Parallel()
	for start, want := range map[string]string{"": "old", "beginning": "old", "earliest": "old", "end": "new", "latest": "new"} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1)
			c.produce(0, "old")
			// The first member acks nothing, but commits the group's start position. The second member must begin there.
			c.joinWith(settings.SubscribeOptions{Start: start}).leave()
			c.produce(0, "new")
			c.joinWith(settings.SubscribeOptions{Start: start}).expect(want)
		})
	}
}

func TestAdoptedGroupContinuesAtItsCommit(t *testing.T) {
	t.Parallel()
	for _, start := range []string{"beginning", "end"} {
		t.Run(start, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1)
			c.produce(0, "handled", "waiting")
			c.commit(0, 1)
			m := c.joinWith(settings.SubscribeOptions{Start: start})
			m.expect("waiting")
			m.log.ExpectNoWarnings(t)
		})
	}
}

// librdkafka commits only the partitions that it has read from, so its groups can be partly committed.
func TestStartAppliesToAPartlyCommittedGroupOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		startUncommitted bool
		want             string
		warnings         int
	}{
		"default":           {want: "old", warnings: 1},
		"start_uncommitted": {startUncommitted: true, want: "new"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			c.produce(0, "handled", "waiting")
			c.produce(1, "old")
			c.commit(0, 1)
			m := c.joinWith(settings.SubscribeOptions{Start: "end", StartUncommitted: tt.startUncommitted})
			c.produce(1, "new")
			if got := m.firstOfEach(2); got[0] != "waiting" || got[1] != tt.want {
				t.Errorf("the partitions start at %q, want waiting and %s", got, tt.want)
			}
			if got := m.log.Lines("WARN", "start_uncommitted", "partitions=[1]"); len(got) != tt.warnings {
				t.Errorf("got the warnings %q, want %d", got, tt.warnings)
			}
		})
	}
}

// firstOfEach returns the first payload of each of n partitions.
func (m *member) firstOfEach(n int) []string {
	m.c.t.Helper()
	first := make([]string, n)
	for slices.Contains(first, "") {
		d := m.next(servicetest.AmpleRoom)
		id := partitionOf(d)
		first[id] = cmp.Or(first[id], string(d.Message.Payload))
	}
	return first
}

// removeLeader makes the broker report that a partition has no leader, until restore is called.
func (c *cluster) removeLeader(partition int32) (restore func()) {
	c.t.Helper()
	request := kmsg.NewPtrMetadataRequest()
	metadata, err := request.RequestWith(c.ctx, c.client)
	c.must(err)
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
	return func() { restored.Store(true) }
}

func TestLeaderlessPartitionStartsAtTheEndWhileTheOthersRun(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ temporary, restart bool }{
		"group":           {},
		"restarted group": {restart: true},
		"temporary":       {temporary: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 2)
			old := &kgo.Record{Topic: topic, Partition: 1, Value: []byte("old"), Timestamp: time.Now().Add(-time.Hour)}
			c.must(c.client.ProduceSync(c.ctx, old).FirstErr())
			restore := c.removeLeader(1)
			options := settings.SubscribeOptions{Start: "end", Temporary: tt.temporary}
			m := c.joinWith(options)
			m.awaitLog("no leader", "partitions=[1]")
			c.produce(0, "other")
			m.ack(m.expect("other"))

			if tt.restart {
				m.leave()
			}
			restore()
			c.produce(1, "new")
			if tt.restart {
				m = c.joinWith(options)
			}
			m.expect("new")
		})
	}
}
