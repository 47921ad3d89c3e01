// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

func TestRoomIsObeyed(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 0)
	b.up(intake.Session{})
	text := strings.Repeat("x", 993) // this payload makes the packet 1,000 bytes long
	for range 600 {
		b.send(q0("a", text, "a"))
	}
	for _, tt := range []struct {
		room pluginapi.Room
		want int
	}{
		{pluginapi.Room{}, 0},
		{pluginapi.Room{Messages: 5}, 0},
		{pluginapi.Room{Bytes: 5}, 0},
		{pluginapi.Room{Messages: 3, Bytes: 1 << 20}, 3},
		{pluginapi.Room{Messages: 100, Bytes: 1}, 1},
		{pluginapi.Room{Messages: 100, Bytes: 2500}, 3},
		{ampleRoom, 115}, // a batch holds only about as much as one frame of the plugin protocol
	} {
		batch, _, err := rc.Take(tt.room)
		if got := len(batch.Deliveries); err != nil || got != tt.want {
			t.Errorf("room %+v: %d deliveries and %v, want %d", tt.room, got, err, tt.want)
		}
	}
	for range 600 {
		b.send(q0("a", "", "a"))
	}
	rc.receive(pluginapi.Room{Messages: 480, Bytes: 1 << 30}) // drain the remaining large messages
	batch, _, _ := rc.Take(ampleRoom)
	want(t, "small ones in a batch", len(batch.Deliveries), 256)
}

// QoS 0 messages beyond the queue limit are dropped, counted and logged.
func TestQoS0QueueIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lost pluginapi.LossCounter
		b := newFixture(t, func(c *intake.Config) { c.QoS0Messages, c.QoS0Bytes, c.Lost = 10, 1000, &lost })
		x, y := b.open("a", 1), b.open("b", 0)
		b.up(intake.Session{})
		for i := range 8 {
			b.send(q0("a", fmt.Sprint(i), "a"), q0("b", fmt.Sprint(i), "b"), q1(uint16(i+1), "a", "acked", "a"))
		}
		want(t, "waiting", b.in.State().Volatile, 10)
		want(t, "dropped", b.in.Counters().Dropped, uint64(6))
		want(t, "lines", len(b.log.Lines("are dropped")), 1)
		time.Sleep(time.Second)
		b.send(q0("b", "late", "b"))
		lines := b.log.Lines("are dropped")
		if len(lines) != 2 || !strings.Contains(lines[1], "topic=b count=6 total=7") {
			t.Errorf("lines %q", lines)
		}
		list := x.all()
		want(t, "deliveries, the oldest", len(list), 5+8)
		want(t, "deliveries, the oldest", texts(y.all()), []string{"b 0", "b 1", "b 2", "b 3", "b 4"})
		want(t, "waiting", b.in.State().Volatile, 0)
		b.send(q0("b", strings.Repeat("x", 2000), "b"), q0("b", "y", "b")) // an empty queue accepts one message of any size
		want(t, "bytes that wait", b.in.State().Bytes > 1000, true)
		want(t, "deliveries", len(y.all()), 1)
		b.in.Close()
		want(t, "lost", lost.Total(), uint64(8))
		lines = b.log.Lines("messages were lost")
		if len(lines) != 1 || !strings.Contains(lines[0], "dropped=8") {
			t.Errorf("lines %q", lines)
		}
	})
}

func TestUnopenedRouteKeepsNewestQoS0Messages(t *testing.T) {
	b := newFixture(t)
	rt := b.route("a", 1)
	b.up(intake.Session{})
	const more = 4000 // the number of messages beyond the limit
	var list []serverPacket
	for i := range intake.MaxUnopened + more {
		list = append(list, q0("a", fmt.Sprint(i), "a"))
		if i%100 == 0 {
			list = append(list, q1(uint16(i+1), "a", "acked", "a"))
		}
	}
	b.send(list...)
	want(t, "mismatch in totals", b.in.CheckTotals(), "")
	for i := range more {
		b.send(q0("a", fmt.Sprint(intake.MaxUnopened+more+i), "a"))
	}
	rc := &receiver{t: t, Receiver: rt.Open()}
	var got []string
	for _, s := range texts(rc.all()) {
		if s != "a acked" {
			got = append(got, s)
		}
	}
	want(t, "kept", len(got), intake.MaxUnopened)
	want(t, "the first", got[0], fmt.Sprint("a ", 2*more))
	want(t, "the last", got[len(got)-1], fmt.Sprint("a ", intake.MaxUnopened+2*more-1))
	want(t, "final state", b.in.State().Volatile, 0)
	for range intake.MaxUnopened + more {
		b.send(q0("a", "open", "a"))
	}
	want(t, "kept once it is open", len(rc.all()), intake.MaxUnopened+more)
}

// The server cannot resend the messages of a lost session, so those in the queue are still delivered. They
// need no ack, and count against the QoS 0 queue limit.
func TestQueuedMessagesOfALostSessionAreDelivered(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.QoS0Messages = 12 })
	rc := b.open("a", 2)
	b.up(intake.Session{})
	for round := range 3 {
		for id := range uint16(5) {
			b.send(serverPacket{topic: "a", payload: fmt.Sprint(round, id), qos: byte(1 + id%2), id: id + 1, filters: []string{"a"}})
		}
		b.loseSession()
	}
	list := rc.all()
	want(t, "deliveries", len(list), 12)
	for i, d := range list {
		want(t, "text", d.text, fmt.Sprint("a ", i/5, i%5))
		want(t, "profile", d.profile, uint32(intake.ProfileNoAcks))
		want(t, "handle", d.handle, nil)
	}
	want(t, "dropped", b.in.Counters().Dropped, uint64(3))
	want(t, "final state", b.in.State(), intake.State{})
}

func TestMessageThatExpiresInTheQueueIsAckedNotDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t)
		rc := b.open("a", 2)
		b.up(intake.Session{})
		for i, s := range []serverPacket{q1(1, "a", "1", "a"), q2(2, "a", "2", "a"), q0("a", "0", "a"), q1(3, "a", "long", "a")} {
			s.expiry = 10
			if i == 3 {
				s.expiry = 60
			}
			b.send(s)
		}
		time.Sleep(10 * time.Second)
		d := rc.one()
		want(t, "delivery", d.text, "a long")
		if left, ok := d.carry.Expiry(time.Now()); !ok || left != 50 {
			t.Errorf("%d s are left, %v; want 50", left, ok)
		}
		want(t, "acks", b.takeAcks(), []string{"PUBACK 1", "PUBREC 2"})
		want(t, "expired", b.in.Counters().Expired, uint64(3))
		rc.mustAck(d)
		b.send(pubrel(2))
		want(t, "final state", b.in.State(), intake.State{})
		b.send(q0("a", "x", "a"))
		rc.all()
		if lines := b.log.Lines("expired while"); len(lines) != 1 || !strings.Contains(lines[0], "count=3 total=3") {
			t.Errorf("lines %q", lines)
		}
		b.send(serverPacket{topic: "a", payload: "at once", qos: 1, id: 9, filters: []string{"a"}, expiry: 1})
		want(t, "not expired yet", rc.one().text, "a at once")
	})
}

// The server may grant QoS 0 and still send QoS 1 and 2 messages that it had queued. The host does not ack
// on a QoS 0 subscription, so the intake acks each one when it delivers it.
func TestGrantedQoS0(t *testing.T) {
	b := newFixture(t)
	rt := b.route("a", 1)
	rt.Grant(0)
	rc := &receiver{t: t, Receiver: rt.Open()}
	other := b.open("b", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a", "x", "a"), q2(2, "a", "y", "a", "b"))
	want(t, "acks before delivery", b.takeAcks(), none)
	for _, d := range rc.all() {
		want(t, "profile", d.profile, uint32(0))
		want(t, "handle", d.handle, nil)
	}
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1"})
	other.mustAck(other.one())
	want(t, "acks", b.takeAcks(), []string{"PUBREC 2"})
}

func TestRetainedAndUndecodable(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	s := q1(1, "a", "x", "a")
	s.retain = true
	b.send(s)
	d := rc.one()
	want(t, "mqtt-retained", d.headers.Value("mqtt-retained"), "true")
	rc.mustAck(d)
	b.send(serverPacket{topic: "a", qos: 1, id: 2, count: "\xff"})
	d = rc.one()
	if d.fault == nil || d.fault.Code != core.FaultInvalid {
		t.Errorf("fault %v, want FaultInvalid", d.fault)
	}
	rc.mustAck(d)
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1", "PUBACK 2"})
}

// An unknown subscription identifier belongs to a filter of an earlier process. Such messages are routed
// by topic.
func TestUnknownSubscriptionIdentifierFallsBackToTopic(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a/+", 1)
	b.up(intake.Session{Present: true})
	b.send(q1(1, "a/b", "x", "a/#"), q1(2, "a/b", "y", "a/#", "a/+"), q1(3, "a/b", "z", "a/+", "a/+"))
	list := rc.all()
	want(t, "deliveries", texts(list), []string{"a/b x", "a/b y", "a/b z"})
	rc.mustAck(list...)
	want(t, "acks", len(b.takeAcks()), 3)
	want(t, "counted", b.in.Counters().Strays, uint64(1))
	want(t, "lines", len(b.log.Lines("through a former filter")), 1)
}

// Some brokers send one packet for all matching filters.
func TestPacketForAFormerAndACurrentFilterAlsoReachesTheReplacement(t *testing.T) {
	b := newFixture(t)
	kept, replacement := b.open("a/b", 1), b.open("a/+", 1)
	b.up(intake.Session{Present: true})
	b.send(q1(1, "a/b", "x", "a/#", "a/b"))
	want(t, "deliveries of the kept filter", texts(kept.all()), []string{"a/b x"})
	want(t, "deliveries of the replacement", texts(replacement.all()), []string{"a/b x"})
}

func TestReceiveWaits(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	got := make(chan pluginapi.Batch)
	failed := make(chan error)
	go func() {
		for {
			batch, err := rc.Receive(t.Context(), ampleRoom)
			if err != nil {
				failed <- err
				return
			}
			got <- batch
		}
	}()
	for id := range uint16(3) {
		b.send(q1(id+1, "a", "x", "a"))
		want(t, "deliveries", len((<-got).Deliveries), 1)
	}
	b.resumeSession()
	n := 0
	for n < 3 {
		for _, v := range (<-got).Voids {
			n += len(v.Handles)
		}
	}
	b.send(q1(1, "a", "x", "a"))
	<-got
	b.down()
	b.up(intake.Session{Present: true})
	want(t, "voids", len((<-got).Voids), 1)
	b.in.Fail(&core.Fault{Message: "no"})
	if f, ok := errors.AsType[*core.Fault](<-failed); !ok || f.Message != "no" {
		t.Errorf("receive: %v", f)
	}
}

// Receive must wake up for events other than a new message.
func TestReceiveWakesUp(t *testing.T) {
	for name, f := range map[string]func(b *fixture, x, y *receiver){
		"its session is lost": func(b *fixture, x, _ *receiver) { // losing the session makes queued messages deliverable
			b.send(q1(1, "a", "x", "a"), q1(2, "a", "x", "a"))
			b.down()
			go b.up(intake.Session{})
		},
		"a packet identifier is reused": func(b *fixture, x, y *receiver) {
			b.send(q2(1, "a", "1", "a"), q2(2, "a", "2", "a"))
			x.all()
			y.all()
			b.resumeSession()
			b.send(q2(3, "a", "3", "a"), q2(1, "a", "4", "a"), q2(4, "a", "5", "a"), q2(2, "a", "6", "a"))
		},
		"the other receiver stops": func(b *fixture, x, y *receiver) {
			b.send(q1(1, "a", "1", "a"), q1(2, "a", "2", "a"))
			x.all()
			go y.StopIntake()
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			x, y := b.open("a", 2), b.open("a", 2)
			b.up(intake.Session{})
			f(b, x, y)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			batch, err := x.Receive(ctx, ampleRoom)
			if err != nil || len(batch.Deliveries)+len(batch.Voids) == 0 {
				t.Errorf("got nothing and %v", err)
			}
		})
	}
}

func TestReceiveEndsWithItsContext(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error)
	go func() {
		_, err := rc.Receive(ctx, ampleRoom)
		failed <- err
	}()
	cancel()
	if err := <-failed; !errors.Is(err, context.Canceled) {
		t.Errorf("receive: %v", err)
	}
	if _, err := rc.Receive(ctx, ampleRoom); !errors.Is(err, context.Canceled) {
		t.Errorf("receive: %v", err)
	}
}
