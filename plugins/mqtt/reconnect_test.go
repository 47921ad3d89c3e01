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

// held is a service behind a proxy, with a subscription to t whose first run
// waits for the test.
type held struct {
	*service
	p    *proxy.Proxy
	goOn chan error // the result of the first run
}

// hold returns such a service with its first run in flight. Later runs return then.
func hold(t *testing.T, b *mosquitto.Broker, session func(*settings.Settings), then error, rules ...host.Rule) *held {
	t.Helper()
	h := &held{p: proxy.Start(t, b.Address()), goOn: make(chan error, 1)}
	h.service = newService(t, b, session, through(h.p))
	var ran atomic.Bool
	h.Handle(h.reads("t", 1), func(*host.Message[[]byte]) error {
		if !ran.Swap(true) {
			return <-h.goOn
		}
		return then
	}, append(rules, host.MaxAttempts(2))...)
	h.Start()
	h.put("t", "x", 1)
	servicetest.Expect(t, "runs", h.AwaitStarted(1), "t 1 x")
	return h
}

// lost cuts the connection and waits until the service has seen it; none is made
// until back.
func (h *held) lost() {
	h.t.Helper()
	h.p.Refuse()
	h.p.Cut()
	h.Eventually("the disconnect is logged", func() bool { return len(h.Log.Lines("level=WARN", "endpoint=in", "no connection", "reason=")) > 0 })
}

// back lets the service connect, and waits until its session is there.
func (h *held) back(session string) {
	h.t.Helper()
	h.p.Resume()
	h.Eventually("the reconnect is logged", func() bool { return len(h.Log.Lines("MQTT connected again: session "+session)) > 0 })
}

func TestServiceOutlastsRefusedCredentials(t *testing.T) {
	t.Parallel()
	h := hold(t, mosquitto.Start(t, restartable), keptSession, nil)
	h.b.Stop()
	h.b.Configure(mosquitto.Config{Persistent: true, DefaultLimits: true, Users: map[string]string{"ann": "secret"}})
	h.b.Start()
	h.Eventually("the refusal is logged", func() bool { return len(h.Log.Lines("level=WARN", "(0x87)", "check the username")) > 0 })
	h.Eventually("the service is not ready", func() bool { return !h.Health().Ready })
	h.goOn <- host.Retry(nil)
	h.b.Stop()
	h.b.Configure(restartable)
	h.b.Start()
	servicetest.Expect(t, "runs", h.AwaitRuns(1), "t 1 x")
	h.Eventually("the service is ready", func() bool { return h.Health().Ready })
	h.stop()
	h.codes(nil)
}

func TestRenewedCertificatesAreUsedWithoutARestart(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{TLS: true, ClientCertificates: true, DefaultLimits: true})
	set := at(b.URL(), clientID)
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
	d.confirmed(servicetest.Message("a", "1"))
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
				h.lost()
				if early {
					h.goOn <- host.Retry(nil)
				}
				h.back(session)
				if !early {
					h.goOn <- host.Retry(nil)
				}
			}
			t.Run("session resumes", func(t *testing.T) {
				h := hold(t, shared.For(t), keptSession, nil)
				during(h, "resumed")
				servicetest.Expect(t, "runs", h.AwaitRuns(1), "t 1 x")
				h.stop()
				h.sent("out PUBACK #1")
				h.inOrder("in PUBLISH t q1 #1", "in PUBLISH t q1 dup #1", "out PUBACK #1")
				h.codes(nil)
			})
			t.Run("new session", func(t *testing.T) {
				h := hold(t, shared.For(t), cleanSession, nil)
				during(h, "lost")
				servicetest.Expect(t, "runs", h.AwaitRuns(1), "t 2 x")
				h.stop()
				h.sent("out PUBLISH t q1 @1", "out PUBACK #1") // the ack is the copy's
				h.codes(nil)
			})
		})
	}
}

func TestLateAckDoesNotSettleMessageWithSamePacketID(t *testing.T) {
	t.Parallel()
	h := hold(t, shared.For(t), cleanSession, host.Leave(), host.Workers(2))
	h.lost()
	h.back("lost")
	h.b.Await(2, "Sending SUBACK to "+clientID) // the reconnect is logged before the broker has the subscription
	h.put("t", "stranger", 1)
	servicetest.Expect(t, "runs", h.AwaitStarted(1), "t 1 stranger")
	h.goOn <- nil
	h.AwaitRuns(0)
	h.stop()
	if n := h.passed("in PUBLISH t q1 #1"); n != 2 {
		t.Errorf("%d deliveries have this packet id", n)
	}
	h.sent()
	h.codes(nil)
}

// Handlers that are busy over a restart of the broker: nothing is lost, also where
// the plugin is killed right behind their acks, and nobody else's packet is acked.
func TestBrokerRestartAndPluginCrashLoseNothing(t *testing.T) {
	t.Parallel()
	const busy, more = 3, 30
	s := newService(t, mosquitto.Start(t, restartable), keptSession, receiveMaximum(busy))
	var waiting atomic.Int32
	goOn := make(chan struct{})
	marked := make(chan string, 1000)
	s.Handle(s.reads("t", 1), func(m *host.Message[[]byte]) error {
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
	s := newService(t, b, keptSession, through(p))
	s.Handle(s.reads("t", 2), servicetest.Always(nil))
	s.Start()
	for i, payload := range numbers(n) {
		if i%7 == 6 {
			p.CutAt(proxy.ToServer, proxy.Pubrec, 1, proxy.CutPoint(i%3))
		}
		s.put("t", payload, 2)
	}
	runs := s.AwaitRuns(n)
	// The handler can finish before the cuts take effect.
	waittest.Until(t, "the plugin has reconnected twice", func() bool { return p.Accepted() >= 3 })
	s.Stop()
	slices.Sort(runs)
	if len(slices.Compact(runs)) != n {
		t.Errorf("%d connections, runs %q", p.Accepted(), runs)
	}
}

// A PUBREL for what a former process has received is answered, and its packet
// identifier is free again.
func TestQoS2HandshakeCompletesAfterPluginCrash(t *testing.T) {
	t.Parallel()
	const n = 5
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	s := newService(t, b, keptSession, through(p), receiveMaximum(1))
	goOn := make(chan struct{})
	s.Handle(s.reads("t", 2), func(m *host.Message[[]byte]) error {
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
	s.b.Await(1, "Sending PUBREL to "+clientID) // which does not arrive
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
		t.Errorf("what was cut is handled %d times", 1+more)
	}
}

func TestRetainedMessageIsNotRepeatedOnReconnect(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	b.Publish(mosquitto.Message{Topic: "r/1", Payload: []byte("x"), QoS: 1, Retain: true})
	s := newService(t, b, keptSession, through(p))
	s.Handle(s.readsWith("r/#", settings.SubscribeOptions{Filter: true}), servicetest.Always(nil), host.RetryTo(s.to("b")))
	s.Start()
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "r/1 1 x")
	b.Await(1, "Received PUBACK from "+clientID)
	p.Cut()
	s.Eventually("the session is resumed", func() bool { return len(s.Log.Lines("session resumed")) > 0 })
	b.Publish(mosquitto.Message{Topic: "r/2", Payload: []byte("last"), QoS: 1})
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "r/2 1 last")
	s.stop()
}
