// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func TestShutdownCommitsUpToTheFirstUnackedRecordAndLeavesTheGroup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.produce(0, "a", "b", "c")
	m := c.join()
	m.ack(m.expect("a"))
	c.awaitCommit(0, 1)
	m.ack(m.expect("b"))
	m.expect("c")
	m.leave()
	if got, members := c.committed(0), c.GroupInfo(group).Members; got != 2 || len(members) != 0 {
		t.Errorf("got the commit %d and %d members, want 2 and none", got, len(members))
	}
	c.join().expect("c")
}

func TestFailedCommitIsRepeatedWithoutAnotherAck(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.produce(0, "a")
	m := c.join()
	c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Err: kerr.RebalanceInProgress, Count: 2})
	m.ack(m.expect("a"))
	c.awaitCommit(0, 1)
}

func TestRebalanceCommitsAcksAndIgnoresLateOnes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	first := c.join()
	c.produce(0, "done", "open")
	first.ack(first.expect("done"))
	open0 := first.expect("open")
	c.produce(1, "done", "open")
	first.ack(first.expect("done"))
	open1 := first.expect("open")

	moved := c.join().expect("open")
	first.ack(open0)
	first.ack(open1)
	first.leave()
	want := [2]int64{2, 2}
	want[partitionOf(moved)] = 1
	if got := [2]int64{c.committed(0), c.committed(1)}; got != want {
		t.Errorf("got the commits %v after %s moved, want %v", got, moved.Scope, want)
	}
}

func TestCommitIntervalKeepsToTheRateThatEventHubsAllows(t *testing.T) {
	t.Parallel()
	const minGap = time.Second / 4
	c := newCluster(t, 1)
	c.produce(0, "a", "b", "c")
	m := c.joinAs(c.eventHubsSettings(), settings.SubscribeOptions{})
	var previous time.Time
	c.ControlKey(kmsg.OffsetCommit.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if gap := time.Since(previous); gap < minGap {
			t.Errorf("got two commits within %v", gap)
		}
		previous = time.Now()
		return nil, nil, false
	})
	for i, payload := range []string{"a", "b", "c"} {
		m.ack(m.expect(payload))
		c.awaitCommit(0, int64(i+1))
	}
}
