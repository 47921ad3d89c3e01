// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// proxy starts a proxy for the fixture's broker.
func (f *fixture) proxy() *tcpproxy.Proxy {
	return tcpproxy.Start(f.t, strings.TrimPrefix(string(f.set.URL), "amqp://"), tcpproxy.Chunks)
}

func TestTheNextServerTakesOver(t *testing.T) {
	f := newFixture(t)
	direct := string(f.set.URL)
	first := f.proxy()
	f.set.URL = settings.URL("amqp://" + first.Address() + ", " + direct)
	queue := f.queue("q", "quorum")
	f.inject("", queue, numbered(1)...)
	sub := f.subscribe(queue, settings.SubscribeOptions{})
	f.receive(sub, 1)
	first.Refuse()
	first.Cut()
	if !f.awaitVoid(sub).Returns {
		t.Error("the void says that the message is lost")
	}
	if got := f.receive(sub, 1)[0].Attempt; got != 2 {
		t.Errorf("the redelivery has attempt %d", got)
	}
}

func TestADeletedQueueAffectsOnlyItsSubscription(t *testing.T) {
	f := newFixture(t)
	doomed, queue, out := f.queue("doomed", "quorum"), f.queue("q", "quorum"), f.queue("out", "quorum")
	s, in := f.service()
	s.Handle(in.Subscription(doomed), servicetest.Always(nil))
	s.Handle(in.Subscription(queue), servicetest.Always(nil), host.Forward(in.To(out)))
	s.Start()
	_, err := f.ch.QueueDelete(doomed, false, false, false)
	f.check(err)
	s.AwaitDown(doomed, "no queue")
	f.inject("", queue, numbered(3)...)
	f.awaitReady(out, 3)
	f.queue("doomed", "classic")
	s.AwaitDown(doomed, "it is a classic queue")
	_, err = f.ch.QueueDelete(doomed, false, false, false)
	f.check(err)
	f.inject("", f.queue("doomed", "quorum"), numbered(1)...)
	s.AwaitRuns(4)
	s.Eventually("the service is ready", s.Ready)
	s.Stop()
}

func TestBindingsReturnToExchangesThatAreDeclaredAgain(t *testing.T) {
	f := newFixture(t)
	quick, late := f.exchange("quick", "topic"), f.exchange("late", "topic")
	s, in := f.service()
	options := settings.SubscribeOptions{Group: f.queue("q", "quorum"), Bindings: []string{quick + "/group"}}
	s.Handle(in.Subscription(late+"/group", host.Options(options)), servicetest.Always(nil))
	s.Handle(in.Subscription(quick+"/temporary", host.Options(settings.SubscribeOptions{Temporary: true})), servicetest.Always(nil))
	s.Start()
	c := f.connect()
	awaitBinding := func(name string) {
		waittest.Until(t, name+" is bound", func() bool { return f.publish(c, servicetest.Message(name, "m"))[0] == "confirmed" })
		if run := s.AwaitRuns(1)[0]; !strings.HasPrefix(run, name) {
			t.Errorf("got the run %q, want one of %s", run, name)
		}
	}
	f.check(f.ch.ExchangeDelete(late, false, false))
	f.check(f.ch.ExchangeDelete(quick, false, false))
	f.exchange("quick", "topic")
	s.AwaitDown(late+"/group", "no exchange")
	f.exchange("late", "topic")
	awaitBinding(quick + "/group")
	awaitBinding(quick + "/temporary")
	awaitBinding(late + "/group")
	s.Eventually("the service is ready", s.Ready)
	s.Stop()
}

// With this consumer timeout, an ownership check is valid for one second. The connections time out much later.
func TestAnOrderedHandlerIsCanceledWhileTheBrokerDoesNotAnswer(t *testing.T) {
	t.Parallel()
	for _, queueType := range []string{"quorum", "classic"} {
		t.Run(queueType, func(t *testing.T) {
			f := newFixture(t)
			queue := f.queue("q", queueType, "x-single-active-consumer", true)
			f.inject("", queue, numbered(1)...)
			proxy := f.proxy()
			f.set.URL = settings.URL("amqp://" + proxy.Address())
			s, in := f.service()
			options := settings.SubscribeOptions{QueueType: queueType, ConsumerTimeout: core.Duration(time.Second)}
			stalled := false
			finished := make(chan struct{}, 1)
			host.Handle(in.Subscription(queue, host.Options(options)), func(ctx context.Context, _ *host.Message[[]byte]) error {
				if stalled {
					finished <- struct{}{}
					return nil
				}
				stalled = true
				proxy.Stall()
				defer proxy.Resume()
				<-ctx.Done()
				return ctx.Err()
			}, host.ByKeyFunc(func(core.Message) string { return "key" }), host.KeepOrder())
			s.Start()
			waittest.Receive(t, finished)
			if got := proxy.Accepted(); got > 3 { // the third connection checks the cluster's majority
				t.Errorf("got %d connections: the handler ran until the connection was lost", got)
			}
			s.Stop()
		})
	}
}

func TestAbortedPublishIsNotSentAgain(t *testing.T) {
	f := newFixture(t)
	proxy := f.proxy()
	f.set.URL = settings.URL("amqp://" + proxy.Address())
	queue, conn := f.queue("q", "classic"), f.connect()
	servicetest.Expect(t, "receipts", f.publish(conn, servicetest.Message(queue, "first")), "confirmed")
	f.get(queue)

	proxy.Stall(tcpproxy.ToClient)
	receipt := make(chan pluginapi.Receipt, 1)
	conn.Publish(f.context(), []pluginapi.Outgoing{servicetest.Message(queue, "unconfirmed")}, func(_ int, r pluginapi.Receipt) { receipt <- r })
	f.get(queue)
	f.check(conn.(pluginapi.PublishAborter).AbortPublishes(f.context()))
	if r := <-receipt; r.Status != pluginapi.ReceiptUnknown || !strings.Contains(r.Fault.Message, net.ErrClosed.Error()) {
		t.Errorf("got the status %v with %v, want an unknown outcome because the socket was closed", r.Status, r.Fault)
	}

	proxy.Resume()
	waittest.Until(t, "publishing resumes", func() bool { return f.publish(conn, servicetest.Message(queue, "later"))[0] == "confirmed" })
	if got := string(f.get(queue).Body); got != "later" {
		t.Errorf("got %q, want only the later message", got)
	}
}
