// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestStartAppliesOnlyToNewGroups(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	f.produce("old")
	first := f.subscribe(f.name, options{Group: "first"}).expect("old")[0]
	atEnd := f.subscribe(f.name, options{Group: "end", Start: "end"})
	f.produce("new")
	atEnd.expect("new")
	f.subscribe(f.name, options{Group: "time", Start: first.PublishedAt.Add(1).Format(time.RFC3339Nano)}).expect("new")
	f.subscribe(f.name, options{Group: "first", Start: "end"}).expect("new")
}

func TestExistingConsumerNarrowsCapabilitiesAndStaysUnchanged(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{Storage: jetstream.MemoryStorage, MaxAge: time.Hour})
	f.createConsumer(jetstream.ConsumerConfig{AckWait: 20 * time.Second, MaxDeliver: 4, MaxRequestBatch: 2, MaxRequestMaxBytes: 4096, MaxRequestExpires: 3 * time.Second})
	before := f.consumerInfo().Config
	sub := f.subscribe(f.name, options{Group: "g"})
	if c := sub.Profiles()[0]; c.MaxHold != 20*time.Second || c.MaxDeliveries != 4 || c.Durable {
		t.Errorf("got %+v", c)
	}
	f.produce("1", "2", "3")
	sub.expect("1", "2", "3")
	if diff := cmp.Diff(f.consumerInfo().Config, before); diff != "" {
		t.Error(diff)
	}
	f.awaitLog("WARN", "max_ack_pending=1000")
	f.awaitLog("WARN", "max_age=1h", "wait for a retry", "retry: local")
}

func TestUnsuitableConsumerIsRefused(t *testing.T) {
	t.Parallel()
	for want, config := range map[string]jetstream.ConsumerConfig{
		"backoff":         {BackOff: []time.Duration{time.Minute}},
		"AckNone":         {AckPolicy: jetstream.AckNonePolicy},
		"AckAll":          {AckPolicy: jetstream.AckAllPolicy},
		"only headers":    {HeadersOnly: true},
		"priority groups": {PriorityGroups: []string{"a"}, PriorityPolicy: jetstream.PriorityPolicyOverflow},
		"ack wait of 30s": {},
		"push consumer":   {DeliverSubject: "pushed"},
	} {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t)
			f.createStream(jetstream.StreamConfig{})
			f.createConsumer(config)
			_, err := f.open(f.name, options{Group: "g", AckWait: core.Duration(time.Minute)})
			wantFault(t, err, core.FaultConflict, want, "another group")
		})
	}
}

func TestGroupReadsOneSubjectOfAStream(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	f.subscribe(f.name+".paid", options{Group: "g"})
	for _, other := range []string{".sent", ".*"} {
		_, err := f.open(f.name+other, options{Group: "g"})
		wantFault(t, err, core.FaultConflict, f.name+".paid", "another group")
	}
}

func TestUnfilteredConsumerNeedsASubjectForTheWholeStream(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{Subjects: []string{f.name + ".*"}})
	_, err := f.js.CreateConsumer(t.Context(), f.name, jetstream.ConsumerConfig{Durable: "g"})
	check(t, err)
	f.subscribe(f.name+".>", options{Group: "g"})
	_, err = f.open(f.name+".paid", options{Group: "g"})
	wantFault(t, err, core.FaultConflict)
}

func TestDelayedNaksDoNotStallTheConsumer(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	const n = 1001 // more than the server's default MaxAckPending
	f.produce(slices.Repeat([]string{"retry"}, n)...)
	sub := f.subscribe(f.name, options{Group: "g", AckWait: core.Duration(time.Hour)})
	sub.settle(pluginapi.Verdict{Kind: core.VerdictRequeue, Delay: time.Hour}, sub.take(n)...)
	f.produce("next")
	sub.expect("next")
	waittest.Until(t, "the backlog", func() bool { return sub.Subscription.(pluginapi.StatsReporter).Stats().Backlog == n+1 })
	f.log.ExpectNoWarnings(t)
}

func TestNewConsumerRespectsTheStreamsLimits(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{ConsumerLimits: jetstream.StreamConsumerLimits{MaxAckPending: 7, InactiveThreshold: 4 * time.Minute}})
	f.subscribe(f.name, options{Temporary: true})
	f.subscribe(f.name, options{Group: "g"})
	f.awaitLog("WARN", "max_ack_pending=7")
}

func TestMessagesThatTheServerGivesUpOnAreLogged(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{MaxMsgs: 2})
	f.createConsumer(jetstream.ConsumerConfig{MaxDeliver: 1})
	sub := f.subscribe(f.name, options{Group: "g"})
	f.produce("evicted", "exhausted")
	naks, err := f.js.Conn().SubscribeSync("$JS.EVENT.ADVISORY.CONSUMER.MSG_NAKED." + f.name + ".*")
	check(t, err)
	check(t, f.js.Conn().Flush())
	sub.settle(pluginapi.Verdict{Kind: core.VerdictRequeue}, sub.take(2)[1])
	// The server gives up only during a pull, so it must have the nak before the last one.
	_, err = naks.NextMsg(waittest.Timeout)
	check(t, err)
	f.produce("next")
	sub.expect("next")
	f.awaitLog("ERROR", "sequence=1", "deleted")
	f.awaitLog("ERROR", "sequence=2", "max_deliver")
}

func TestRetriesThatTheStreamDeletesAreCountedOnceAsLost(t *testing.T) {
	t.Parallel()
	for name, lower := range map[string]func(*jetstream.StreamConfig){
		"max_msgs": func(c *jetstream.StreamConfig) { c.MaxMsgs = 1 },
		"max_age":  func(c *jetstream.StreamConfig) { c.MaxAge, c.Duplicates = time.Second, time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			const failing = 5
			f := newFixture(t)
			f.createStream(jetstream.StreamConfig{})
			var replicas []*servicetest.Service
			for range 2 {
				s, in := f.service()
				s.Handle(in.Subscription(f.name, host.Options(options{Group: "g"})), servicetest.Always(host.RetryAfter(time.Hour, errors.New("busy"))))
				s.Start()
				replicas = append(replicas, s)
			}
			f.produce(slices.Repeat([]string{"fails"}, failing)...)
			waittest.Until(t, "all have failed", func() bool { return len(replicas[0].Runs())+len(replicas[1].Runs()) == failing })
			_, err := f.js.Publish(t.Context(), f.name+".other", nil)
			check(t, err)
			config := f.stream().CachedInfo().Config
			lower(&config)
			_, err = f.js.UpdateStream(t.Context(), config)
			check(t, err)

			lost := func() uint64 { return replicas[0].Health().Endpoints[0].Lost + replicas[1].Health().Endpoints[0].Lost }
			waittest.Until(t, "the losses are counted", func() bool { return lost() >= failing })
			waittest.Until(t, "the losses are a problem", func() bool { return hasProblem(replicas[0], "lost") || hasProblem(replicas[1], "lost") })
			for _, s := range replicas {
				s.Cancel()
				s.ExpectCleanExit()
			}
			if got := lost(); got != failing {
				t.Errorf("got %d lost messages, want %d", got, failing)
			}
		})
	}
}

func hasProblem(s *servicetest.Service, kind string) bool {
	return slices.ContainsFunc(s.Health().Problems, func(p host.Problem) bool { return p.Kind == kind })
}

func TestPausedConsumerWithABacklogIsAProblem(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	f.createConsumer(jetstream.ConsumerConfig{PauseUntil: new(time.Now().Add(time.Hour))})
	f.produce("waits")
	s, in := f.service()
	s.Handle(in.Subscription(f.name, host.Options(options{Group: "g"})), servicetest.Always(nil))
	s.Launch()
	s.Eventually("the pause is reported", func() bool {
		h := s.Health()
		return !h.Ready && len(h.Problems) > 0 && len(s.Log.Lines("WARN", "is paused until", "nats consumer resume")) > 0
	})
	_, err := f.js.ResumeConsumer(t.Context(), f.name, "g")
	check(t, err)
	s.AwaitRuns(1)
	s.Eventually("the service is ready again", s.Ready)
	s.Stop()
}

// awaitRenewals waits until leases of the fixture's messages have been extended n more times.
func (f *fixture) awaitRenewals(n int) {
	f.Helper()
	acks, err := f.js.Conn().SubscribeSync("$JS.ACK.>")
	check(f.T, err)
	for n > 0 {
		m, err := acks.NextMsg(waittest.Timeout)
		check(f.T, err)
		if strings.Contains(m.Subject, f.name) && string(m.Data) == "+WPI" {
			n--
		}
	}
}

func TestLeaseOfAPrefetchedMessageIsRenewed(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	sub := f.subscribe(f.name, options{Group: "g"})
	// The pull asks for two messages. The second arrives after Receive has returned, so the plugin buffers it.
	f.produce("first")
	_, err := sub.Receive(t.Context(), pluginapi.Room{Messages: 2, Bytes: 1 << 20})
	check(t, err)
	f.produce("prefetched")
	f.awaitRenewals(1)
	sub.expect("prefetched")
}

// pauseWithALateArrival returns a paused subscription that has buffered one message. Its pull
// request is still open, and can receive one more message.
func (f *fixture) pauseWithALateArrival(config jetstream.ConsumerConfig) subscription {
	f.Helper()
	f.createStream(jetstream.StreamConfig{})
	config.AckWait = time.Hour
	f.createConsumer(config)
	sub := f.subscribe(f.name, options{Group: "g", AckWait: core.Duration(time.Hour)})
	f.produce("first")
	_, err := sub.Receive(f.Context(), pluginapi.Room{Messages: 3, Bytes: 1 << 20})
	check(f.T, err)
	f.produce("late")
	waittest.Until(f, "both are delivered", func() bool { return f.consumerInfo().NumAckPending == 2 })
	sub.Subscription.(pluginapi.Pauser).SetPaused(true)
	return sub
}

func TestPauseGivesLateArrivalsToAnotherReplica(t *testing.T) {
	f := newFixture(t)
	paused := f.pauseWithALateArrival(jetstream.ConsumerConfig{})
	waittest.Until(t, "the pull is closed", func() bool { return f.consumerInfo().NumWaiting == 0 })
	other := f.subscribe(f.name, options{Group: "g"})
	other.expect("late")
	check(t, other.Close(t.Context()))
	waittest.Until(t, "no pull is open", func() bool { return f.consumerInfo().NumWaiting == 0 })
	f.produce("next")
	paused.Subscription.(pluginapi.Pauser).SetPaused(false)
	paused.expect("next")
}

func TestPauseKeepsRedeliveriesInOrder(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	sub := f.subscribe(f.name, options{Group: "g"})
	f.produce("1", "2")
	var both []pluginapi.Delivery
	for len(both) < 2 { // ask for three messages, so that the pull request stays open
		batch, err := sub.Receive(t.Context(), pluginapi.Room{Messages: 3 - len(both), Bytes: 1 << 20})
		check(t, err)
		both = append(both, batch.Deliveries...)
	}
	sub.settle(pluginapi.Verdict{Kind: core.VerdictRequeue}, both...)
	waittest.Until(t, "the first is redelivered", func() bool { return f.consumerInfo().Delivered.Consumer == 3 })
	sub.Subscription.(pluginapi.Pauser).SetPaused(true)
	f.awaitRenewals(1)
	sub.Subscription.(pluginapi.Pauser).SetPaused(false)
	sub.expect("1", "2")
}

func TestPauseGivesBackMessagesThatHaveDeliveriesToSpare(t *testing.T) {
	f := newFixture(t)
	f.pauseWithALateArrival(jetstream.ConsumerConfig{MaxDeliver: 3})
	f.produce("fills the pull")
	f.subscribe(f.name, options{Group: "g"}).take(2)
}

func TestPauseDoesNotUseUpMaxDeliver(t *testing.T) {
	f := newFixture(t)
	sub := f.pauseWithALateArrival(jetstream.ConsumerConfig{MaxDeliver: 2})
	f.produce("fills the pull")
	f.awaitRenewals(2)
	sub.Subscription.(pluginapi.Pauser).SetPaused(false)
	for _, d := range sub.expect("late", "fills the pull") {
		if d.Attempt != 1 {
			t.Errorf("%s arrived as delivery %d, want 1", d.Message.Payload, d.Attempt)
		}
	}
}

func TestMessageLargerThanTheRoomArrives(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	large := strings.Repeat("x", 200<<10)
	f.produce("before", large, "after")
	if d := f.subscribe(f.name, options{Group: "g"}).expect("before", large, "after")[1]; d.Attempt != 1 {
		t.Errorf("got attempt %d, want 1", d.Attempt)
	}
}

func TestMessageThatTheClientCannotReadCostsItsNeighborsOnlyOneDelivery(t *testing.T) {
	t.Parallel()
	for _, status := range []string{"done", "404", "503"} {
		t.Run(status, func(t *testing.T) {
			f := newFixture(t)
			f.createStream(jetstream.StreamConfig{})
			_, err := f.js.PublishMsg(t.Context(), &natsgo.Msg{Subject: f.name, Header: natsgo.Header{"Status": {status}}})
			check(t, err)
			f.produce("next")
			sub := f.subscribe(f.name, options{Group: "g", AckWait: core.Duration(3 * time.Second)})
			batch, err := sub.Receive(t.Context(), servicetest.AmpleRoom)
			if err != nil || len(batch.Reports) != 1 || !strings.Contains(batch.Reports[0].Fault.Message, "Status header") {
				t.Fatalf("got %+v, %v, want a report", batch, err)
			}
			for len(batch.Deliveries) == 0 {
				batch, err = sub.Receive(t.Context(), servicetest.AmpleRoom)
				check(t, err)
			}
			if d := batch.Deliveries[0]; d.Attempt > 2 {
				t.Errorf("%s first arrived as attempt %d", d.Message.Payload, d.Attempt)
			}
		})
	}
}

func TestShortenedAckWaitEndsTheSubscription(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	sub := f.subscribe(f.name, options{Group: "g"})
	f.createConsumer(jetstream.ConsumerConfig{AckWait: time.Second})
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	if _, err := sub.Receive(ctx, pluginapi.Room{}); err == nil || !strings.Contains(err.Error(), "MaxHold") {
		t.Errorf("got %v, want an error that names MaxHold", err)
	}
}

func TestLateAckDoesNotRemoveAMessageOfARecreatedStream(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	f.produce("old")
	sub := f.subscribe(f.name, options{Group: "g"})
	old := sub.expect("old")
	check(t, f.js.DeleteStream(t.Context(), f.name))
	f.createStream(jetstream.StreamConfig{})
	f.produce("new")
	sub.expect("new")
	if got := sub.settle(ack, old...); got != pluginapi.ResultStale {
		t.Errorf("the old message's ack is %v, want stale", got)
	}
}

func TestDeletedConsumerIsRecreatedWithoutSkippingMessages(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	sub := f.subscribe(f.name, options{Group: "g", Start: "end"})
	f.produce("unread")
	check(t, f.js.DeleteConsumer(t.Context(), f.name, "g"))
	sub.expect("unread")
	f.awaitLog("WARN", "will be recreated")
}

func TestDeletedConsumerIsRecreatedWithItsOwnConfiguration(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]jetstream.ConsumerConfig{
		"new":      {DeliverPolicy: jetstream.DeliverNewPolicy},
		"sequence": {DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 3},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.createStream(jetstream.StreamConfig{})
			f.produce("old", "old")
			config.MaxDeliver, config.Description = 7, "the operator's"
			f.createConsumer(config)
			sub := f.subscribe(f.name, options{Group: "g"})
			f.produce("unread")
			check(t, f.js.DeleteConsumer(t.Context(), f.name, "g"))
			sub.expect("unread")
			if got := f.consumerInfo().Config; got.MaxDeliver != config.MaxDeliver || got.Description != config.Description {
				t.Errorf("got %+v, want the earlier configuration", got)
			}
		})
	}
}

func TestStartSequenceIsNotAppliedToARecreatedStream(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	f.produce("old", "old")
	f.createConsumer(jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 3})
	sub := f.subscribe(f.name, options{Group: "g"})
	check(t, f.js.DeleteStream(t.Context(), f.name))
	f.createStream(jetstream.StreamConfig{})
	f.produce("1", "2", "3")
	sub.expect("1", "2", "3")
}

func TestTemporaryLeavesAnInterestStreamAsItWas(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{Retention: jetstream.InterestPolicy})
	service := f.subscribe(f.name, options{Group: "g"})
	f.produce("old")
	watcher := f.subscribe(f.name, options{Temporary: true})
	f.produce("acked", "unacked")
	watcher.settle(ack, watcher.expect("acked")...)
	check(t, watcher.Close(context.Background()))
	if got := f.stream().CachedInfo().State.Consumers; got != 1 {
		t.Errorf("got %d consumers, want 1", got)
	}
	service.settle(ack, service.expect("old", "acked", "unacked")...)
	waittest.Until(t, "an empty stream", func() bool { return f.stream().CachedInfo().State.Msgs == 0 })
}

func TestWorkQueueServesAGroupAndRefusesTemporary(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{Retention: jetstream.WorkQueuePolicy})
	f.produce("job")
	_, err := f.open(f.name, options{Temporary: true, Start: "beginning"})
	wantFault(t, err, core.FaultUnsupported, "work queue")
	sub := f.subscribe(f.name, options{Group: "g"})
	_, err = f.open(f.name, options{Group: "other"})
	wantFault(t, err, core.FaultInvalid, "workqueue stream; a work queue does not fan out")
	sub.settle(ack, sub.expect("job")...)
	waittest.Until(t, "an empty stream", func() bool { return f.stream().CachedInfo().State.Msgs == 0 })
}
