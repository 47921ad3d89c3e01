// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// copyOf returns the message that a host would publish to retry or dead-letter x.
func copyOf(x *pluginapi.Delivery, to string, purpose pluginapi.Purpose) pluginapi.Outgoing {
	return pluginapi.Outgoing{
		Message: core.Message{Name: to, Payload: x.Message.Payload, Headers: x.Message.Headers}, Purpose: purpose, Carry: x.Carry,
	}
}

// A retry copy keeps the original's QoS (raised to at least 1) and remaining expiry. A dead letter does not
// expire. Neither has the retain flag.
func TestCopyInheritsQoSAndExpiry(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	d := connectAs(t, b.URL(), b.Name("svc"))
	s := d.subscribe(registration(t, b.Name("in"), settings.SubscribeOptions{QoS: new(2)}))
	watch := b.Subscribe(2, []string{"retry", "dead"})
	for qos := range 3 {
		b.Publish(mosquitto.Message{Topic: "in", Payload: []byte("x"), QoS: qos, Retain: true, Expiry: 600})
		x := d.receiveOne(s)
		for topic, purpose := range map[string]pluginapi.Purpose{"retry": pluginapi.PurposeRetry, "dead": pluginapi.PurposeDeadLetter} {
			d.mustPublish(copyOf(&x, b.Name(topic), purpose))
			got := watch.Messages(1)[0]
			expires := topic == "retry"
			if got.Topic != topic || got.QoS != max(qos, 1) || got.Retain || (got.Expiry > 0) != expires || got.Expiry > 600 {
				t.Errorf("QoS %d: %s has QoS %d, retain %t, expiry %d", qos, topic, got.QoS, got.Retain, got.Expiry)
			}
		}
	}
	if late := b.Subscribe(1, []string{"retry", "dead"}).Drain(); len(late) > 0 {
		t.Errorf("retained: %v", late)
	}
	x := pluginapi.Delivery{Message: core.Message{Payload: []byte("x")}, Carry: []byte("of another transport")}
	d.mustPublish(copyOf(&x, b.Name("retry"), pluginapi.PurposeRetry))
	if got := watch.Messages(1)[0]; got.QoS != 1 || got.Expiry != 0 {
		t.Errorf("a foreign delivery's copy has QoS %d, expiry %d", got.QoS, got.Expiry)
	}
}

// The retry copy of an expired message is confirmed and logged, but not sent. Its dead letter is sent.
func TestExpiredMessageIsDeadLetteredButNotRetried(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	d := connectAs(t, b.URL(), b.Name("svc"))
	s := d.subscribe(registration(t, b.Name("in"), settings.SubscribeOptions{}))
	watch := b.Subscribe(1, []string{"retry", "dead"})
	b.Publish(mosquitto.Message{Topic: "in", Payload: []byte("x"), QoS: 1, Expiry: 600})
	x := d.receiveOne(s)
	life, ok := carry.Parse(x.Carry)
	if left, expires := life.Expiry(time.Now()); !ok || !expires || left == 0 || left > 600 {
		t.Fatalf("the delivery carries %+v", life)
	}
	life.Deadline = time.Now().UnixMilli() // the message expires now
	x.Carry = carry.Append(nil, &life)
	d.mustPublish(copyOf(&x, b.Name("retry"), pluginapi.PurposeRetry), copyOf(&x, b.Name("dead"), pluginapi.PurposeDeadLetter))
	servicetest.Expect(t, "messages", watch.Drain(), "dead x")
	waittest.Until(t, "the expired copy is logged", func() bool { return len(d.log.Lines("level=WARN", "expired")) > 0 })
	if lines := d.log.Lines("level=WARN", "expired"); len(lines) != 1 || !strings.Contains(lines[0], "topic="+b.Name("retry")) {
		t.Errorf("log %v", lines)
	}
}

// After a reconnect, a retry copy is not sent if the broker will redeliver the original. If the original
// was acked or lost with the session, the copy is sent, because the message would otherwise be lost.
func TestCopiesOverReconnect(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		change func(*settings.Settings)
		acked  bool
		sent   bool
	}{
		"redelivered": {persistentSession, false, false},
		"acked":       {persistentSession, true, true},
		"lost":        {cleanSession, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := shared.For(t)
			p := proxy.Start(t, b.Address())
			d := connectAs(t, p.URL(), b.Name("svc"), tt.change)
			s := d.subscribe(registration(t, b.Name("in"), settings.SubscribeOptions{}))
			watch := b.Subscribe(1, []string{"retry"})
			b.Publish(mosquitto.Message{Topic: "in", Payload: []byte("x"), QoS: 1})
			x := d.receiveOne(s)
			if tt.acked {
				s.Settle(d.ctx, []pluginapi.Verdict{{Handle: x.Handle, Kind: core.VerdictAck}})
				p.Await(proxy.ToServer, proxy.Puback, 1)
			}
			down := make(chan struct{}, 1)
			d.conn.(pluginapi.LinkReporter).ReportLink(func(l pluginapi.LinkState) {
				if !l.Up {
					down <- struct{}{}
				}
			})
			p.Refuse()
			p.Cut()
			<-down // wait for the disconnect, because a copy written earlier might reach the broker
			waiting := make(chan pluginapi.Receipt, 1)
			d.conn.Publish(d.ctx, []pluginapi.Outgoing{copyOf(&x, b.Name("retry"), pluginapi.PurposeRetry)}, func(_ int, r pluginapi.Receipt) { waiting <- r })
			p.Resume()
			later := func() pluginapi.Receipt { return d.publish(copyOf(&x, b.Name("retry"), pluginapi.PurposeRetry))[0] }
			for i, r := range []pluginapi.Receipt{<-waiting, later()} {
				if confirmed := r.Status == pluginapi.ReceiptConfirmed; confirmed != tt.sent || !confirmed && !r.Fault.Transient {
					t.Errorf("copy %d: %d %v", i, r.Status, r.Fault)
				}
			}
			want := []string{"retry x", "retry x"}
			if !tt.sent {
				want = nil
			}
			servicetest.Expect(t, "copies", watch.Drain(), want...)
		})
	}
}

// A retry copy uses the connection that delivered its original. Only that session tracks pending redeliveries.
func TestCopyUsesTheConnectionOfItsDelivery(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	d := connectAs(t, b.URL(), b.Name("svc"))
	s := d.subscribe(registration(t, b.Name("in"), settings.SubscribeOptions{Connection: "own"}))
	b.Publish(mosquitto.Message{Topic: "in", Payload: []byte("x"), QoS: 1})
	x := d.receiveOne(s)
	d.mustPublish(copyOf(&x, b.Name("retry"), pluginapi.PurposeRetry), servicetest.Message(b.Name("other"), "y"), copyOf(&x, b.Name("retry"), pluginapi.PurposeRetry))
	if n := len(b.Await(2, "Received PUBLISH from svc-own")); n != 2 {
		t.Errorf("%d copies over the delivery's own connection", n)
	}
	if n := len(b.Await(1, "Received PUBLISH from svc ")); n != 1 {
		t.Errorf("%d messages over the default connection, want 1", n)
	}
}
