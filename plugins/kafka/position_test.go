// SPDX-License-Identifier: Apache-2.0

//go:build integration

package kafka_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func TestStartAppliesOnlyToANewGroup(t *testing.T) {
	f := setup(t, 2)
	f.produce(0, "old")
	e := f.connect()
	r := e.subscribeWith(settings.SubscribeOptions{Start: "end"})
	if a, b := f.committed(0), f.committed(1); a != 1 || b != 0 {
		t.Errorf("got the commits %d and %d when ready, want 1 and 0, which a crash would resume from", a, b)
	}
	r.close()
	f.produce(0, "a")
	f.produce(1, "b")
	e.subscribeWith(settings.SubscribeOptions{Start: "end"}).expect("a", "b")
}

func TestStartAtATime(t *testing.T) {
	f := setup(t, 1)
	at := time.Now().Truncate(time.Second)
	f.must(f.client.ProduceSync(f.ctx, &kgo.Record{Value: []byte("old"), Timestamp: at.Add(-time.Hour)}, &kgo.Record{Value: []byte("new"), Timestamp: at}).FirstErr())
	d := f.connect().subscribeWith(settings.SubscribeOptions{Start: at.Format(time.RFC3339)}).expect("new")[0]
	if !d.PublishedAt.Equal(at) {
		t.Errorf("got the time %v, want %v", d.PublishedAt, at)
	}
}

func TestATemporarySubscriptionReadsNewRecordsWithoutAGroup(t *testing.T) {
	f := setup(t, 1)
	f.produce(0, "old")
	r := f.connect().subscribeWith(settings.SubscribeOptions{Temporary: true, Group: f.name})
	f.produce(0, "new")
	r.expect("new")
	r.close()
	if state := f.group().State; state != "Dead" {
		t.Errorf("the group is %s", state)
	}
}

func TestAddedPartitionsAreReadFromTheirBeginning(t *testing.T) {
	f := setup(t, 1)
	e := f.connect()
	readers := []*reader{e.subscribeWith(settings.SubscribeOptions{Start: "end"}), e.subscribeWith(settings.SubscribeOptions{Temporary: true})}
	_, err := f.admin.UpdatePartitions(f.ctx, 2, f.name)
	f.must(err)
	f.awaitPartitions(f.name, 2)
	f.produce(1, "a")
	for _, r := range readers {
		r.expect("a")
	}
}

func TestSeek(t *testing.T) {
	f := setup(t, 2)
	f.produce(0, "a", "b")
	f.produce(1, "c", "d")
	r := f.connect().subscribe()
	ds := r.expect("a", "b", "c", "d")
	r.ack(ds[:3]...)
	f.awaitCommit(0, 2)

	f.must(r.seek(pluginapi.Position{Kind: pluginapi.PositionExact, Value: ds[1].Position}))
	r.expect("b", "d") // the other partition's unacked record is not skipped
	f.awaitCommit(0, 1)
	f.expectFault(r.seek(pluginapi.Position{Kind: pluginapi.PositionExact, Value: make([]byte, 16)}), core.FaultInvalid, "not from this topic")

	for _, to := range []pluginapi.Position{{Kind: pluginapi.PositionBeginning}, {Kind: pluginapi.PositionTime}} {
		f.must(r.seek(to))
		r.expect("a", "b", "c", "d")
	}
	for _, to := range []pluginapi.Position{{Kind: pluginapi.PositionEnd}, {Kind: pluginapi.PositionTime, Time: time.Now().Add(time.Hour)}} {
		f.produce(0, "skipped")
		f.must(r.seek(to))
		f.produce(0, "new")
		r.expect("new")
	}
	r.log.ExpectNoWarnings(t)
}

func (f *fixture) offset(at int64) (o kadm.Offsets) {
	o.Add(kadm.Offset{Topic: f.name, At: at, LeaderEpoch: -1})
	return o
}

func TestRecordsDeletedBeforeStartupAreLogged(t *testing.T) {
	f := setup(t, 1)
	f.produce(0, "a", "b", "c", "d")
	f.must(f.admin.CommitAllOffsets(f.ctx, f.name, f.offset(1)))
	_, err := f.admin.DeleteRecords(f.ctx, f.offset(3))
	f.must(err)
	r := f.connect().subscribeWith(settings.SubscribeOptions{Start: "end"})
	r.awaitLog("deleted before they were read", "1 to 2")
	r.expect("d")
}

func TestRecordsDeletedWhileReadingAreLogged(t *testing.T) {
	f := setup(t, 1)
	r := f.connect().subscribe()
	f.produce(0, "a")
	r.expect("a")
	// The client prefetches one response. Each of these records is large enough to fill a response.
	for range 4 {
		f.produce(0, incompressible(900<<10))
	}
	f.produce(0, "last")
	_, err := f.admin.DeleteRecords(f.ctx, f.offset(5))
	f.must(err)
	for string(r.take(1)[0].Message.Payload) != "last" {
	}
	r.awaitLog("deleted before they were read", "to 4")
}

func TestACommitBeyondTheEndRereadsThePartition(t *testing.T) {
	f := setup(t, 1)
	f.produce(0, "a")
	f.must(f.admin.CommitAllOffsets(f.ctx, f.name, f.offset(100)))
	r := f.connect().subscribe()
	r.ack(r.expect("a")...)
	r.awaitLog("was truncated")
	f.awaitCommit(0, 1)
}

func TestARecreatedTopicIsReadFromItsBeginning(t *testing.T) {
	f := setup(t, 1)
	r := f.connect().subscribeWith(settings.SubscribeOptions{Start: "end"})
	r.publish(servicetest.Message(f.name, "old"))
	r.expect("old")
	_, err := f.admin.DeleteTopic(f.ctx, f.name)
	f.must(err)
	r.awaitLog("the topic was deleted")

	f.create(f.name, 1, nil)
	waittest.Until(t, "a publish is confirmed", func() bool {
		return r.send(servicetest.Message(f.name, "new"))[0].Status == pluginapi.ReceiptConfirmed
	})
	r.ack(r.expect("new")...)
	f.awaitCommit(0, 1)
}

func TestADeletedTopicAffectsOnlyItsSubscription(t *testing.T) {
	f := setup(t, 1)
	doomed, out := f.name+"-doomed", f.name+"-out"
	f.create(doomed, 1, nil)
	f.create(out, 1, nil)
	s, e := f.service()
	s.Handle(inGroup(e, doomed), servicetest.Always(nil))
	s.Handle(inGroup(e, f.name), servicetest.Always(nil), host.Forward(e.To(out)))
	s.Start()
	_, err := f.admin.DeleteTopic(f.ctx, doomed)
	f.must(err)
	s.AwaitDown(doomed, "create")
	f.produce(0, "a", "b", "c")
	s.AwaitRuns(3)
	f.awaitCommit(0, 3)
	s.AwaitDown(doomed, "create")
	f.create(doomed, 1, nil)
	s.Eventually("the service is ready", s.Ready)
	s.Stop()
}
