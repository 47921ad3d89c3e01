// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

func TestMessagesLookOrdinaryInBothDirections(t *testing.T) {
	f := newFixture(t)
	queue := f.queue("q", "quorum")
	m := servicetest.Message(queue, "m", "Content-Type", "text/plain", "correlation-id", "c", "reply-to", "r", "message-id", "i",
		"partition-key", "k", "binary", "\xff", "x-delivery-count", "9")
	var err error
	m.Options, err = pluginapi.EncodeOptions(settings.PublishOptions{Priority: 5, TTL: core.Duration(time.Hour)})
	f.check(err)
	servicetest.Expect(t, "receipt", f.publish(f.connect(), m), "confirmed")
	got := f.get(queue)
	got.Acknowledger, got.DeliveryTag = nil, 0
	want := amqp.Delivery{
		Body: []byte("m"), Headers: amqp.Table{"partition-key": "k", "binary": []byte("\xff")}, RoutingKey: queue, DeliveryMode: amqp.Persistent,
		ContentType: "text/plain", CorrelationId: "c", ReplyTo: "r", MessageId: "i", Priority: 5, Expiration: "3600000",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("published (-want +got):\n%s", diff)
	}

	f.inject("", queue, amqp.Publishing{Body: []byte("plain")},
		amqp.Publishing{Body: []byte("m"), Headers: amqp.Table{"n": int32(7)}, ContentType: "a/b", CorrelationId: "c", ReplyTo: "r", MessageId: "i"},
		amqp.Publishing{Body: []byte("m"), Headers: amqp.Table{"t": amqp.Table{"a": []any{true}}}})
	servicetest.Expect(t, "received", servicetest.Texts(f.receive(f.subscribe(queue, settings.SubscribeOptions{}), 3)),
		queue+" plain", queue+" m content-type=a/b correlation-id=c message-id=i n=7 reply-to=r", queue+` m t={"a":[true]}`)
}

func TestABadMessageIsRefusedAlone(t *testing.T) {
	f := newFixture(t)
	queue, long := f.queue("q", "classic"), strings.Repeat("x", 256)
	full := f.queue("full", "classic", "x-max-length", 0, "x-overflow", "reject-publish")
	good := servicetest.Message(queue, "good", "reply-to", "amq.rabbitmq.reply-to", "correlation-id", long)
	msgs, want := []pluginapi.Outgoing{good}, []string{"confirmed"}
	for _, bad := range []struct {
		m    pluginapi.Outgoing
		code string
	}{
		{servicetest.Message("missing", ""), "not-found"},
		{servicetest.Message("missing/key", ""), "not-found"},
		{servicetest.Message("missing/key", ""), "not-found"},
		{servicetest.Message("amq.direct/unbound", ""), "not-found"},
		{servicetest.Message(f.exchange("fanout", "fanout")+"/", ""), "not-found"},
		{servicetest.Message(full, ""), "exhausted"},
		{servicetest.Message(long, ""), "invalid"},
		{servicetest.Message(queue, "", "CC", "text"), "invalid"},
		{servicetest.Message(queue, "", long, ""), "too-large"},
		{servicetest.Message(queue, "", "h", strings.Repeat(long, 512)), "too-large"},
	} {
		msgs, want = append(msgs, bad.m, good), append(want, "refused "+bad.code, "confirmed")
	}
	servicetest.Expect(t, "receipts", f.publish(f.connect(), msgs...), want...)
	f.awaitReady(queue, len(msgs)/2+1)
}

// The host backs off after this receipt, because each try gives the other queue a duplicate.
func TestFullQueueBesideAHealthyOneIsAPartialRefusal(t *testing.T) {
	f := newFixture(t)
	exchange, healthy := f.exchange("fanout", "fanout"), f.queue("healthy", "classic")
	full := f.queue("full", "classic", "x-max-length", 0, "x-overflow", "reject-publish")
	f.check(f.ch.QueueBind(healthy, "", exchange, false, nil))
	f.check(f.ch.QueueBind(full, "", exchange, false, nil))
	servicetest.Expect(t, "receipts", f.publish(f.connect(), servicetest.Message(exchange+"/", "x")), "unknown conflict")
	f.awaitReady(healthy, 1)
}

func TestReturnsAreMatchedAmongMessagesThatDifferOnlyInHeaders(t *testing.T) {
	f := newFixture(t)
	exchange, queue := f.exchange("headers", "headers"), f.queue("q", "quorum")
	f.check(f.ch.QueueBind(queue, "", exchange, false, amqp.Table{"route": "true"}))
	var msgs []pluginapi.Outgoing
	var want []string
	for i := range 300 {
		routed := i%3 != 1
		msgs = append(msgs, servicetest.Message(exchange+"/", "same", "route", fmt.Sprint(routed)))
		want = append(want, map[bool]string{true: "confirmed", false: "refused invalid"}[routed])
	}
	servicetest.Expect(t, "receipts", f.publish(f.connect(), msgs...), want...)
	f.awaitReady(queue, 200)
}

func TestAutoCreateReplacesADeletedQueueButNoReplyQueue(t *testing.T) {
	f := newFixture(t)
	f.set.AutoCreate, f.set.QueueType = true, "classic"
	c, m := f.connect(), servicetest.Message(f.prefix+"q", "")
	servicetest.Expect(t, "first", f.publish(c, m), "confirmed")
	_, err := f.ch.QueueDelete(m.Message.Name, false, false, false)
	f.check(err)
	if r := servicetest.Publish(f.context(), t, c, m)[0]; r.Fault == nil || !r.Fault.Transient {
		t.Errorf("got %+v, want a transient refusal", r)
	}
	reply := servicetest.Message(f.prefix+"gone", "")
	reply.Purpose = pluginapi.PurposeReply
	servicetest.Expect(t, "again", f.publish(c, m, reply), "confirmed", "refused not-found")
}

func TestMoreDestinationsThanChannels(t *testing.T) {
	f := newFixture(t)
	c := f.connect()
	for round := range 5 {
		var msgs []pluginapi.Outgoing
		for i := range 450 {
			msgs = append(msgs, servicetest.Message(fmt.Sprint(f.prefix, round, "-", i), ""))
		}
		servicetest.Expect(t, "receipts", slices.Compact(f.publish(c, msgs...)), "refused not-found")
	}
}

func TestADirectReplyReachesItsClient(t *testing.T) {
	f := newFixture(t)
	queue := f.queue("q", "quorum")
	replies, err := f.ch.Consume("amq.rabbitmq.reply-to", "", true, false, false, false, nil)
	f.check(err)
	f.inject("", queue, amqp.Publishing{ReplyTo: "amq.rabbitmq.reply-to"})
	request := f.receive(f.subscribe(queue, settings.SubscribeOptions{}), 1)[0]
	servicetest.Expect(t, "receipt", f.publish(f.connect(), servicetest.Message(request.Message.Headers.Value("reply-to"), "pong")), "confirmed")
	servicetest.Expect(t, "reply", []string{string(waittest.Receive(t, replies).Body)}, "pong")
}

func TestAllowUnroutableAppliesOnlyToEvents(t *testing.T) {
	f := newFixture(t)
	f.set.AllowUnroutable = true
	event := servicetest.Message(f.exchange("events", "topic")+"/unbound", "")
	event.Purpose = pluginapi.PurposeApplication
	letter, toQueue, toMissing := event, event, event
	letter.Purpose = pluginapi.PurposeDeadLetter
	toQueue.Message.Name, toMissing.Message.Name = "missing", "missing/key"
	servicetest.Expect(t, "receipts", f.publish(f.connect(), event, event, letter, event, toQueue, toMissing),
		"confirmed", "confirmed", "refused not-found", "confirmed", "refused not-found", "refused not-found")
}

func TestForwardKeepsPropertiesAndHeaderTypes(t *testing.T) {
	f := newFixture(t)
	in, out := f.queue("in", "classic"), f.queue("out", "classic")
	sent := amqp.Publishing{
		Priority: 4, Timestamp: time.Unix(1_700_000_000, 0), Expiration: "3600000",
		Headers: amqp.Table{"count": int32(7), "flags": []any{true}, "text": "a"},
	}
	f.inject("", in, sent)
	s, source := f.service()
	s.Endpoint("other", host.Plugin{InProcess: rabbitmq.New()}, f.set)
	s.Handle(source.Subscription(in, host.Options(settings.SubscribeOptions{QueueType: "classic"})),
		servicetest.Always(nil), host.Forward(core.Destination{Endpoint: "other", Name: out}))
	s.Start()
	s.AwaitRuns(1)
	d := f.get(out)
	s.Stop()
	got := amqp.Publishing{Priority: d.Priority, Timestamp: d.Timestamp, Expiration: d.Expiration, Headers: d.Headers}
	sent.Expiration = ""
	if diff := cmp.Diff(got, sent); diff != "" {
		t.Errorf("forward (-got +want):\n%s", diff)
	}
}
