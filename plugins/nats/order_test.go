// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// proxiedFixture returns a fixture with a stream, whose transport connects through a proxy.
func proxiedFixture(t *testing.T) (*fixture, *tcpproxy.Proxy) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	proxy := tcpproxy.Start(t, strings.TrimPrefix(string(f.settings.URL), "nats://"), tcpproxy.Chunks)
	f.settings.URL = settings.URL("nats://" + proxy.Address())
	return f, proxy
}

// serveOneKey starts a service that keeps all messages in order.
func (f *fixture) serveOneKey(ackWait time.Duration, handle func(*host.Message[[]byte]) error) *servicetest.Service {
	s, in := f.service()
	sub := in.Subscription(f.name, host.Options(options{Group: "g", AckWait: core.Duration(ackWait)}))
	s.Handle(sub, handle, host.Workers(4), host.KeepOrder(), host.ByKeyFunc(func(core.Message) string { return "key" }))
	s.Start()
	f.Cleanup(func() {
		s.Abort()
		s.Wait()
	})
	return s
}

// expectInOrder waits until the messages 1 to n are acked. The handler may see a message again, but
// must not skip any, and must see message n last.
func (f *fixture) expectInOrder(s *servicetest.Service, n int) {
	f.Helper()
	s.Eventually("all messages are acked", func() bool { return f.consumerInfo().AckFloor.Stream == uint64(n) })
	last := 0
	for _, run := range s.Runs() {
		next := int(run[len(run)-1] - '0')
		if next > last+1 {
			f.Fatalf("%d follows %d in %q", next, last, s.Runs())
		}
		last = next
	}
	if last != n {
		f.Errorf("the key ends on %d, want %d: %q", last, n, s.Runs())
	}
}

func TestAcksInAnOutageArriveAfterTheReconnect(t *testing.T) {
	f, proxy := proxiedFixture(t)
	cut := sync.OnceFunc(func() {
		proxy.Refuse()
		proxy.Cut()
	})
	s := f.serveOneKey(time.Hour, func(*host.Message[[]byte]) error {
		cut()
		return nil
	})
	f.produce("1")
	s.Eventually("the ack fails", func() bool { return len(s.Log.Lines("will be sent again")) > 0 })
	proxy.Resume()
	// Wait for the reconnect before producing more, or the server may send the message to the closed connection.
	s.Eventually("the ack arrives", func() bool { return f.consumerInfo().AckFloor.Stream == 1 })
	f.produce("2")
	f.expectInOrder(s, 2)
}

func TestLaterMessagesDoNotOvertakeDeliveriesThatWereLostOnTheWay(t *testing.T) {
	f, proxy := proxiedFixture(t)
	s := f.serveOneKey(2*time.Second, servicetest.Always(nil))
	s.Eventually("a pull is open", func() bool { return f.consumerInfo().NumWaiting > 0 })
	proxy.Stall(tcpproxy.ToClient)
	f.produce("1", "2", "3")
	s.Eventually("the server delivers", func() bool { return f.consumerInfo().NumAckPending > 0 })
	proxy.Cut()
	proxy.Resume()
	f.produce("4", "5", "6", "7", "8", "9")
	f.expectInOrder(s, 9)
}

func (f *fixture) subscribeInOrder() subscription {
	f.Helper()
	encoded, err := pluginapi.EncodeOptions(options{Group: "g", AckWait: core.Duration(time.Hour)})
	check(f.T, err)
	sub, err := f.connect().Subscribe(f.Context(), pluginapi.Registration{Name: f.name, Options: encoded, KeepOrder: true})
	check(f.T, err)
	return subscription{sub, f.T}
}

func TestGracefulRestartKeepsOrderWithoutTheAckWait(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	f.produce("1", "2", "3", "4")
	old := f.subscribeInOrder()
	old.settle(ack, old.expect("1", "2", "3")[0])
	old.Subscription.(pluginapi.Finisher).Finish(t.Context(), nil)
	check(t, old.Close(t.Context()))
	f.subscribeInOrder().expect("2", "3", "4")
}

func TestSecondReplicaDoesNotWaitForTheMessagesOfTheFirst(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	first := f.subscribeInOrder()
	f.produce("unacked")
	first.take(1)
	second := f.serveOneKey(time.Hour, servicetest.Always(nil))
	consumer, err := f.js.Consumer(t.Context(), f.name, "g")
	check(t, err)
	busy, err := consumer.Consume(func(jetstream.Msg) {})
	check(t, err)
	defer busy.Stop()
	waittest.Until(t, "the second replica handles a message", func() bool {
		f.produce("new")
		return len(second.Runs()) > 0
	})
	servicetest.Expect(t, "warnings", second.Log.Lines("not redelivered in time"))
}
