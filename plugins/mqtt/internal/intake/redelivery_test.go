// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

// By default, an ack does not wait for earlier, slower messages.
func TestAcksInTheOrderOfVerdicts(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	var list []delivery
	for id := range uint16(10) {
		b.send(q1(id+1, "a", fmt.Sprint(id+1), "a"))
		list = append(list, rc.one())
	}
	rc.mustAck(list[9], list[4])
	rc.mustAck(list[0])
	want(t, "acks", b.takeAcks(), []string{"PUBACK 10", "PUBACK 5", "PUBACK 1"})
	pieces := b.link.flushes
	rc.mustAck(list[1:4]...)
	want(t, "writes for three acks", b.link.flushes-pieces, 1)
}

// If a handler runs across a reconnect, its late acks must not be sent on the new link.
func TestAcksFromAnEarlierLinkAreNotSent(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a", "1", "a"), q1(2, "a", "2", "a"), q1(3, "a", "3", "a"))
	busy := rc.all()
	b.resumeSession()
	b.send(q1(1, "a", "1", "a").resent())
	rc.ack(busy...)
	want(t, "acks", b.takeAcks(), none)
	b.resumeSession()
	rc.ack(busy...)
	want(t, "acks", b.takeAcks(), none)
	_, voids := rc.receive(pluginapi.Room{})
	n := 0
	for _, v := range voids {
		n += len(v.Handles)
	}
	want(t, "voids", n, 3)
}

// If the process and the session survive, a QoS 2 message is handled once, no matter when the link is cut.
func TestQoS2IsHandledOnceWhereverTheLinkIsCut(t *testing.T) {
	s := q2(7, "a", "x", "a")
	cuts := []string{"queued", "in flight", "acked while disconnected", "acked before the redelivery", "PUBREC", "PUBREL"}
	for i, name := range cuts {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", 2)
			b.up(intake.Session{})
			b.send(s)
			var list []delivery
			if i > 0 {
				list = rc.all()
			}
			if i >= 4 {
				rc.mustAck(list...)
				want(t, "acks", b.takeAcks(), []string{"PUBREC 7"})
			}
			b.down()
			if i == 2 {
				rc.mustAck(list...)
			}
			b.up(intake.Session{Present: true})
			if i == 3 {
				rc.mustAck(list...)
				want(t, "acks", b.takeAcks(), none)
			}
			if i < 5 {
				b.send(s.resent())
				if i <= 1 {
					want(t, "packets before the host acks", b.takeAcks(), none)
					if i == 0 {
						list = rc.all()
					}
					rc.mustAck(list...)
				}
				want(t, "acks", b.takeAcks(), []string{"PUBREC 7"})
			}
			b.send(pubrel(7))
			want(t, "acks", b.takeAcks(), []string{"PUBCOMP 7"})
			if more, voids := rc.receive(ampleRoom); len(list) != 1 || len(more)+len(voids) > 0 {
				t.Errorf("handled %d times, then %v and %v", len(list), texts(more), voids)
			}
			want(t, "final state", b.in.State(), intake.State{})
		})
	}
}

func TestPUBRELOfAFormerProcess(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 1 })
	rc := b.open("a", 2)
	b.up(intake.Session{Present: true, Persistent: true})
	b.send(pubrel(5))
	want(t, "acks", b.takeAcks(), []string{"PUBCOMP 5 0x92"})
	for id := range uint16(5) {
		b.send(q2(id+1, "a", "x", "a"))
		rc.mustAck(rc.one())
		b.send(pubrel(id + 1))
	}
	want(t, "abort code", b.link.abortCode(), byte(0))
	want(t, "slots", b.in.State().Flight, 0)
}

func TestMessagesWaitUntilTheRouteIsOpened(t *testing.T) {
	b := newFixture(t)
	rt := b.route("a", 1)
	b.up(intake.Session{Present: true, Persistent: true})
	b.send(q1(1, "a", "1", "a"), q0("a", "0", "a"), q1(2, "a", "2", "a"))
	want(t, "acks", b.takeAcks(), none)
	rc := &receiver{t: t, Receiver: rt.Open()}
	list := rc.all()
	want(t, "deliveries", texts(list), []string{"a 1", "a 0", "a 2"})
	rc.mustAck(list[0], list[2])
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1", "PUBACK 2"})
}

func TestUnmatchedMessagesAreAckedAndLogged(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 5 })
	rc := b.open("a", 2)
	b.up(intake.Session{Present: true, Persistent: true})
	for id := range uint16(50) {
		b.send(q1(id+1, "gone/topic", "x", "gone/+"))
	}
	b.send(q2(100, "gone/topic", "x", "gone/+"), q0("gone/topic", "x"), q1(101, "a", "x", "a"))
	want(t, "deliveries", texts(rc.all()), []string{"a x"})
	answers := b.takeAcks()
	if len(answers) != 51 || answers[0] != "PUBACK 1" || answers[50] != "PUBREC 100" {
		t.Errorf("answers %v", answers)
	}
	b.send(pubrel(100))
	want(t, "slots", b.in.State().Flight, 1)
	want(t, "counted", b.in.Counters().LeftOver, uint64(52))
	lines := b.log.Lines("L-HELD")
	if len(lines) != 1 {
		t.Fatalf("lines %q, want one", lines)
	}
	for _, part := range []string{"level=WARN", "topic=gone/topic", "count="} {
		if !strings.Contains(lines[0], part) {
			t.Errorf("%q does not contain %s", lines[0], part)
		}
	}
}

// The second message is acked while disconnected. It must run again if the first one does, and only then.
func TestLaterMessagesRepeatAfterALostAck(t *testing.T) {
	first, second := q1(1, "a", "1", "a"), q1(2, "a", "2", "a")
	for name, tt := range map[string]struct {
		resent   [][]serverPacket // on each new link
		repeated []string
	}{
		"ack received":                 {[][]serverPacket{{second.resent()}}, nil},
		"ack lost":                     {[][]serverPacket{{first.resent(), second.resent()}}, []string{"a 1", "a 2"}},
		"ack lost, and another outage": {[][]serverPacket{{first.resent()}, {first.resent(), second.resent()}}, []string{"a 1", "a 2"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", 1)
			b.up(intake.Session{})
			b.send(first, second)
			list := rc.all()
			rc.mustAck(list[0])
			b.down()
			rc.mustAck(list[1])
			for _, packets := range tt.resent {
				b.resumeSession()
				b.send(packets...)
			}
			want(t, "redeliveries", texts(rc.all()), tt.repeated)
		})
	}
}
