// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// Retries use up deliveries only without a journal, where they are nacks.
func TestACreatedQueueAllowsMoreDeliveriesThanTheBrokersDefault(t *testing.T) {
	f := newFixture(t)
	f.set.AutoCreate = true
	queue := f.prefix + "q"
	s, in := f.attach(servicetest.NewWithoutJournal(t))
	s.Handle(in.Subscription(queue), servicetest.Always(errFailed), host.MaxAttempts(25), host.DeadLetterTo(in.To(queue+"-dead")))
	s.ExpectRoute(core.RetryNack)
	s.Start()
	// The transport must ignore a delivery count that the publisher copied from another message.
	f.inject("", queue, amqp.Publishing{Body: []byte("m"), Headers: amqp.Table{"x-delivery-count": int64(7)}})
	if runs := s.AwaitRuns(25); runs[0] != queue+" 1 m" || runs[24] != queue+" 25 m" {
		t.Errorf("runs: %q", runs)
	}
	if got := f.get(queue + "-dead").Headers[core.AttemptsHeader]; got != "25" {
		t.Errorf("the dead letter has had %v attempts", got)
	}
	s.Stop()
}

func TestTheDeliveryLimitOfAnExistingQueueIsNotSilent(t *testing.T) {
	f := newFixture(t)
	queue := f.queue("q", "quorum", "x-delivery-limit", 2)
	options := host.Options(settings.SubscribeOptions{DeliveryLimit: new(2)})
	s, in := f.attach(servicetest.NewWithoutJournal(t))
	s.Handle(in.Subscription(queue, options), servicetest.Always(errFailed), host.MaxAttempts(4), host.DeadLetterTo(in.To("dead")))
	s.ExpectRefused(queue, "MaxAttempts", "after 3 deliveries")

	s, in = f.attach(servicetest.NewWithoutJournal(t))
	s.Handle(in.Subscription(queue, options), servicetest.Always(errFailed), host.MaxAttempts(3), host.DeadLetterTo(in.To(f.queue("dead", "classic"))))
	s.Start()
	f.inject("", queue, numbered(1)...)
	s.AwaitRuns(3)
	s.Eventually("the last delivery is logged", func() bool { return len(s.Log.Lines("reached the queue's delivery limit")) == 1 })
	s.Stop()
}

func TestAutoCreateDoesNotHideTheDeliveryLimitOfAnExistingQueue(t *testing.T) {
	f := newFixture(t)
	f.set.AutoCreate = true
	s, in := f.attach(servicetest.NewWithoutJournal(t))
	s.Handle(in.Subscription(f.queue("q", "quorum", "x-max-length", 9)), servicetest.Always(errFailed), host.MaxAttempts(25), host.DeadLetterTo(in.To("dead")))
	s.Launch()
	waittest.Until(t, "startup ends", func() bool { return s.Ready() || s.Health().Reason != "" })
	s.Cancel()
	if err := s.Wait(); err == nil || !strings.Contains(err.Error(), "after 21 deliveries") {
		t.Errorf("got %v, want a refusal of MaxAttempts", err)
	}
}

func TestLocalRetriesUseNoDeliveries(t *testing.T) {
	f := newFixture(t)
	queue := f.queue("q", "quorum", "x-delivery-limit", 2)
	s, in := f.service()
	s.Handle(in.Subscription(queue, host.Options(settings.SubscribeOptions{DeliveryLimit: new(2)})), servicetest.Always(errFailed), servicetest.QuickBackoff())
	s.ExpectRoute(core.RetryLocal)
	s.Start()
	f.inject("", queue, numbered(1)...)
	s.AwaitRuns(10)
	s.Stop()
	servicetest.Expect(t, "dead letters", s.DeadLetters(), queue+" 0")
}

func TestAutoCreateServesAnExistingQueueWithoutAnAttemptLimit(t *testing.T) {
	f := newFixture(t)
	f.set.AutoCreate = true
	queue := f.queue("q", "quorum")
	s, in := f.attach(servicetest.NewLossy(t))
	s.Handle(in.Subscription(queue), func(m *host.Message[[]byte]) error {
		if m.Attempt() < 25 {
			return errFailed
		}
		return nil
	}, host.Backoff(host.Constant(time.Millisecond)))
	s.Start()
	f.inject("", queue, numbered(1)...)
	s.AwaitRuns(25) // more than the queue's delivery limit allows
	s.Stop()
}

func TestADeadLetterExchangeGetsWhatIsRejected(t *testing.T) {
	f := newFixture(t)
	for _, stated := range []bool{true, false} {
		dead := f.queue(fmt.Sprint("dead", stated), "classic")
		queue := f.queue(fmt.Sprint(stated), "quorum", "x-dead-letter-exchange", "", "x-dead-letter-routing-key", dead)
		s, in := f.attach(servicetest.NewLossy(t))
		s.Handle(in.Subscription(queue, host.Options(settings.SubscribeOptions{DeadLetterExchange: stated})), func(m *host.Message[[]byte]) error {
			if string(m.Value) == "0" {
				return host.Drop(errFailed)
			}
			return errFailed
		}, host.MaxAttempts(2))
		s.Start()
		f.inject("", queue, numbered(2)...)
		s.AwaitRuns(3)
		if !stated { // without the dead_letter_exchange option, a dropped message is rejected too
			servicetest.Expect(t, "dropped", []string{string(f.get(dead).Body)}, "0")
		}
		servicetest.Expect(t, "failed", []string{string(f.get(dead).Body)}, "1")
		s.Stop()
	}
}

func TestRetriesAndDeadLettersKeepTheOriginal(t *testing.T) {
	t.Parallel()
	t.Run("local retries", func(t *testing.T) {
		testOriginalIsKept(t, servicetest.New(t, host.WithDefaults(servicetest.QuickBackoff())), core.RetryLocal)
	})
	t.Run("copies without a journal", func(t *testing.T) { testOriginalIsKept(t, servicetest.NewWithoutJournal(t), core.RetryCopy) })
}

func testOriginalIsKept(t *testing.T, h *servicetest.Service, route core.RetryKind) {
	f := newFixture(t)
	events, queue, other, dead := f.exchange("events", "topic"), f.queue("q", "classic"), f.queue("other", "classic"), f.queue("dead", "classic")
	f.check(f.ch.QueueBind(other, "#", events, false, nil))
	s, in := f.attach(h)
	options := settings.SubscribeOptions{Group: queue, QueueType: "classic"}
	s.Handle(in.Subscription(events+"/order.*", host.Options(options)), servicetest.Always(errFailed), host.MaxAttempts(3), host.DeadLetterTo(in.To(dead)))
	s.ExpectRoute(route)
	s.Start()
	at := time.Unix(1_700_000_000, 0)
	typed := amqp.Table{
		"text": "a", "bytes": []byte("b"), "void": nil, "flag": true, "small": int8(-1), "number": int64(1) << 60, "time": at,
		"nested": amqp.Table{"list": []any{float32(1.5), "s", amqp.Decimal{Scale: 2, Value: 314}, int32(7), uint8(3), 2.5, int16(4)}},
	}
	sent := amqp.Publishing{
		Body: []byte("m"), Headers: maps.Clone(typed), ContentType: "text/plain", Priority: 4, Timestamp: at, Type: "order", AppId: "shop",
		Expiration: "600000", UserId: "guest",
	}
	sent.Headers["CC"] = []any{other} // if a retry copy kept this header, it would also go to the other queue
	f.inject(events, "order.new", sent)
	servicetest.Expect(t, "runs", s.AwaitRuns(3), events+"/order.new 1 m", events+"/order.new 2 m", events+"/order.new 3 m")
	got := f.get(dead)
	s.Stop()
	f.awaitReady(other, 1)

	maps.DeleteFunc(got.Headers, func(name string, _ any) bool { return strings.HasPrefix(name, "x-") })
	typed["amqp-cc"], typed["amqp-user-id"] = []any{other}, "guest"
	want := amqp.Delivery{
		Body: sent.Body, Headers: typed, ContentType: "text/plain", Priority: 4, Timestamp: at, Type: "order", AppId: "shop",
		DeliveryMode: amqp.Persistent, RoutingKey: dead,
	}
	got.Acknowledger, got.DeliveryTag = nil, 0
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("dead letter (-want +got):\n%s", diff)
	}
}
