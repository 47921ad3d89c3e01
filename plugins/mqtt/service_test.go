// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// persistentService returns a host whose plugin process has a persistent session
// at url.
func persistentService(t *testing.T, url string) (*servicetest.Service, *host.Endpoint) {
	t.Helper()
	s := servicetest.New(t)
	return s, s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, persistent(settingsFor(url, clientID)))
}

func TestFailingMessageIsRetriedThenDeadLettered(t *testing.T) {
	t.Parallel()
	for qos, wantAcks := range [][2]int{{0, 0}, {1, 0}, {0, 1}} { // one ack, because the retries are local
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			broker := embed(t, false)
			p := proxy.Start(t, broker.address)
			s, in := persistentService(t, p.URL())
			s.Handle(in.Subscription("orders", host.Options(settings.SubscribeOptions{QoS: new(qos)})),
				servicetest.Always(errors.New("out of stock")), host.MaxAttempts(3), servicetest.QuickBackoff(), host.DeadLetterTo(in.To("dead")))
			peer := connectAs(t, "mqtt://"+broker.address, "peer")
			dead := peer.subscribe(registration(t, "dead", settings.SubscribeOptions{}))
			s.Start()

			order := servicetest.Message("orders", "x", "tenant", "a")
			order.Options = servicetest.Options(t, settings.PublishOptions{QoS: new(qos)})
			peer.mustPublish(order)
			servicetest.Expect(t, "runs", s.AwaitRuns(3), "orders 1 x", "orders 2 x", "orders 3 x")
			letter := peer.receiveOne(dead).Message
			tenant, _ := letter.Headers.Get("tenant")
			attempts, _ := letter.Headers.Get("x-longshore-attempts")
			servicetest.Expect(t, "dead letter", []string{string(letter.Payload), string(tenant), string(attempts)}, "x", "a", "3")
			s.Stop()
			p.Await(proxy.ToServer, proxy.Disconnect, 1)
			if got := [2]int{p.Count(proxy.ToServer, proxy.Puback), p.Count(proxy.ToServer, proxy.Pubrec)}; got != wantAcks {
				t.Errorf("PUBACKs and PUBRECs: got %v, want %v", got, wantAcks)
			}
		})
	}
}

func TestUnackedMessageIsRedeliveredAfterPluginCrash(t *testing.T) {
	t.Parallel()
	broker := embed(t, false)
	s, in := persistentService(t, "mqtt://"+broker.address)
	results := make(chan error, 1)
	results <- host.Leave()
	close(results)
	s.Handle(in.Subscription("orders"), func(*host.Message[[]byte]) error { return <-results })
	s.Start()
	broker.publish("orders", "x")
	servicetest.Expect(t, "before the crash", s.AwaitRuns(1), "orders 1 x")
	killPlugin(t, s.Log.Lines(" pid=")[0])
	servicetest.Expect(t, "after the crash", s.AwaitRuns(1), "orders 1 x")
	s.Stop()
}

func TestShutdownHandlesQoS0MessagesBehindAFullWindow(t *testing.T) {
	t.Parallel()
	const window = 4
	broker := embed(t, false)
	s := servicetest.New(t, host.WithDrainLimit(servicetest.Timeout))
	in := s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, persistent(settingsFor("mqtt://"+broker.address, clientID)))
	release := make(chan struct{})
	s.Handle(in.Subscription("orders", host.Window(window, 1<<20)), func(*host.Message[[]byte]) error {
		<-release
		return nil
	})
	s.Handle(in.Subscription("marker"), servicetest.Always(nil))
	s.Start()
	for i := range 2 * window {
		broker.publish("orders", fmt.Sprint(i))
	}
	servicetest.Expect(t, "before the shutdown", s.AwaitStarted(1), "orders 1 0")
	if err := broker.server.Publish("orders", []byte("volatile"), false, 0); err != nil {
		t.Fatal(err)
	}
	broker.publish("marker", "x") // it follows the others on the connection
	s.AwaitStarted(1)
	s.Cancel()
	s.Log.Await(t, "host is shutting down")
	close(release)
	s.ExpectCleanExit()
	if runs := s.RemainingRuns(); !slices.Contains(runs, "orders 1 volatile") {
		t.Errorf("got the runs %q, want one of the QoS 0 message", runs)
	}
}

func TestDeadLetterKeepsBinaryCorrelationData(t *testing.T) {
	t.Parallel()
	url := "mqtt://" + embed(t, false).address
	s, in := persistentService(t, url)
	s.Handle(in.Subscription("orders"), servicetest.Always(errors.New("no")), host.MaxAttempts(2), servicetest.QuickBackoff(), host.DeadLetterTo(in.To("dead")))
	peer := connectAs(t, url, "peer")
	dead := peer.subscribe(registration(t, "dead", settings.SubscribeOptions{}))
	s.Start()
	peer.mustPublish(servicetest.Message("orders", "x", "correlation-id", "\x00\x01\xff"))
	s.AwaitRuns(2)
	if h := peer.receiveOne(dead).Message.Headers; h.Value("correlation-id") != "\x00\x01\xff" || h.Has(core.EncodedHeader) {
		t.Errorf("got headers %q", h)
	}
	s.Stop()
}
