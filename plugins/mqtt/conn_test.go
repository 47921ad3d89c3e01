// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// Two subscriptions to one filter share a single SUBSCRIBE and receive alternate messages.
func TestSubscriptionsToOneFilterTakeTurns(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	u := topics(t, b.Name("jobs"), b.Name("jobs"))
	d := opened(t, settingsFor(b.URL(), b.Name("shop")), u)
	first, second := d.subscribe(u.Registrations[0]), d.subscribe(u.Registrations[1])
	b.PublishAll(mosquitto.Message{Topic: "jobs", QoS: 1}, "1", "2", "3", "4")
	one, _ := d.receive(first, 2)
	other, _ := d.receive(second, 2)
	got := append(servicetest.Payloads(one), servicetest.Payloads(other)...)
	slices.Sort(got)
	if !slices.Equal(got, []string{"1", "2", "3", "4"}) {
		t.Errorf("got %v and %v", servicetest.Payloads(one), servicetest.Payloads(other))
	}
	d.ack(first, one...)
	d.ack(second, other...)
	b.Await(4, "Received PUBACK from shop")
	if n := len(b.Lines("Received SUBSCRIBE from shop")); n != 1 {
		t.Errorf("subscribed %d times", n)
	}
	// After one subscription closes, the other receives every message.
	if err := second.Close(d.ctx); err != nil {
		t.Error(err)
	}
	b.PublishAll(mosquitto.Message{Topic: "jobs", QoS: 1}, "5", "6")
	more, _ := d.receive(first, 2)
	if !slices.Equal(servicetest.Payloads(more), []string{"5", "6"}) {
		t.Error(servicetest.Payloads(more))
	}
	if n := len(b.Lines("Received UNSUBSCRIBE from shop")); n != 0 {
		t.Errorf("unsubscribed %d times", n)
	}
}

func TestDedicatedConnectionHasItsOwnReceiveMaximum(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	set := settingsFor(b.URL(), b.Name("shop"))
	set.ReceiveMaximum = 1
	u := usage(registration(t, b.Name("slow"), settings.SubscribeOptions{}), registration(t, b.Name("quick"), settings.SubscribeOptions{Connection: "own"}))
	d := opened(t, set, u)
	slow, quick := d.subscribe(u.Registrations[0]), d.subscribe(u.Registrations[1])
	b.PublishAll(mosquitto.Message{Topic: "slow", QoS: 1}, "1", "2")
	held, _ := d.receive(slow, 1)
	b.PublishAll(mosquitto.Message{Topic: "quick", QoS: 1}, "a", "b")
	for _, want := range []string{"a", "b"} {
		ds, _ := d.receive(quick, 1)
		if servicetest.Payloads(ds)[0] != want {
			t.Errorf("got %s", servicetest.Payloads(ds))
		}
		d.ack(quick, ds...)
	}
	b.Await(2, "Received PUBACK from shop-own")
	if n := len(b.Lines("Sending PUBLISH to shop (")); n != 1 {
		t.Errorf("%d messages beyond the receive maximum", n-1)
	}
	d.ack(slow, held...)
	d.receive(slow, 1)
	// Inspect was not told about this subscription, so Subscribe has to open its connection.
	late := d.subscribe(registration(t, b.Name("late"), settings.SubscribeOptions{Connection: "later"}))
	b.PublishAll(mosquitto.Message{Topic: "late", QoS: 1}, "x")
	d.receive(late, 1)
	b.Await(1, "New client connected", "as shop-later")
}

// The link is reported down, with a reason, while any connection is down. Unacked deliveries are
// voided before the link is reported up again.
func TestLinkStateFollowsDisconnectAndReconnect(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	u := usage(registration(t, b.Name("a"), settings.SubscribeOptions{}), registration(t, b.Name("b"), settings.SubscribeOptions{Connection: "own"}))
	d := opened(t, persistent(settingsFor(p.URL(), b.Name("shop"))), u)
	a := d.subscribe(u.Registrations[0])
	d.subscribe(u.Registrations[1])
	s := d.states()
	if got := s.all(); len(got) != 1 || !got[0].Up {
		t.Fatalf("%+v", got)
	}
	b.PublishAll(mosquitto.Message{Topic: "a", QoS: 1}, "1")
	first, _ := d.receive(a, 1)
	p.Refuse()
	p.Cut()
	waittest.Until(t, "the link is down", func() bool { return !s.last().Up })
	if l := s.last(); l.Reason == "" || strings.ContainsAny(l.Reason, "\n") {
		t.Errorf("%+v", l)
	}
	p.Resume()
	again, voids := d.receive(a, 1)
	if len(voids) != 1 || !voids[0].Returns || voids[0].Handles[0] != first[0].Handle {
		t.Errorf("voids %+v", voids)
	}
	if v, ok := again[0].Message.Headers.Get("mqtt-redelivered"); !ok || string(v) != "true" {
		t.Errorf("headers %v", again[0].Message.Headers)
	}
	if r := a.Settle(d.ctx, []pluginapi.Verdict{{Handle: first[0].Handle, Kind: core.VerdictAck}}); r[0].Status != pluginapi.ResultStale {
		t.Errorf("a late ack: %+v", r)
	}
	d.ack(a, again...)
	waittest.Until(t, "the link is up", func() bool { return s.last().Up })
	b.Await(1, "Received PUBACK from shop")
	d.close()
	if l := s.last(); !l.Up {
		t.Errorf("link state after Close: got %+v, want up", l)
	}
}

func TestEachSessionLossIsLoggedAndResubscribes(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{})
	u := usage(registration(t, "a/+", settings.SubscribeOptions{Filter: true}), registration(t, "b", settings.SubscribeOptions{}))
	d := opened(t, settingsFor(b.URL(), "shop"), u)
	subs := []pluginapi.Subscription{d.subscribe(u.Registrations[0]), d.subscribe(u.Registrations[1])}
	for round := 1; round <= 2; round++ {
		b.Stop()
		b.Start()
		b.Await(2, "Sending SUBACK to shop")
		for i, topic := range []string{"a/x", "b"} {
			var want []string
			for k := range 10 {
				want = append(want, fmt.Sprint(round, topic, k))
			}
			b.PublishAll(mosquitto.Message{Topic: topic, QoS: 1}, want...)
			got, _ := d.receive(subs[i], 10)
			if !slices.Equal(servicetest.Payloads(got), want) {
				t.Errorf("got %v", servicetest.Payloads(got))
			}
			d.ack(subs[i], got...)
		}
		if n := len(d.log.Lines("session lost")); n != round {
			t.Errorf("%d of %d losses are logged\n%s", n, round, d.log)
		}
	}
}

// Mosquitto 2.0.11 restores a persistent session without its shared subscriptions.
func TestGroupIsRejoinedAfterABrokerRestartWithoutRetainedMessages(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, restartable)
	u := usage(registration(t, "jobs", settings.SubscribeOptions{Group: "g"}))
	d := opened(t, persistent(settingsFor(b.URL(), "shop")), u)
	sub := d.subscribe(u.Registrations[0])
	b.Publish(mosquitto.Message{Topic: "jobs", Payload: []byte("retained"), QoS: 1, Retain: true})
	got, _ := d.receive(sub, 1)
	d.ack(sub, got...)
	b.Await(1, "Received PUBACK from shop")
	b.Stop()
	b.Start()
	b.Await(1, "Sending SUBACK to shop")
	b.PublishAll(mosquitto.Message{Topic: "jobs", QoS: 1}, "new")
	got, _ = d.receive(sub, 1)
	servicetest.Expect(t, "jobs", servicetest.Payloads(got), "new")
}

// If the server shortens the session expiry, the profile no longer promises redelivery.
func TestProfileReportsWhetherSessionPersists(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	short := embedWith(t, func(p *packets.Properties) { p.SessionExpiryInterval, p.SessionExpiryIntervalFlag = 0, true })
	u := topics(t, b.Name("a"))
	reconnects := settingsFor(b.URL(), b.Name("shop"))
	reconnects.SessionExpiry = core.Duration(time.Hour)
	for _, tt := range []struct {
		set    settings.Settings
		want   core.Unsettled
		logged int
	}{
		{settingsFor(b.URL(), b.Name("shop")), core.UnsettledLost, 0},
		{reconnects, core.UnsettledLost, 0},
		{persistent(settingsFor(b.URL(), b.Name("shop"))), core.UnsettledOnResume, 0},
		{persistent(settingsFor("mqtt://"+short.address, b.Name("shop"))), core.UnsettledLost, 1},
	} {
		d := opened(t, tt.set, u)
		if got := d.subscribe(u.Registrations[0]).Profiles()[0].Unsettled; got != tt.want {
			t.Errorf("unsettled %v, want %v", got, tt.want)
		}
		if n := len(d.log.Lines("shorter session expiry", "fix=")); n != tt.logged {
			t.Errorf("logged %d times\n%s", n, d.log)
		}
		d.close()
	}
}

// Closing a subscription unsubscribes only if the session is not persistent.
func TestSubscriptionCanBeReopened(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	for client, keeps := range map[string]bool{"lost": false, "held": true} {
		set := settingsFor(b.URL(), b.Name(client))
		if keeps {
			set = persistent(set)
		}
		u := topics(t, b.Name("a"))
		d := opened(t, set, u)
		for round := range 3 {
			s := d.subscribe(u.Registrations[0])
			b.PublishAll(mosquitto.Message{Topic: "a", QoS: 1}, fmt.Sprint(round))
			ds, _ := d.receive(s, 1)
			if servicetest.Payloads(ds)[0] != fmt.Sprint(round) {
				t.Errorf("%s: got %v in round %d", client, servicetest.Payloads(ds), round)
			}
			d.ack(s, ds...)
			s.(pluginapi.IntakeStopper).StopIntake()
			if err := s.Close(d.ctx); err != nil {
				t.Error(err)
			}
		}
		subscribed := map[bool]int{false: 3, true: 1}[keeps]
		b.Await(subscribed, "Received SUBSCRIBE from "+client)
		if n := len(b.Lines("Received SUBSCRIBE from " + client)); n != subscribed {
			t.Errorf("%s: subscribed %d times, want %d", client, n, subscribed)
		}
		if n := len(b.Lines("Received UNSUBSCRIBE from " + client)); n != 0 && keeps || n == 0 && !keeps {
			t.Errorf("%s: unsubscribed %d times", client, n)
		}
		d.close()
	}
}

func TestSubscribeCanBeRetriedAfterATimeout(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	u := topics(t, b.Name("a"))
	d := opened(t, settingsFor(p.URL(), b.Name("shop")), u)
	p.Stall(proxy.ToClient)
	ctx, cancel := context.WithTimeout(d.ctx, 100*time.Millisecond)
	defer cancel()
	_, err := d.conn.Subscribe(ctx, u.Registrations[0])
	if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultTimeout || !f.Transient {
		t.Errorf("%+v", err)
	}
	p.Resume()
	s := d.subscribe(u.Registrations[0])
	b.PublishAll(mosquitto.Message{Topic: "a", QoS: 1}, "1")
	d.receive(s, 1)
}

func TestCloseReturnsDeadlineErrorWhenServerStalls(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	set := settingsFor(p.URL(), b.Name("shop"))
	set.KeepAlive = new(core.Duration(0)) // only the context can end the wait
	e := servicetest.Configure(t, mqtt.New(), set, nil, nil)
	c, err := e.Connect(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	p.Stall(proxy.ToClient, proxy.ToServer)
	receipts := make(chan pluginapi.Receipt, 1)
	c.Publish(t.Context(), []pluginapi.Outgoing{servicetest.Message(b.Name("a"), "1")}, func(_ int, r pluginapi.Receipt) { receipts <- r })
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := c.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("close: %v", err)
	}
	if r := <-receipts; r.Status != pluginapi.ReceiptUnknown {
		t.Errorf("%+v", r)
	}
	if _, err := c.Close(ctx); err != nil {
		t.Errorf("again: %v", err)
	}
}

// The server publishes the will when the connection is cut or the host dies, but not after Close.
func TestWillIsPublishedOnlyAfterAnUncleanDisconnect(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	s := b.Subscribe(1, []string{"gone/#"})
	p := proxy.Start(t, b.Address())
	set := func(client string) settings.Settings {
		s := settingsFor(p.URL(), b.Name(client))
		s.Will = &settings.Will{Topic: b.Name("gone/" + client), Payload: "bye", ContentType: "text/plain"}
		return s
	}
	opened(t, set("closed"), pluginapi.Usage{}).close()
	b.Await(1, "Received DISCONNECT from closed")
	cut := opened(t, set("cut"), pluginapi.Usage{})
	link := cut.states()
	p.Cut()
	waittest.Until(t, "the link went down and up", func() bool { return len(link.all()) == 3 })
	cut.close()
	connectAndAbandon(t, set("left"))
	got := s.Strings(2)
	got = append(got, s.Drain()...)
	slices.Sort(got)
	if want := []string{"gone/cut bye content-type=text/plain", "gone/left bye content-type=text/plain"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// connectAndAbandon connects an endpoint and then simulates the death of its host.
func connectAndAbandon(t *testing.T, set settings.Settings) {
	t.Helper()
	raw, err := pluginapi.EncodeSettings(set)
	if err != nil {
		t.Fatal(err)
	}
	i := pluginapi.NewInstance(mqtt.New(), nil, nil)
	l := link.Local(i.Server())
	if _, err := l.Configure(t.Context(), &transportpb.ConfigureRequest{Settings: raw, Endpoint: "in", Generation: 1}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Connect(t.Context(), &transportpb.ConnectRequest{}); err != nil {
		t.Fatal(err)
	}
	l.Break(errors.New("the host is gone"))
	i.Abandon(t.Context())
	if err := l.Wait(t.Context()); err != nil {
		t.Error(err)
	}
}
