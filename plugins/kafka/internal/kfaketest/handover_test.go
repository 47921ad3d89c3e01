// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// replica starts a host that handles each key's records in order. A payload's first letter is its key.
func (c *cluster) replica(handle func(ctx context.Context, value string) error) *servicetest.Service {
	c.t.Helper()
	s := servicetest.New(c.t)
	sub := s.Endpoint("in", host.Plugin{InProcess: kafka.New()}, c.settings()).Subscription(topic, host.Options(settings.SubscribeOptions{Group: group}))
	firstLetter := func(m core.Message) string { return string(m.Payload[:1]) }
	host.Handle(sub, func(ctx context.Context, m *host.Message[[]byte]) error {
		return handle(ctx, string(m.Value))
	}, host.Workers(4), host.ByKeyFunc(firstLetter), host.KeepOrder())
	s.Start()
	c.t.Cleanup(s.Stop)
	return s
}

// writes is a log, shared by the replicas, to which each handler appends when it finishes.
type writes struct{ logtest.Log }

func (w *writes) add(value string) { _, _ = w.Write([]byte(value + "\n")) }

func (w *writes) await(t *testing.T, value string) {
	t.Helper()
	waittest.Until(t, value+" is written", func() bool { return len(w.Lines(value)) > 0 })
}

func TestScaleOutWaitsForTheRunningHandlerWhileOtherPartitionsContinue(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	var written writes
	started, finish := make(chan string, 2), make(chan struct{})
	c.produce(0, "a1")
	c.produce(1, "b1")
	c.replica(func(_ context.Context, value string) error {
		if value == "a1" || value == "b1" {
			started <- value
			<-finish
		}
		written.add(value + " first")
		return nil
	})
	<-started
	<-started
	c.produce(0, "a2")
	c.produce(1, "b2")

	c.replica(func(_ context.Context, value string) error {
		written.add(value + " second")
		return nil
	})
	// The second replica has joined, so the first is giving up a partition. Let six heartbeats pass while the
	// handover waits for the blocked handler.
	c.awaitRequests(kmsg.Heartbeat, 6)
	c.produce(0, "x1")
	c.produce(1, "y1")
	waittest.Until(t, "the partition that stays is read", func() bool { return len(written.Lines("1 first")) > 0 })
	if got := written.Lines(); len(got) != 1 {
		t.Fatalf("got %q during the handover, want one record of the partition that stays", got)
	}

	close(finish)
	for _, value := range []string{"a2", "b2", "x1", "y1"} {
		written.await(t, value)
	}
	got := written.Lines()
	if len(got) != 6 || len(written.Lines("second")) != 2 {
		t.Errorf("got %q, want each record once, and two of them from the second replica", got)
	}
	for _, key := range []string{"a", "b"} {
		versions := slices.DeleteFunc(slices.Clone(got), func(line string) bool { return line[:1] != key })
		if !slices.IsSorted(versions) {
			t.Errorf("got the order %q", versions)
		}
	}
}

// awaitRequests waits until the broker has received n more requests of the given type.
func (c *cluster) awaitRequests(key kmsg.Key, n int) {
	c.t.Helper()
	done := make(chan struct{})
	c.ControlKey(key.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		n--
		if n == 0 {
			c.DropControl()
			close(done)
		}
		return nil, nil, false
	})
	select {
	case <-done:
	case <-c.ctx.Done():
		c.t.Fatalf("the broker got no more %s requests", key.Name())
	}
}

func TestEvictedReplicaCancelsItsHandlerAndStartsAgainFromTheCommit(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	var written writes
	started := make(chan struct{})
	c.produce(0, "a1")
	c.produce(0, "a2")
	first := true
	c.replica(func(ctx context.Context, value string) error {
		if first {
			first = false
			close(started)
			<-ctx.Done()
			if errors.Is(context.Cause(ctx), host.ErrReassigned) {
				written.add("cancelled")
			}
			return ctx.Err()
		}
		written.add(value)
		return nil
	})
	<-started
	c.evict()
	written.await(t, "a2")
	servicetest.Expect(t, "handlers", written.Lines(), "cancelled\n", "a1\n", "a2\n")
}

func (c *cluster) evict() {
	c.t.Helper()
	groups, err := c.admin.DescribeGroups(c.ctx, group)
	c.must(err)
	left, err := c.admin.LeaveGroup(c.ctx, kadm.LeaveGroup(group).InstanceIDs(*groups[group].Members[0].InstanceID))
	c.must(err)
	c.must(left.Error())
}

// A replica that resumes after a long pause still has prefetched records, and may have been evicted meanwhile.
func TestPrefetchedRecordWaitsUntilTheGroupAcceptsAHeartbeat(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	var written writes
	accept := make(chan struct{})
	c.ControlKey(kmsg.Heartbeat.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		select {
		case <-accept:
			return nil, nil, false
		default:
			response := r.ResponseKind().(*kmsg.HeartbeatResponse)
			response.ErrorCode = kerr.UnknownMemberID.Code
			return response, nil, true
		}
	})
	c.produce(0, "a1")
	s := c.replica(func(_ context.Context, value string) error {
		written.add(value)
		return nil
	})
	s.Eventually("the record waits", func() bool { return s.Log.CountCode("L-REASSIGN") > 0 })
	if got := written.Lines(); len(got) > 0 {
		t.Fatalf("got %q without a confirmation", got)
	}
	close(accept)
	written.await(t, "a1")
}
