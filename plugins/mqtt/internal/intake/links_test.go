// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

// If the host acks while the link is down, the ack is saved and sent when the server redelivers the packet.
func TestAckWhileDisconnected(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		t.Run(fmt.Sprint(qos), func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", qos)
			b.up(intake.Session{})
			s := serverPacket{topic: "a", payload: "x", qos: qos, id: 7, filters: []string{"a"}, count: "1", expiry: 9}
			b.send(s)
			d := rc.one()
			b.down()
			rc.mustAck(d)
			b.up(intake.Session{Present: true})
			want(t, "acks before the redelivery", b.takeAcks(), none)
			s.expiry = 8 // the server sends the remaining expiry
			b.send(s.resent())
			want(t, "acks", b.takeAcks(), []string{[]string{"PUBACK 7", "PUBREC 7"}[qos-1]})
			if list, voids := rc.receive(ampleRoom); len(list)+len(voids) > 0 {
				t.Errorf("got %v and %v", texts(list), voids)
			}
			if b.in.Returns(&d.carry) {
				t.Error("Returns is true for an acked message")
			}
		})
	}
}

// A server that has discarded a message may reuse its identifier. A saved ack must not apply to the new one.
func TestAckWhileDisconnectedDoesNotSettleAnotherMessage(t *testing.T) {
	for name, s := range map[string]serverPacket{
		"not sent before":  q1(7, "a", "x", "a"),
		"another message":  q1(7, "a", "y", "a").resent(),
		"another QoS":      q2(7, "a", "x", "a").resent(),
		"of another topic": q1(7, "a/b", "x", "a").resent(),
		"a retry copy":     {topic: "a", payload: "x", qos: 1, id: 7, dup: true, filters: []string{"a"}, count: "1"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", 2)
			b.up(intake.Session{})
			b.send(q1(7, "a", "x", "a"))
			d := rc.one()
			b.down()
			rc.mustAck(d)
			b.up(intake.Session{Present: true})
			b.send(s)
			want(t, "acks", b.takeAcks(), none)
			rc.one()
		})
	}
}

// If the link dies before it writes an ack, the ack is sent when the server redelivers the packet.
func TestAckThatWasNotWritten(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(7, "a", "x", "a"))
	d := rc.one()
	b.link.die()
	rc.mustAck(d)
	b.resumeSession()
	b.send(q1(7, "a", "x", "a").resent())
	want(t, "acks", b.takeAcks(), []string{"PUBACK 7"})
	want(t, "deliveries", len(rc.all()), 0)
	want(t, "final state", b.in.State(), intake.State{})
}

func TestOrderedAcksWaitForEarlierMessages(t *testing.T) {
	b := newFixture(t, func(c *intake.Config) { c.OrderedAcks = true })
	x, y := b.open("x", 2), b.open("y", 2)
	b.up(intake.Session{})
	b.send(q1(9, "x", "1", "x"), q2(2, "y", "2", "y"), q1(3, "unmatched", "3"))
	y.mustAck(y.one())
	want(t, "acks before the first is settled", b.takeAcks(), none)
	x.mustAck(x.one())
	want(t, "acks", b.takeAcks(), []string{"PUBACK 9", "PUBREC 2", "PUBACK 3"})

	// A released message is never acked, so the next ack must wait. That ack survives a reconnect.
	released, acked := q1(4, "x", "4", "x"), q1(5, "y", "5", "y")
	b.send(released, acked)
	x.release(x.one())
	y.mustAck(y.one())
	want(t, "acks after a released message", b.takeAcks(), none)
	b.resumeSession()
	b.send(released.resent(), acked.resent())
	want(t, "duplicates", len(y.all()), 0)
	x.mustAck(x.one())
	want(t, "acks after the reconnect", b.takeAcks(), []string{"PUBACK 4", "PUBACK 5"})
}
