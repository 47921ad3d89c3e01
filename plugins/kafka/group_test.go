// SPDX-License-Identifier: Apache-2.0

//go:build integration

package kafka_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func TestCommitsStopAtAnUnfinishedRecordAndShutdownLeavesTheGroup(t *testing.T) {
	f := setup(t, 1)
	f.produce(0, "a", "b", "c", "d")
	r := f.connect().subscribe()
	ds := r.expect("a", "b", "c", "d")
	r.ack(ds[0])
	f.awaitCommit(0, 1)
	r.ack(ds[3], ds[1])
	r.close()
	if got, members := f.committed(0), f.group().Members; got != 2 || len(members) != 0 {
		t.Errorf("got the commit %d and %d members, want 2 and none", got, len(members))
	}
	r.subscribe().expect("c", "d")
}

func TestARebalanceCommitsAcksAndIgnoresLateOnes(t *testing.T) {
	f := setup(t, 2)
	f.produce(0, "done", "open")
	f.produce(1, "done", "open")
	first := f.connect().subscribe()
	ds := first.expect("done", "open", "done", "open")
	first.ack(ds[0], ds[2])

	second := f.connect().subscribe()
	moved := second.expect("open")[0].Scope
	first.ack(ds[1], ds[3])
	if void := first.awaitVoid(); void.Scope != moved || !void.Returns || len(first.voids) > 1 {
		t.Errorf("got the voids %+v, want one for %s", first.voids, moved)
	}
	first.close()
	for i, scope := range []string{ds[0].Scope, ds[2].Scope} {
		want := int64(2)
		if scope == moved {
			want = 1
		}
		if got := f.committed(int32(i)); got != want {
			t.Errorf("%s: got the commit %d, want %d", scope, got, want)
		}
	}
}

func TestOneGroupReadsTwoTopics(t *testing.T) {
	f := setup(t, 1)
	other := f.name + "-other"
	f.create(other, 1, nil)
	e := f.connect()
	first := e.subscribe()
	second, err := e.trySubscribe(other, settings.SubscribeOptions{Start: "end"})
	f.must(err)
	e.awaitUp()
	e.publish(servicetest.Message(f.name, "a"), servicetest.Message(other, "b"))
	second.expect("b")
	second.close()
	first.ack(first.expect("a")...)
	f.awaitCommit(0, 1)
}

// killMember simulates a killed process: it adds a member to the group that then stops responding
// without leaving.
func (f *fixture) killMember(instanceID string) {
	joined := make(chan struct{}, 1)
	client := f.newClient(kgo.ConsumerGroup(f.name), kgo.ConsumeTopics(f.name), kgo.InstanceID(instanceID), kgo.SessionTimeout(10*time.Minute),
		kgo.RebalanceTimeout(10*time.Minute), kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) {
			select {
			case joined <- struct{}{}:
			default:
			}
		}))
	waittest.Receive(f, joined)
	client.Close()
}

func TestARestartedPluginDoesNotWaitForItsOldSession(t *testing.T) {
	f := setup(t, 1)
	f.killMember("longshore-resumed-1")
	f.produce(0, "a")
	e, err := f.tryConnect(f.settings, []byte("resumed"))
	f.must(err)
	e.subscribe().expect("a")
}

func TestADeadMemberShowsInHealthButDoesNotFailStartup(t *testing.T) {
	f := setup(t, 1)
	f.killMember("dead")
	f.produce(0, "a")
	s, e := f.service()
	s.Handle(inGroup(e, f.name), servicetest.Always(nil))
	s.Launch()
	s.AwaitDown(f.name, "waiting to join group")
	_, err := f.admin.LeaveGroup(f.ctx, kadm.LeaveGroup(f.name).InstanceIDs("dead"))
	f.must(err)
	s.AwaitRuns(1)
	s.Eventually("the service is ready", s.Ready)
	s.Stop()
}

func TestAcksAreCommittedWhileADeadMemberHoldsUpARebalance(t *testing.T) {
	f := setup(t, 1)
	f.produce(0, "a")
	r := f.connect().subscribe()
	ds := r.expect("a")
	f.killMember("dead")
	_, err := f.connect().trySubscribe(f.name, settings.SubscribeOptions{})
	f.must(err)
	r.ack(ds...)
	f.awaitCommit(0, 1)
}

func TestAnEvictedMemberVoidsItsDeliveriesAndJoinsAgain(t *testing.T) {
	f := setup(t, 1)
	f.produce(0, "a")
	r := f.connect().subscribe()
	r.expect("a")
	_, err := f.admin.LeaveGroup(f.ctx, kadm.LeaveGroup(f.name).InstanceIDs(*f.group().Members[0].InstanceID))
	f.must(err)
	r.awaitVoid()
	r.ack(r.expect("a")...)
	f.awaitCommit(0, 1)
}

func TestTransactions(t *testing.T) {
	f := setup(t, 1)
	producer := f.newClient(kgo.TransactionalID(f.name))
	for _, value := range []string{"aborted", "committed", "aborted"} {
		f.must(producer.BeginTransaction())
		f.produceWith(producer, 0, value)
		f.must(producer.EndTransaction(f.ctx, value == "committed"))
	}
	e := f.connect()
	e.subscribeWith(settings.SubscribeOptions{Temporary: true, Start: "beginning", ReadCommitted: new(false)}).expect("aborted", "committed", "aborted")
	r := e.subscribe()
	r.ack(r.expect("committed")...)
	f.awaitCommit(0, 6) // the commit skips the transaction markers and the aborted record
}

// openTransaction produces the record "open" in a transaction that stays open until the test ends it.
func (f *fixture) openTransaction() *kgo.Client {
	producer := f.newClient(kgo.TransactionalID(f.name), kgo.TransactionTimeout(2*waittest.Timeout))
	f.must(producer.BeginTransaction())
	f.produceWith(producer, 0, "open")
	return producer
}

func TestStartAndSeekAtTheEndSkipNoOpenTransaction(t *testing.T) {
	f := setup(t, 1)
	f.produce(0, "before")
	producer := f.openTransaction()
	f.produce(0, "behind")
	r := f.connect().subscribeWith(settings.SubscribeOptions{Start: "end"})
	f.awaitCommit(0, 1)
	f.must(r.seek(pluginapi.Position{Kind: pluginapi.PositionEnd}))
	f.must(producer.EndTransaction(f.ctx, kgo.TryCommit))
	r.expect("open", "behind")
}

func TestBacklogCountsTheRecordsBehindAnOpenTransaction(t *testing.T) {
	t.Parallel()
	for end, runs := range map[string]int{"commit": 51, "abort": 50} {
		t.Run(end, func(t *testing.T) {
			f := setup(t, 1)
			producer := f.openTransaction()
			f.produce(0, slices.Repeat([]string{"behind"}, 50)...)
			s, e := f.service()
			s.Handle(inGroup(e, f.name), servicetest.Always(nil))
			s.Start()
			defer s.Stop()
			var backlog *int
			isCounted := func() bool {
				backlog = s.Health().Endpoints[0].Subscriptions[0].Backlog
				return backlog != nil
			}
			s.Eventually("the backlog is known", isCounted)
			if *backlog != 51 {
				t.Errorf("got a backlog of %d, want 51", *backlog)
			}
			f.must(producer.EndTransaction(f.ctx, end == "commit"))
			s.AwaitRuns(runs)
			s.Eventually("the backlog is 0", func() bool { return isCounted() && *backlog == 0 })
		})
	}
}

func TestBacklogCountsTheGroupsUnfinishedRecords(t *testing.T) {
	f := setup(t, 2)
	f.produce(0, "slow", "b")
	f.produce(1, "c", "d", "e")
	s := servicetest.New(t)
	finish := make(chan struct{})
	sub := s.Endpoint("in", host.Plugin{InProcess: kafka.New()}, f.settings).Subscription(f.name, host.Options(settings.SubscribeOptions{Group: f.name}))
	s.Handle(sub, func(m *host.Message[[]byte]) error {
		if string(m.Value) == "slow" {
			<-finish
		}
		return nil
	}, host.Workers(2))
	s.Start()
	s.Eventually("the backlog is 2", func() bool { n := s.Health().Endpoints[0].Subscriptions[0].Backlog; return n != nil && *n == 2 })
	close(finish)
	s.AwaitRuns(5)
	s.Stop()
}

func TestABrokerRestartLosesAndRepeatsNoPublish(t *testing.T) {
	t.Parallel()
	server := daemon.Start(t, kafkabroker.Config{}.Setup)
	f := setupOn(t, server, 1)
	r := f.connect().subscribe()
	r.publish(servicetest.Message(f.name, "before"))
	r.ack(r.expect("before")...)
	f.awaitCommit(0, 1)

	server.Process.Kill()
	r.awaitDown(server.URL)
	receipt := make(chan pluginapi.Receipt, 1)
	r.conn.Publish(f.ctx, []pluginapi.Outgoing{servicetest.Message(f.name, "during")}, func(_ int, r pluginapi.Receipt) { receipt <- r })
	f.must(server.Start())
	r.awaitUp()
	status := waittest.Receive(t, receipt).Status // on a busy machine, the restart can outlast the publish timeout
	if status == pluginapi.ReceiptRefused {
		r.publish(servicetest.Message(f.name, "during"))
	}
	r.publish(servicetest.Message(f.name, "after"))
	first := servicetest.Payloads(r.take(1))
	if status == pluginapi.ReceiptUnknown && first[0] == "after" { // an unknown receipt allows either outcome
		return
	}
	servicetest.Expect(r, "payloads", first, "during")
	r.expect("after")
}
