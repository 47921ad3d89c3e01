// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

// want fails the test unless got equals want.
func want[T any](t testing.TB, what string, got, want T, o ...cmp.Option) {
	t.Helper()
	if diff := cmp.Diff(want, got, o...); diff != "" {
		t.Errorf("%s: %s", what, diff)
	}
}

// none is the expected result when no acks were sent.
var none []string

func TestQoS1AckIsPUBACK(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(7, "a", "x", "a"))
	d := rc.one()
	want(t, "delivery", d.text, "a x")
	want(t, "profile", d.profile, uint32(intake.ProfileAcks))
	want(t, "before the ack", b.takeAcks(), none)
	rc.mustAck(d)
	want(t, "acks", b.takeAcks(), []string{"PUBACK 7"})
	want(t, "final state", b.in.State(), intake.State{})
	want(t, "a second ack", rc.ack(d), []pluginapi.ResultStatus{pluginapi.ResultStale})
	want(t, "packets for the second ack", b.takeAcks(), none)
}

func TestQoS2AckIsPUBREC(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 2)
	b.up(intake.Session{})
	b.send(q2(7, "a", "x", "a"))
	rc.mustAck(rc.one())
	want(t, "acks", b.takeAcks(), []string{"PUBREC 7"})
	want(t, "slots", b.in.State().Flight, 1)
	b.send(pubrel(7))
	want(t, "acks", b.takeAcks(), []string{"PUBCOMP 7"})
	want(t, "final state", b.in.State(), intake.State{})
}

func TestQoS0HasNoAck(t *testing.T) {
	for _, qos := range []byte{0, 1} {
		t.Run(fmt.Sprintf("subscribed with %d", qos), func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", qos)
			b.up(intake.Session{})
			b.send(q0("a", "x", "a"))
			d := rc.one()
			want(t, "profile", d.profile, uint32(qos)) // the profile without acks has index 1 at QoS 1, and 0 at QoS 0
			want(t, "ack", rc.ack(d), []pluginapi.ResultStatus{pluginapi.ResultUnsupported})
			rc.release(d)
			b.resumeSession()
			if list, voids := rc.receive(ampleRoom); len(list)+len(voids) > 0 {
				t.Errorf("got %v and %v", texts(list), voids)
			}
			want(t, "acks", b.takeAcks(), none)
		})
	}
}

func TestRetryKeepsTheSlot(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		t.Run(fmt.Sprint(qos), func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", qos)
			b.up(intake.Session{})
			s := serverPacket{topic: "a", payload: "x", qos: qos, id: 7, filters: []string{"a"}}
			b.send(s)
			d := rc.one()
			rc.release(d)
			want(t, "slots", b.in.State().Flight, 1)
			want(t, "ack after the release", rc.ack(d), []pluginapi.ResultStatus{pluginapi.ResultStale})
			want(t, "acks", b.takeAcks(), none)
			b.resumeSession()
			if _, voids := rc.receive(ampleRoom); len(voids) > 0 {
				t.Errorf("got voids %v for a released delivery", voids)
			}
			want(t, "slots of the new link", b.in.State().Flight, 0)
			b.send(s.resent())
			d = rc.one()
			if !d.headers.Has("mqtt-redelivered") {
				t.Errorf("headers %v lack mqtt-redelivered", d.headers)
			}
			rc.mustAck(d)
			want(t, "acks", b.takeAcks(), []string{[]string{"PUBACK 7", "PUBREC 7"}[qos-1]})
		})
	}
}

// Released messages still count against the receive maximum, but QoS 0 messages do not. If the broker
// exceeds the maximum, as Mosquitto can, the intake logs that once per link.
func TestUnackedMessagesUseUpReceiveMaximum(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 3 })
	rc := b.open("a", 1)
	b.up(intake.Session{})
	for id := range uint16(3) {
		b.send(q1(id+1, "a", "x", "a"))
		rc.release(rc.one())
	}
	b.send(q0("a", "y", "a"))
	want(t, "QoS 0", rc.one().text, "a y")
	want(t, "abort code", b.link.abortCode(), byte(0))
	want(t, "lines", len(b.log.Lines("receive_maximum")), 0)
	b.send(q1(4, "a", "x", "a"), q1(5, "a", "x", "a"))
	b.send(q1(6, "a", "x", "a"))
	want(t, "counted", b.in.State().Flight, 6)
	rc.mustAck(rc.all()...)
	want(t, "abort code", b.link.abortCode(), byte(0))
	lines := b.log.Lines("receive_maximum")
	if len(lines) != 1 || !strings.Contains(lines[0], "unanswered=4 receive_maximum=3") {
		t.Errorf("lines %q", lines)
	}
	b.resumeSession()
	for id := range uint16(6) {
		b.send(q1(id+1, "a", "x", "a").resent())
	}
	want(t, "lines with another link", len(b.log.Lines("receive_maximum")), 2)
}

// A late ack for a delivery from an earlier link must not ack the packet that now has its identifier.
func TestLateAckAfterSessionResumed(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(7, "a", "x", "a"))
	d := rc.one()
	if b.in.Returns(&d.carry) {
		t.Error("Returns is true while the link is up")
	}
	b.resumeSession()
	if !b.in.Returns(&d.carry) {
		t.Error("Returns is false after the session was resumed")
	}
	list, voids := rc.receive(pluginapi.Room{})
	want(t, "deliveries", len(list), 0)
	want(t, "voids", voids, []pluginapi.Void{{Handles: []any{d.handle}, Returns: true}}, sameHandles)
	b.send(q1(7, "a", "x", "a").resent())
	want(t, "late ack", rc.ack(d), []pluginapi.ResultStatus{pluginapi.ResultStale})
	want(t, "acks", b.takeAcks(), none)
	d = rc.one()
	rc.mustAck(d)
	want(t, "acks", b.takeAcks(), []string{"PUBACK 7"})
	b.resumeSession()
	if b.in.Returns(&d.carry) {
		t.Error("Returns is true for an acked message")
	}
}

func TestLateAckAfterSessionLost(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		t.Run(fmt.Sprint(qos), func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", qos)
			b.up(intake.Session{})
			b.send(serverPacket{topic: "a", payload: "x", qos: qos, id: 7, filters: []string{"a"}})
			d := rc.one()
			b.loseSession()
			if b.in.Returns(&d.carry) {
				t.Error("Returns is true after the session was lost")
			}
			b.send(serverPacket{topic: "a", payload: "stranger", qos: qos, id: 7, filters: []string{"a"}})
			// The host acks before it has seen the void. The result must be ResultDone, because after ResultStale the
			// host would expect a redelivery and skip the retry copy.
			want(t, "ack before the void", rc.ack(d), []pluginapi.ResultStatus{pluginapi.ResultDone})
			want(t, "acks", b.takeAcks(), none)
			list, voids := rc.receive(ampleRoom)
			want(t, "deliveries", texts(list), []string{"a stranger"})
			want(t, "voids", voids, []pluginapi.Void{{Handles: []any{d.handle}}}, sameHandles)
		})
	}
}

// sameHandles compares handles by identity.
var sameHandles = cmp.Comparer(func(a, b []any) bool { return slices.Equal(a, b) })

func TestOnePacketForEachFilter(t *testing.T) {
	b := newFixture(t)
	x, y := b.open("a/b", 1), b.open("a/#", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a/b", "m", "a/b"), q1(2, "a/b", "m", "a/#"))
	y.mustAck(y.one())
	want(t, "acks", b.takeAcks(), []string{"PUBACK 2"})
	x.mustAck(x.one())
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1"})
}

func TestMembersTakeTurns(t *testing.T) {
	b := newFixture(t)
	x, y := b.open("a", 1), b.open("a", 1)
	b.up(intake.Session{})
	for id := range uint16(10) {
		b.send(q1(id+1, "a", "x", "a"))
	}
	dx, dy := x.all(), y.all()
	if len(dx) != 5 || len(dy) != 5 {
		t.Fatalf("%d and %d deliveries, want 5 each", len(dx), len(dy))
	}
	want(t, "ack of another receiver's delivery", y.ack(dx[0]), []pluginapi.ResultStatus{pluginapi.ResultStale})
	want(t, "acks", b.takeAcks(), none)
	x.mustAck(dx...)
	y.mustAck(dy...)
	want(t, "acks", len(b.takeAcks()), 10)
}

func TestReleaseSendsNothing(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 2)
	b.up(intake.Session{})
	b.send(q1(1, "a", "1", "a"), q2(2, "a", "2", "a"), q0("a", "0", "a"))
	rc.release(rc.all()...)
	want(t, "acks", b.takeAcks(), none)
	want(t, "slots", b.in.State().Flight, 2)
	b.resumeSession()
	b.send(q1(1, "a", "1", "a").resent(), q2(2, "a", "2", "a").resent())
	want(t, "deliveries", texts(rc.all()), []string{"a 1", "a 2"})
}

func TestReleasedMessageIsRedeliveredAfterReconnect(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a", "1", "a"))
	rc.release(rc.one())
	for range 3 {
		b.resumeSession()
		b.send(q1(1, "a", "1", "a").resent())
		rc.release(rc.one())
	}
	b.resumeSession()
	b.send(q1(1, "a", "1", "a").resent())
	rc.mustAck(rc.one())
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1"})
}

// A packet that matches several filters is acked after all their receivers have acked, in any order.
func TestMergedPacketIsAckedAfterAllReceivers(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		for _, first := range []int{0, 1, 2} {
			t.Run(fmt.Sprint(qos, first), func(t *testing.T) {
				b := newFixture(t)
				rcs := []*receiver{b.open("a/b", qos), b.open("a/#", qos), b.open("$share/g/a/+", qos)}
				b.up(intake.Session{})
				b.send(serverPacket{topic: "a/b", payload: "m", qos: qos, id: 9, filters: []string{"a/b", "a/#", "$share/g/a/+"}})
				for i := range rcs {
					rc := rcs[(first+i)%3]
					want(t, "acks", b.takeAcks(), none)
					rc.mustAck(rc.one())
				}
				want(t, "acks", b.takeAcks(), []string{[]string{"PUBACK 9", "PUBREC 9"}[qos-1]})
			})
		}
	}
}

// If one receiver releases a packet, all get it again. It does not matter whether another receiver acked first.
func TestMergedPacketStaysUnackedIfOneReceiverReleasesIt(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		for _, last := range []bool{false, true} {
			t.Run(fmt.Sprint(qos, last), func(t *testing.T) {
				b := newFixture(t)
				x, y, z := b.open("a/b", qos), b.open("a/#", qos), b.open("a/+", qos)
				b.up(intake.Session{})
				s := serverPacket{topic: "a/b", payload: "m", qos: qos, id: 9, filters: []string{"a/b", "a/#", "a/+"}}
				b.send(s)
				dx, dy, dz := x.one(), y.one(), z.one()
				if !last {
					y.release(dy)
				}
				x.mustAck(dx)
				if last {
					y.release(dy)
				}
				want(t, "slots", b.in.State().Flight, 1)
				b.resumeSession()
				// Receiver z has not settled its delivery, so it gets a void that announces a redelivery.
				_, voids := z.receive(pluginapi.Room{})
				want(t, "voids", voids, []pluginapi.Void{{Handles: []any{dz.handle}, Returns: true}}, sameHandles)
				b.send(s.resent())
				want(t, "acks", b.takeAcks(), none)
				for _, rc := range []*receiver{x, y, z} {
					rc.mustAck(rc.one())
				}
				want(t, "acks", b.takeAcks(), []string{[]string{"PUBACK 9", "PUBREC 9"}[qos-1]})
			})
		}
	}
}

func TestSharedFilterMatchesByTopic(t *testing.T) {
	b := newFixture(t)
	rc := b.open("$share/g/a/+", 1)
	b.up(intake.Session{})
	b.send(q1(1, "a/x", "m")) // sent without a subscription identifier, as some servers do
	rc.mustAck(rc.one())
	want(t, "acks", b.takeAcks(), []string{"PUBACK 1"})
}

// Releasing a delivery returns its credit, but the message keeps its receive-maximum slot.
func TestReleaseReturnsCredit(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	for id := range uint16(65) {
		b.send(q1(id+1, "a", "x", "a"))
		list, _ := rc.receive(pluginapi.Room{Messages: 1, Bytes: 1})
		if len(list) != 1 {
			t.Fatalf("delivery %d did not arrive", id+1)
		}
		rc.release(list...)
	}
	want(t, "slots", b.in.State().Flight, 65)
}
