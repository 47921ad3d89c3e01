// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// receiveUntil receives and acks messages until one has the given payload. It returns all the payloads, with
// a mark on those of retained messages.
func (d *direct) receiveUntil(s pluginapi.Subscription, last string) []string {
	d.t.Helper()
	var got []string
	for len(got) == 0 || got[len(got)-1] != last {
		ds, _ := d.receive(s, 1)
		d.ack(s, ds...)
		text := servicetest.Payloads(ds)[0]
		if mark, ok := ds[0].Message.Headers.Get("mqtt-retained"); ok {
			text += ", retained " + string(mark)
		}
		got = append(got, text)
	}
	return got
}

// retain_handling delivers retained messages on every subscribe, only for a new subscription, or never.
func TestRetainHandling(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	b.Publish(mosquitto.Message{Topic: "r", Payload: []byte("old"), QoS: 1, Retain: true})
	for handling, want := range map[string][]string{
		settings.RetainHandlingAlways: {"old, retained true", "live 1", "old, retained true", "live 2"},
		settings.RetainHandlingNew:    {"old, retained true", "live 1", "live 2"},
		settings.RetainHandlingNever:  {"live 1", "live 2"},
	} {
		t.Run(handling, func(t *testing.T) {
			var got []string
			for life := 1; life <= 2; life++ {
				u := usage(registration(t, b.Name("r"), settings.SubscribeOptions{RetainHandling: handling}))
				d := opened(t, persistent(settingsFor(b.URL(), b.Name(handling))), u)
				s := d.subscribe(u.Registrations[0])
				last := fmt.Sprint("live ", life)
				b.Publish(mosquitto.Message{Topic: "r", Payload: []byte(last), QoS: 1})
				got = append(got, d.receiveUntil(s, last)...)
				d.close()
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// A live message keeps its retain flag only if the subscription sets retain_as_published.
func TestRetainAsPublished(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	for asked, want := range map[bool]string{false: "kept", true: "kept, retained true"} {
		u := usage(registration(t, b.Name("r"), settings.SubscribeOptions{RetainAsPublished: asked, RetainHandling: settings.RetainHandlingNever}))
		d := opened(t, settingsFor(b.URL(), b.Name(fmt.Sprint(asked))), u)
		s := d.subscribe(u.Registrations[0])
		b.Publish(mosquitto.Message{Topic: "r", Payload: []byte("kept"), QoS: 1, Retain: true})
		b.Publish(mosquitto.Message{Topic: "r", Payload: []byte("last"), QoS: 1})
		if got := d.receiveUntil(s, "last"); !slices.Equal(got, []string{want, "last"}) {
			t.Errorf("asked %v: got %q, want %q", asked, got, want)
		}
	}
}

func TestNoLocalSkipsOnlyOwnMessages(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	for quiet, want := range map[bool][]string{false: {"own", "foreign"}, true: {"foreign"}} {
		u := usage(registration(t, b.Name("n"), settings.SubscribeOptions{NoLocal: quiet}))
		d := opened(t, settingsFor(b.URL(), b.Name(fmt.Sprint(quiet))), u)
		s := d.subscribe(u.Registrations[0])
		d.mustPublish(servicetest.Message(b.Name("n"), "own"))
		b.Publish(mosquitto.Message{Topic: "n", Payload: []byte("foreign"), QoS: 1})
		if got := d.receiveUntil(s, "foreign"); !slices.Equal(got, want) {
			t.Errorf("no_local %v: got %q, want %q", quiet, got, want)
		}
	}
}

// While nobody calls Receive, pings and publishes still work. QoS 0 messages that overflow the queue
// are dropped and logged.
func TestStalledReceiverDoesNotBlockConnection(t *testing.T) {
	t.Parallel()
	const n, queue = 500, 100
	b := shared.For(t)
	p := proxy.Start(t, b.Address())
	set := settingsFor(p.URL(), b.Name("shop"))
	set.KeepAlive, set.QoS0Queue, set.ReceiveMaximum = new(core.Duration(6*time.Second)), queue, 10
	u := usage(registration(t, b.Name("flood"), settings.SubscribeOptions{QoS: new(0)}), registration(t, b.Name("jobs"), settings.SubscribeOptions{}))
	d := opened(t, set, u)
	flood, jobs := d.subscribe(u.Registrations[0]), d.subscribe(u.Registrations[1])
	var payloads []string
	for i := range n {
		payloads = append(payloads, fmt.Sprint(i))
	}
	b.PublishAll(mosquitto.Message{Topic: "jobs", QoS: 1}, payloads[:50]...)
	b.PublishAll(mosquitto.Message{Topic: "flood"}, payloads...)
	d.mustPublish(servicetest.Message(b.Name("elsewhere"), "x"))
	p.Await(proxy.ToClient, proxy.Pingresp, p.Count(proxy.ToClient, proxy.Pingresp)+1)
	d.mustPublish(servicetest.Message(b.Name("elsewhere"), "y"))
	if p.Accepted() != 1 {
		t.Errorf("%d connections\n%s", p.Accepted(), d.log)
	}
	if lines := d.log.Lines("level=WARN", "qos0_queue", "topic="+b.Name("flood")); len(lines) == 0 {
		t.Errorf("the dropped messages are not logged\n%s", d.log)
	}
	got, _ := d.receive(flood, queue)
	if !slices.Equal(servicetest.Payloads(got), payloads[:queue]) {
		t.Errorf("QoS 0 messages: got %q", servicetest.Payloads(got))
	}
	held, _ := d.receive(jobs, 10)
	d.ack(jobs, held...)
	rest, _ := d.receive(jobs, 40)
	if all := append(servicetest.Payloads(held), servicetest.Payloads(rest)...); !slices.Equal(all, payloads[:50]) {
		t.Errorf("QoS 1 messages: got %q", all)
	}
	d.close()
	if lines := d.log.Lines("level=WARN", "messages were lost", fmt.Sprint("dropped=", n-queue)); len(lines) != 1 {
		t.Errorf("the total is not logged\n%s", d.log)
	}
}

// Credentials can be given in the URL, percent-encoded, or as separate settings.
func TestCredentialsInURLOrSettings(t *testing.T) {
	t.Parallel()
	const user, password = "ann@port", "p@ss/ %1:"
	b := mosquitto.Start(t, mosquitto.Config{Users: map[string]string{user: password}})
	encoded := settings.URL(strings.Replace(b.URL(), "mqtt://", "mqtt://ann%40port:p%40ss%2F%20%251%3A@", 1))
	inURL, beside := settings.Settings{URL: encoded, ClientID: "shop-1"}, settingsFor(b.URL(), "shop-2")
	beside.Username, beside.Password = user, core.NewSecret(password)
	for _, set := range []settings.Settings{inURL, beside} {
		d := opened(t, set, pluginapi.Usage{})
		d.mustPublish(servicetest.Message("t", "x"))
		d.close()
		if text := d.log.String(); strings.Contains(text, "p@ss") || strings.Contains(text, "p%40ss") {
			t.Errorf("the password is shown:\n%s", text)
		}
	}
}

func TestLeaveGroupStopsAssignmentsToAbsentMember(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	s := newService(t, b, persistentSession)
	s.Handle(s.subscriptionWith("jobs", settings.SubscribeOptions{Group: "g", LeaveGroup: true}), servicetest.Always(nil))
	s.Start()
	d := connectAs(t, b.URL(), b.Name("remaining"))
	remaining := d.subscribe(registration(t, b.Name("jobs"), settings.SubscribeOptions{Group: "g"}))
	s.stop()
	d.mustPublish(outgoing(t, b.Name("jobs"), 4, settings.PublishOptions{})...)
	got, _ := d.receive(remaining, 4)
	servicetest.Expect(t, "jobs", servicetest.Payloads(got), "0", "1", "2", "3")
}

func TestOversizedMessageIsSkippedWithoutDisconnect(t *testing.T) {
	t.Parallel()
	s := newService(t, shared.For(t), smallPackets)
	s.Handle(s.subscription("t", 1), servicetest.Always(nil))
	s.Start()
	s.put("t", strings.Repeat("x", 2<<20), 1)
	s.put("t", "small", 1)
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "t 1 small")
	s.stop()
	if lost := s.Log.Lines("no connection"); len(lost) > 0 {
		t.Errorf("logged %q", lost)
	}
}

func TestBacklogOfRemovedSubscriptionDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	const n, places = 50, 5
	b := shared.For(t)
	var s *service
	life := func(topics []string, want int, left int) {
		t.Helper()
		if s == nil {
			s = newService(t, b, persistentSession, receiveMaximum(places))
		} else {
			s = s.successor(persistentSession, receiveMaximum(places))
		}
		for _, topic := range topics {
			s.Handle(s.subscription(topic, 1), servicetest.Always(nil))
		}
		s.Start()
		s.AwaitRuns(want)
		if left > 0 {
			s.Eventually("the held messages are logged", func() bool { return s.Log.CountCode("L-HELD") > 0 })
			s.Eventually("they are counted as lost", func() bool { return s.Health().Endpoints[0].Lost == uint64(left) })
		}
		s.Stop()
	}
	both := []string{"t", "gone"}
	life(both, 0, 0)
	for _, topic := range both {
		b.PublishAll(mosquitto.Message{Topic: topic, QoS: 1}, numbers(n)...)
	}
	life(both, 2*n, 0)
	for _, topic := range []string{"gone", "t"} {
		b.PublishAll(mosquitto.Message{Topic: topic, QoS: 1}, numbers(n)...)
	}
	life([]string{"t"}, n, n)
}
