// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// held is a service that connects through a proxy and subscribes to the topic "t". Its handler's first run
// blocks until the test sends a result.
type held struct {
	*service
	p    *proxy.Proxy
	goOn chan error // the test sends the result of the handler's first run here
}

// hold starts a service and waits until its handler blocks in the first run. Later runs return laterResult.
func hold(t *testing.T, h *servicetest.Service, b *mosquitto.Broker, session func(*settings.Settings), laterResult error, rules ...host.Rule) *held {
	t.Helper()
	s := &held{p: proxy.Start(t, b.Address()), goOn: make(chan error, 1)}
	s.service = attach(t, h, b, session, through(s.p))
	var ran atomic.Bool
	s.Handle(s.subscription("t", 1), func(*host.Message[[]byte]) error {
		if !ran.Swap(true) {
			return <-s.goOn
		}
		return laterResult
	}, append(rules, host.MaxAttempts(2))...)
	s.Start()
	s.put("t", "x", 1)
	servicetest.Expect(t, "runs", s.AwaitStarted(1), "t 1 x")
	return s
}

// disconnect cuts the connection and waits until the service logs it. New connections are refused
// until reconnect is called.
func (h *held) disconnect() {
	h.t.Helper()
	h.p.Refuse()
	h.p.Cut()
	h.Eventually("the disconnect is logged", func() bool { return len(h.Log.Lines("level=WARN", "endpoint=in", "no connection", "reason=")) > 0 })
}

// reconnect accepts connections again, and waits until the service logs the session as "resumed" or "lost".
func (h *held) reconnect(session string) {
	h.t.Helper()
	h.p.Resume()
	h.Eventually("the reconnect is logged", func() bool { return len(h.Log.Lines("MQTT connected again: session "+session)) > 0 })
}

func TestServiceOutlastsRefusedCredentials(t *testing.T) {
	t.Parallel()
	h := hold(t, servicetest.New(t), mosquitto.Start(t, restartable), persistentSession, nil, servicetest.QuickBackoff())
	h.b.Stop()
	h.b.Configure(mosquitto.Config{Persistent: true, DefaultLimits: true, Users: map[string]string{"ann": "secret"}})
	h.b.Start()
	h.Eventually("the refusal is logged", func() bool { return len(h.Log.Lines("level=WARN", "(0x87)", "check the username")) > 0 })
	h.Eventually("the service is not ready", func() bool { return !h.Health().Ready })
	h.goOn <- host.Retry(nil)
	h.b.Stop()
	h.b.Configure(restartable)
	h.b.Start()
	servicetest.Expect(t, "runs", h.AwaitRuns(1), "t 2 x") // the local retry; the redelivered original must not run too
	h.Eventually("the service is ready", func() bool { return h.Health().Ready })
	h.b.Await(1, "Received PUBACK from "+clientID)
	h.stop()
	h.expectCodes(nil)
}

func TestRenewedCertificatesAreUsedWithoutARestart(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{TLS: true, ClientCertificates: true, DefaultLimits: true})
	set := settingsFor(b.URL(), clientID)
	set.TLSCA = b.CA()
	set.TLSCert, set.TLSKey = b.Certificate()
	d := opened(t, set, topics(t, "a"))
	s, states := d.subscribe(registration(t, "a", settings.SubscribeOptions{})), d.states()
	b.Stop()
	os.Remove(set.TLSKey)
	waittest.Until(t, "the state names the missing file", func() bool {
		l := states.last()
		return !l.Up && strings.Contains(l.Reason, "tls_key")
	})
	b.RenewCertificates()
	b.Start()
	d.mustPublish(servicetest.Message("a", "1"))
	d.receive(s, 1)
	if l := states.last(); !l.Up {
		t.Errorf("got %+v", l)
	}
}

func TestRetryAcrossReconnectIsCopiedOnlyIfNotRedelivered(t *testing.T) {
	t.Parallel()
	for name, early := range map[string]bool{"handler returns while disconnected": true, "handler returns after the reconnect": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			during := func(h *held, session string) {
				h.disconnect()
				if early {
					h.goOn <- host.Retry(nil)
				}
				h.reconnect(session)
				if !early {
					h.goOn <- host.Retry(nil)
				}
			}
			t.Run("session resumes", func(t *testing.T) {
				h := hold(t, servicetest.NewLossy(t), shared.For(t), persistentSession, nil)
				during(h, "resumed")
				servicetest.Expect(t, "runs", h.AwaitRuns(1), "t 1 x")
				h.stop()
				h.expectSent("out PUBACK #1")
				h.expectInOrder("in PUBLISH t q1 #1", "in PUBLISH t q1 dup #1", "out PUBACK #1")
				h.expectCodes(nil)
			})
			t.Run("new session", func(t *testing.T) {
				h := hold(t, servicetest.NewLossy(t), shared.For(t), cleanSession, nil)
				during(h, "lost")
				servicetest.Expect(t, "runs", h.AwaitRuns(1), "t 2 x")
				h.stop()
				h.expectSent("out PUBLISH t q1 @1", "out PUBACK #1") // only the copy is acked
				h.expectCodes(nil)
			})
		})
	}
}

func TestLateAckDoesNotSettleMessageWithSamePacketID(t *testing.T) {
	t.Parallel()
	h := hold(t, servicetest.New(t), shared.For(t), cleanSession, host.Leave(), host.Workers(2))
	h.disconnect()
	h.reconnect("lost")
	h.b.Await(2, "Sending SUBACK to "+clientID) // wait for the SUBACK, since the plugin logs the reconnect earlier
	h.put("t", "stranger", 1)
	servicetest.Expect(t, "runs", h.AwaitStarted(1), "t 1 stranger")
	h.goOn <- nil
	h.AwaitRuns(0)
	h.stop()
	if n := h.countPackets("in PUBLISH t q1 #1"); n != 2 {
		t.Errorf("%d deliveries have this packet id", n)
	}
	h.expectSent()
	h.expectCodes(nil)
}

// The broker restarts while handlers are running, and the plugin is killed as they finish. No message may
// be lost, and no ack may name a packet id that the restarted broker has not delivered.
func TestBrokerRestartAndPluginCrashLoseNothing(t *testing.T) {
	t.Parallel()
	const busy, more = 3, 30
	s := newService(t, mosquitto.Start(t, restartable), persistentSession, receiveMaximum(busy))
	var waiting atomic.Int32
	goOn := make(chan struct{})
	marked := make(chan string, 1000)
	s.Handle(s.subscription("t", 1), func(m *host.Message[[]byte]) error {
		if m.Header("mqtt-redelivered") == "true" {
			marked <- string(m.Value)
		}
		if waiting.Add(1) <= busy {
			<-goOn
		}
		return nil
	}, host.Workers(2*busy))
	s.Start()
	s.b.PublishAll(mosquitto.Message{Topic: "t", QoS: 1}, numbers(busy + more)[:busy]...)
	handled := s.AwaitStarted(busy)
	s.b.Stop()
	s.b.Start()
	s.Eventually("the session is resumed", func() bool { return len(s.Log.Lines("session resumed")) > 0 })
	s.b.PublishAll(mosquitto.Message{Topic: "t", QoS: 1}, numbers(busy + more)[busy:]...)
	close(goOn)
	s.kill()
	all := map[string]bool{}
	s.Eventually("all messages are handled", func() bool {
		for _, r := range append(s.RemainingRuns(), handled...) {
			all[r] = true
		}
		return len(all) == busy+more
	})
	s.Cancel()
	s.ExpectCleanExit()
	if len(marked) < busy {
		t.Errorf("%d are marked as redelivered", len(marked))
	}
	delivered := map[string]bool{}
	for _, p := range s.trace() {
		id := p[strings.LastIndex(p, " ")+1:]
		switch {
		case strings.HasPrefix(p, "in PUBLISH"):
			delivered[id] = true
		case strings.HasPrefix(p, "out PUBACK") && !delivered[id]:
			t.Errorf("%s was not delivered since the broker started", p)
		}
	}
}

func TestQoS2IsHandledOnceWhereverPUBRECIsCut(t *testing.T) {
	t.Parallel()
	const n = 21
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	s := newService(t, b, persistentSession, through(p))
	s.Handle(s.subscription("t", 2), servicetest.Always(nil))
	s.Start()
	for i, payload := range numbers(n) {
		if i%7 == 6 {
			p.CutAt(proxy.ToServer, proxy.Pubrec, 1, proxy.CutPoint(i%3))
		}
		s.put("t", payload, 2)
	}
	runs := s.AwaitRuns(n)
	// All handlers can finish before the proxy has cut the connection, so wait for the reconnects too.
	waittest.Until(t, "the plugin has reconnected twice", func() bool { return p.Accepted() >= 3 })
	s.Stop()
	slices.Sort(runs)
	if len(slices.Compact(runs)) != n {
		t.Errorf("%d connections, runs %q", p.Accepted(), runs)
	}
}

// The restarted plugin must answer a PUBREL for a message that the killed process received. Otherwise the
// broker never frees the packet identifier.
func TestQoS2HandshakeCompletesAfterPluginCrash(t *testing.T) {
	t.Parallel()
	const n = 5
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	s := newService(t, b, persistentSession, through(p), receiveMaximum(1))
	goOn := make(chan struct{})
	s.Handle(s.subscription("t", 2), func(m *host.Message[[]byte]) error {
		if string(m.Value) == "cut" {
			<-goOn
		}
		return nil
	})
	s.Start()
	s.put("t", "cut", 2)
	s.AwaitStarted(1)
	p.Stall(proxy.ToClient)
	close(goOn)
	s.b.Await(1, "Sending PUBREL to "+clientID) // the proxy is stalled, so this PUBREL never reaches the plugin
	s.kill()
	p.Resume()
	for _, payload := range numbers(n) {
		s.put("t", payload, 2)
	}
	got := map[string]int{}
	s.Eventually("all messages are handled", func() bool {
		for _, r := range s.RemainingRuns() {
			got[r]++
		}
		return len(got) >= n && got["t 1 5"] > 0
	})
	s.Cancel()
	s.ExpectCleanExit()
	for _, payload := range numbers(n) {
		if got["t 1 "+payload] != 1 {
			t.Errorf("%s is handled %d times", payload, got["t 1 "+payload])
		}
	}
	if more := got["t 1 cut"]; more > 1 {
		t.Errorf("the interrupted message is handled %d times", 1+more)
	}
}

func TestRetainedMessageIsNotRepeatedOnReconnect(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	b.Publish(mosquitto.Message{Topic: "r/1", Payload: []byte("x"), QoS: 1, Retain: true})
	s := newService(t, b, persistentSession, through(p))
	s.Handle(s.subscriptionWith("r/#", settings.SubscribeOptions{Filter: true}), servicetest.Always(nil))
	s.Start()
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "r/1 1 x")
	b.Await(1, "Received PUBACK from "+clientID)
	p.Cut()
	s.Eventually("the session is resumed", func() bool { return len(s.Log.Lines("session resumed")) > 0 })
	b.Publish(mosquitto.Message{Topic: "r/2", Payload: []byte("last"), QoS: 1})
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "r/2 1 last")
	s.stop()
}
