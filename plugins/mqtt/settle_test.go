// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func TestAckAndDropSendOneAck(t *testing.T) {
	t.Parallel()
	for qos, want := range [][]string{
		nil,
		{"out PUBACK #1", "out PUBACK #2"},
		{"out PUBREC #1", "out PUBCOMP #1", "out PUBREC #2", "out PUBCOMP #2"},
	} {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			s := newService(t, shared.For(t))
			results := map[string]error{"ack": nil, "drop": host.Drop(nil)}
			s.Handle(s.subscription("t", qos), func(m *host.Message[[]byte]) error { return results[string(m.Value)] },
				host.MaxAttempts(2), host.DeadLetterTo(s.to("dead")))
			s.Start()
			for i, payload := range []string{"ack", "drop"} {
				s.put("t", payload, qos)
				servicetest.Expect(t, "runs", s.AwaitRuns(1), "t 1 "+payload)
				if qos == 2 { // shutdown does not wait for the QoS 2 handshake, so wait for it here
					s.b.Await(i+1, "Received PUBCOMP from "+clientID)
				}
			}
			s.stop()
			s.expectSent(want...)
			if qos > 0 {
				s.Log.ExpectNoWarnings(t)
			} else if s.Log.CountCode("L-UNS") == 0 {
				t.Errorf("no warning that QoS 0 has no ack:\n%s", s.Log)
			}
		})
	}
}

// With a window of 1, the second message arrives only if leaving the first one unacked frees its window slot.
func TestRetryWithoutAttemptLimitLeavesMessageUnacked(t *testing.T) {
	t.Parallel()
	for qos, ack := range map[int]string{1: "out PUBACK", 2: "out PUBREC"} {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			s := newLossyService(t, shared.For(t), persistentSession)
			results := map[string]error{"x": host.Retry(nil)}
			s.Handle(s.subscription("t", qos, host.Window(1, 1<<20)), func(m *host.Message[[]byte]) error { return results[string(m.Value)] })
			s.Start()
			s.b.PublishAll(mosquitto.Message{Topic: "t", QoS: qos}, "x", "next")
			servicetest.Expect(t, "runs", s.AwaitRuns(2), "t 1 x", "t 1 next")
			s.stop()
			if s.countPackets(ack+" #1") != 0 || s.countPackets(ack+" #2") != 1 {
				t.Errorf("got packets %q, want an ack of #2 only", s.trace())
			}
			s.expectCodes(map[string]int{"L-UNS": 1})
			expectRedelivery(t, s, qos)
		})
	}
}

func TestCleanSessionLosesUnackedMessagesAndLogsIt(t *testing.T) {
	t.Parallel()
	s := newService(t, shared.For(t))
	s.Handle(s.subscription("t", 1), servicetest.Always(host.Leave()))
	s.Start()
	s.put("t", "x", 1)
	s.AwaitRuns(1)
	s.stop()
	s.expectSent()
	if n := len(s.Log.Lines("level=INFO", "does not guarantee redelivery")); n != 1 {
		t.Errorf("logged %d times, want once:\n%s", n, s.Log)
	}
	expectNoRedelivery(t, s, cleanSession)
}

func TestRetryPublishesCopyWithSamePropertiesBeforeAck(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, shared.For(t))
	other := s.b.Subscribe(1, []string{"t"})
	s.Handle(s.subscription("t", 1), untilAttempt(2, host.Retry(nil)), host.MaxAttempts(2))
	s.Start()
	want := mosquitto.Message{
		Topic: "t", Payload: []byte(`{"id":7}`), QoS: 1, ContentType: "application/json", ResponseTopic: "re/ply", Correlation: "c0",
		Properties: []mosquitto.Property{{Name: "b", Value: "1"}, {Name: "A", Value: ""}, {Name: "b", Value: "2"}},
	}
	s.b.Publish(want)
	servicetest.Expect(t, "runs", s.AwaitRuns(2), `t 1 {"id":7}`, `t 2 {"id":7}`)
	s.stop()
	s.publishedBeforeAck("t", "t")
	want.Text, want.Properties = true, append(want.Properties, mosquitto.Property{Name: "x-ruststream-retry-count", Value: "1"})
	if diff := cmp.Diff(want, other.Messages(2)[1]); diff != "" {
		t.Errorf("the copy (-want +got):\n%s", diff)
	}
	s.expectCodes(nil)
}

func TestCopyFromSharedSubscriptionReachesEveryGroup(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, shared.For(t))
	other := s.b.Subscribe(1, []string{"$share/h/t"})
	s.Handle(s.subscriptionWith("t", settings.SubscribeOptions{Group: "g"}), untilAttempt(2, host.Retry(nil)), host.MaxAttempts(3))
	s.Start()
	s.b.Await(1, clientID+" 1 $share/g/t")
	s.put("t", "x", 1)
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "t 1 x", "t 2 x")
	s.stop()
	s.publishedBeforeAck("t", "t")
	servicetest.Expect(t, "another group", other.Drain(), "t x", copied("t", "x", 1))
	s.expectCodes(nil)
}

// A delivery's Name is the topic, not the filter, so the retry copy can be published to that name.
func TestCopyFromFilterCanReturnToItsTopic(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, shared.For(t))
	s.Handle(s.subscriptionWith("a/+", settings.SubscribeOptions{Filter: true}), untilAttempt(2, host.Retry(nil)), host.MaxAttempts(2),
		host.RetryToFunc(func(m core.Message, _ uint64) (core.Destination, error) { return s.in.To(m.Name), nil }))
	s.Start()
	s.put("a/x", "1", 1)
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "a/x 1 1", "a/x 2 1")
	s.stop()
	s.publishedBeforeAck("a/x", "a/x")
	s.expectCodes(nil)
}

func TestDelayedRetryAcksThenPublishesCopy(t *testing.T) {
	t.Parallel()
	const delay = 100 * time.Millisecond
	s := newLossyService(t, shared.For(t))
	retry, ran := untilAttempt(2, host.RetryAfter(delay, nil)), make(chan time.Time, 2)
	s.Handle(s.subscription("t", 1), func(m *host.Message[[]byte]) error {
		ran <- time.Now()
		return retry(m)
	})
	s.Start()
	s.put("t", "x", 1)
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "t 1 x", "t 2 x")
	s.stop()
	if first, second := <-ran, <-ran; second.Sub(first) < delay {
		t.Errorf("retried after %v, want at least %v", second.Sub(first), delay)
	}
	s.expectSent("out PUBACK #1", "out PUBLISH t q1 @1", "out PUBACK #2")
	s.expectCodes(nil)
}

func TestAttemptLimitWithoutDeadLetterAcks(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, shared.For(t))
	s.Handle(s.subscription("t", 1), servicetest.Always(host.Retry(nil)), host.MaxAttempts(1))
	s.Start()
	s.put("t", "x", 1)
	s.AwaitRuns(1)
	s.stop()
	s.expectSent("out PUBACK #1")
	s.expectCodes(map[string]int{"L-CAP-RJ": 1})
}

func TestDeadLetterIsPublishedBeforeAckAndLoggedIfUnrouted(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, shared.For(t))
	s.Handle(s.subscription("t", 1), servicetest.Always(host.Retry(nil)), host.MaxAttempts(1), host.DeadLetterTo(s.to("dlq/x")))
	s.Start()
	s.put("t", "x", 1)
	s.AwaitRuns(1)
	s.stop()
	s.publishedBeforeAck("t", "dlq/x")
	s.expectCodes(map[string]int{"L-CAP-DL": 1})
	if n := len(s.Log.Lines("level=WARN", "dlq/x", "nobody subscribes")); n != 1 {
		t.Errorf("logged %d times, want once:\n%s", n, s.Log)
	}
}

func TestQoS2OriginalIsAckedOnlyAfterItsCopyIsComplete(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, shared.For(t))
	s.Handle(s.subscription("t", 2), untilAttempt(2, host.Retry(nil)), host.MaxAttempts(2))
	s.Start()
	s.put("t", "x", 2)
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "t 1 x", "t 2 x")
	s.stop()
	s.expectInOrder("out PUBLISH t q2 @1", "in PUBCOMP @1", "out PUBREC #1")
}

// onlyTopicT configures a broker that denies every topic but "t".
var onlyTopicT = mosquitto.Config{DefaultLimits: true, Lines: []string{"allow_anonymous true"}, ACL: []string{"pattern readwrite t"}}

func TestDeadLetterThatIsDeniedOrUnroutedWaitsInTheJournal(t *testing.T) {
	t.Parallel()
	for name, b := range map[string]*mosquitto.Broker{"denied": mosquitto.Start(t, onlyTopicT), "unrouted": shared.For(t)} {
		s := newService(t, b, persistentSession)
		s.Handle(s.subscription("t", 1), servicetest.Always(host.DeadLetter(nil)), host.DeadLetterTo(s.to(name)))
		s.Start()
		s.put("t", "x", 1)
		s.Eventually("the "+name+" dead letter is parked", func() bool { return s.Health().Endpoints[0].Subscriptions[0].Counters.Parked == 1 })
		s.b.Await(1, "Received PUBACK from "+clientID)
		s.Cancel()
		s.ExpectCleanExit()
	}
}

func TestRefusedDeadLetterLeavesMessageUnackedWithoutAJournal(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, onlyTopicT)
	s := attach(t, servicetest.NewLossy(t, host.WithPublishLimit(time.Second)), b, persistentSession)
	s.Handle(s.subscription("t", 1), servicetest.Always(host.Retry(nil)), host.MaxAttempts(1), host.DeadLetterTo(s.to("denied")))
	s.Start()
	s.put("t", "x", 1)
	s.Eventually("the refusal is logged", func() bool { return s.Log.CountCode("L-COPY") > 0 })
	s.Cancel()
	s.Wait()
	expectRedelivery(t, s, 1)
}

func TestShutdownPublishesDelayedCopy(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, shared.For(t))
	other := s.b.Subscribe(1, []string{"t"})
	s.Handle(s.subscription("t", 1), func(*host.Message[[]byte]) error {
		s.Cancel()
		return host.RetryAfter(300*time.Millisecond, nil)
	})
	s.Start()
	s.put("t", "x", 1)
	s.ExpectCleanExit()
	want := []string{"t x"}
	for i := range s.RemainingRuns() { // more than one run if a copy returned before the shutdown began
		want = append(want, copied("t", "x", i+1))
	}
	servicetest.Expect(t, "messages", other.Drain(), want...)
	s.expectCodes(nil)
}

func TestShutdownSendsEveryAck(t *testing.T) {
	t.Parallel()
	const n = 200
	s := newService(t, shared.For(t), persistentSession)
	s.Handle(s.subscription("t", 1), func(m *host.Message[[]byte]) error {
		if string(m.Value) == fmt.Sprint(n) {
			s.Cancel()
		}
		return nil
	})
	s.Start()
	s.b.PublishAll(mosquitto.Message{Topic: "t", QoS: 1}, numbers(n)...)
	s.ExpectCleanExit()
	s.b.Await(n, "Received PUBACK from "+clientID)
	expectNoRedelivery(t, s, persistentSession)
}

func TestSlowHandlerDoesNotDelayOtherAcks(t *testing.T) {
	t.Parallel()
	const n = 30
	s := newService(t, shared.For(t), receiveMaximum(10))
	slow := make(chan struct{})
	s.Handle(s.subscription("t", 1), func(m *host.Message[[]byte]) error {
		if string(m.Value) == "1" {
			<-slow
		}
		return nil
	}, host.Workers(10))
	s.Start()
	s.b.PublishAll(mosquitto.Message{Topic: "t", QoS: 1}, numbers(n)...)
	s.AwaitStarted(n)
	s.b.Await(n-1, "Received PUBACK from "+clientID)
	close(slow)
	s.stop()
	if acks := s.countPackets("out PUBACK"); acks != n {
		t.Errorf("got %d acks, want %d", acks, n)
	}
}

// Mosquitto sends one packet for each matching filter.
func TestOverlappingFiltersAckEachPacket(t *testing.T) {
	t.Parallel()
	s := newService(t, shared.For(t))
	s.Handle(s.subscription("a/b", 1), servicetest.Always(nil))
	s.Handle(s.subscriptionWith("a/#", settings.SubscribeOptions{Filter: true}), servicetest.Always(nil))
	s.Start()
	s.put("a/b", "x", 1)
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "a/b 1 x", "a/b 1 x")
	s.stop()
	s.expectInOrder("in PUBLISH a/b q1 #1", "out PUBACK #1")
	s.expectInOrder("in PUBLISH a/b q1 #2", "out PUBACK #2")
	s.expectCodes(nil)
}
