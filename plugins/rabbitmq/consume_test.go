// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

func TestSubscribingChecksTheQueue(t *testing.T) {
	f := newFixture(t)
	quorum, classic := f.queue("q", "quorum", "x-max-length", 9), f.queue("c", "classic", "x-message-ttl", 600_000)
	stream := f.queue("s", "stream")
	f.inject("", quorum, numbered(1)...)
	for _, f.set.AutoCreate = range []bool{false, true} {
		c := f.connect()
		_, err := f.trySubscribe(c, classic, settings.SubscribeOptions{})
		f.expectFault(err, core.FaultInvalid, "set queue_type: classic")
		_, err = f.trySubscribe(c, quorum, settings.SubscribeOptions{QueueType: "classic"})
		f.expectFault(err, core.FaultInvalid, "set queue_type: quorum")
		_, err = f.trySubscribe(c, stream, settings.SubscribeOptions{})
		f.expectFault(err, core.FaultUnsupported, "stream")
	}
	sub := f.subscribe(quorum, settings.SubscribeOptions{})
	if got := f.receive(sub, 1)[0].Attempt; got != 1 {
		t.Errorf("the checks raised the attempt to %d", got)
	}
	if got := sub.Profiles()[0].MaxDeliveries; got != 21 {
		t.Errorf("a queue that auto_create did not make allows %d deliveries, want RabbitMQ's default", got)
	}
}

func TestAStartupThatFailsCostsNoDelivery(t *testing.T) {
	f := newFixture(t)
	for _, f.set.QueueType = range []string{"quorum", "classic"} {
		queue := f.queue(f.set.QueueType, f.set.QueueType)
		f.inject("", queue, numbered(1)...)
		s, in := f.service()
		s.Handle(in.Subscription(queue), servicetest.Always(nil))
		s.Handle(in.Subscription(f.prefix+"missing"), servicetest.Always(nil))
		s.Launch()
		if s.Wait() == nil {
			t.Fatal("the service started without its second queue")
		}
		if f.get(queue).Redelivered {
			t.Errorf("the message in %s was delivered, although no handler could run", queue)
		}
	}
}

func TestAMissingQueueOrExchangeIsNamed(t *testing.T) {
	f := newFixture(t)
	c := f.connect()
	_, err := f.trySubscribe(c, "missing", settings.SubscribeOptions{})
	f.expectFault(err, core.FaultNotFound, "no queue 'missing' in vhost '/'; create it, or set auto_create")
	_, err = f.trySubscribe(c, "missing/#", settings.SubscribeOptions{Group: f.queue("q", "quorum")})
	f.expectFault(err, core.FaultNotFound, "no exchange 'missing'")
	_, err = f.trySubscribe(c, "missing/#", settings.SubscribeOptions{Temporary: true})
	f.expectFault(err, core.FaultNotFound, `no exchange "missing"`)
}

func TestEachGroupGetsTheMessagesOfItsBindings(t *testing.T) {
	f := newFixture(t)
	f.set.AutoCreate = true
	events, direct := f.prefix+"events", f.exchange("direct", "direct")
	orders := f.subscribe(events+"/order.*", settings.SubscribeOptions{Group: f.prefix + "a/b", Bindings: []string{direct + "/k"}})
	all := f.subscribe(events+"/#", settings.SubscribeOptions{Group: f.prefix + "all"})
	c := f.connect()
	for _, name := range []string{events + "/user.new", events + "/order.new", direct + "/k", "/" + f.prefix + "a/b"} {
		servicetest.Expect(t, name, f.publish(c, servicetest.Message(name, "m")), "confirmed")
	}
	servicetest.Expect(t, "orders", servicetest.Texts(f.receive(orders, 3)), events+"/order.new m", direct+"/k m", "/"+f.prefix+"a/b m")
	servicetest.Expect(t, "all", servicetest.Texts(f.receive(all, 2)), events+"/user.new m", events+"/order.new m")
}

func TestTwoSubscriptionsCannotMixTheirMessagesInOneQueue(t *testing.T) {
	f := newFixture(t)
	c, options := f.connect(), settings.SubscribeOptions{Group: f.queue("q", "quorum")}
	_, err := f.trySubscribe(c, "amq.topic/"+f.prefix+"a", options)
	f.check(err)
	_, err = f.trySubscribe(c, "amq.topic/"+f.prefix+"b", options)
	f.expectFault(err, core.FaultInvalid, "each other's messages")
}

func TestATemporarySubscriptionTakesNothingAndLeavesNothing(t *testing.T) {
	f := newFixture(t)
	events, queue := f.exchange("events", "topic"), f.queue("q", "quorum")
	f.check(f.ch.QueueBind(queue, "kept", events, false, nil))
	f.inject(events, "kept", amqp.Publishing{Body: []byte("before")})
	sub := f.subscribe(events+"/#", settings.SubscribeOptions{Temporary: true})
	f.inject(events, "kept", numbered(50)...) // more than the initial prefetch
	servicetest.Expect(t, "the first message", servicetest.Texts(f.receive(sub, 50)[:1]), events+"/kept 0")
	f.check(sub.Close(t.Context()))
	f.awaitReady(queue, 51)
	c := f.connect()
	waittest.Until(t, "the temporary queue is gone", func() bool {
		return f.publish(c, servicetest.Message(events+"/other", ""))[0] == "refused not-found"
	})
}

func TestATemporarySubscriptionIsRefusedWhereItWouldTakeMessages(t *testing.T) {
	f := newFixture(t)
	c, temporary := f.connect(), settings.SubscribeOptions{Temporary: true}
	_, err := f.trySubscribe(c, f.exchange("hash", "x-consistent-hash")+"/1", temporary)
	f.expectFault(err, core.FaultInvalid, "has the type x-consistent-hash")
	// With a name this long, the broker truncates its error before the exchange type.
	_, err = f.trySubscribe(c, f.exchange(strings.Repeat("x", 200), "x-consistent-hash")+"/1", temporary)
	f.expectFault(err, core.FaultInvalid, "may be a consistent-hash exchange")
	for _, kind := range []string{"direct", "fanout", "topic", "headers"} {
		_, err = f.trySubscribe(c, f.exchange(kind, kind)+"/1", temporary)
		f.check(err)
	}
}

func TestALavinMQQueueIsReadIfItsTypeIsStated(t *testing.T) {
	f := newFixture(t)
	queue := f.queue("q", "stream") // a stream stands in for a LavinMQ queue, because neither fails the plugin's check of the queue type
	proxy := tcpproxy.Start(t, strings.TrimPrefix(string(f.set.URL), "amqp://"), func(from *bufio.Reader, _ string) ([]byte, int, error) {
		chunk := make([]byte, 4096)
		n, err := from.Read(chunk)
		// "LavinMQ" is one byte shorter, so pad the next property's name to keep the frame's size.
		const rabbit, lavin = "productS\x00\x00\x00\x08RabbitMQ\x07", "productS\x00\x00\x00\x07LavinMQ\x08_"
		return bytes.Replace(chunk[:n], []byte(rabbit), []byte(lavin), 1), 0, err
	})
	f.set.URL = settings.URL("amqp://" + proxy.Address())
	c := f.connect()
	_, err := f.trySubscribe(c, queue, settings.SubscribeOptions{})
	f.expectFault(err, core.FaultInvalid, "set queue_type: classic, or set delivery_limit")
	for _, options := range []settings.SubscribeOptions{{QueueType: "classic"}, {DeliveryLimit: new(5)}} {
		_, err = f.trySubscribe(c, queue, options)
		f.check(err)
	}
}

func TestThePrefetchGrowsPastUnackedMessagesInOrder(t *testing.T) {
	f := newFixture(t)
	const n = 300
	for _, f.set.QueueType = range []string{"quorum", "classic"} {
		queue := f.queue(f.set.QueueType, f.set.QueueType)
		sub := f.subscribeAndAsk(queue)
		f.inject("", queue, numbered(n)...)
		f.awaitReady(queue, n-f.initialPrefetch()) // only the initial prefetch is taken; the rest stay available to other replicas
		var acks []pluginapi.Verdict
		for i := range n {
			d := f.receive(sub, 1)[0]
			if string(d.Message.Payload) != fmt.Sprint(i) || d.Attempt != 1 {
				t.Fatalf("message %d is %s, attempt %d", i, d.Message.Payload, d.Attempt)
			}
			if i%100 == 50 {
				sub.Settle(t.Context(), []pluginapi.Verdict{{Handle: d.Handle, Kind: core.VerdictRequeue, Delay: 20 * time.Minute}})
			} else {
				acks = append(acks, pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictAck})
			}
		}
		sub.Settle(t.Context(), acks)
		f.check(sub.Close(t.Context()))
		f.awaitReady(queue, 3)
		servicetest.Expect(t, "unacked", slices.Sorted(slices.Values([]string{string(f.get(queue).Body), string(f.get(queue).Body), string(f.get(queue).Body)})), "150", "250", "50")
	}
}

// The backlog omits unacked messages, which include the retries that the plugin delays.
func TestTheBacklogCannotProveADrain(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribeAndAsk(f.queue("q", "quorum")).(pluginapi.StatsReporter)
	waittest.Until(t, "the backlog is known", func() bool { return sub.Stats().HasBacklog })
	if got := sub.Stats().CountedAt; !got.IsZero() {
		t.Errorf("got a complete count at %v, want none", got)
	}
}

func TestAFixedPrefetchStaysAndTheBacklogIsReported(t *testing.T) {
	f := newFixture(t)
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(10)...)
	s, in := f.service()
	s.Handle(in.Subscription(queue, host.Options(settings.SubscribeOptions{Prefetch: 3})), servicetest.Always(host.Leave()))
	s.Start()
	s.AwaitRuns(3)
	s.Eventually("the backlog is 7", func() bool {
		backlog := s.Health().Endpoints[0].Subscriptions[0].Backlog
		return backlog != nil && *backlog == 7
	})
	s.Stop()
}

func TestADeletedQueueVoidsItsDeliveriesAndIsRecreated(t *testing.T) {
	f := newFixture(t)
	f.set.AutoCreate, f.set.QueueType = true, "classic"
	queue := f.prefix + "q"
	sub := f.subscribe(queue, settings.SubscribeOptions{})
	f.inject("", queue, numbered(1)...)
	f.receive(sub, 1)
	_, err := f.ch.QueueDelete(queue, false, false, false)
	f.check(err)
	if f.awaitVoid(sub).Returns {
		t.Error("the void says that the deleted message returns")
	}
	servicetest.Expect(t, "receipt", f.publish(f.connect(), servicetest.Message(queue, "new")), "confirmed")
	servicetest.Expect(t, "delivery", servicetest.Texts(f.receive(sub, 1)), queue+" new")
}
