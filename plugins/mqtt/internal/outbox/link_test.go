// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"testing"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// A resumed session first resends PUBRELs in the order of their PUBRECs, then PUBLISHes in their original order.
func TestResume(t *testing.T) {
	r := newRig(t, Config{})
	r.up(Server{})
	for _, q := range []byte{2, 1, 2, 1, 2, 0} {
		r.add(q)
	}
	r.sent()
	r.ack(packets.PUBREC, 5, 0)
	r.ack(packets.PUBREC, 3, 0)
	r.ack(packets.PUBACK, 2, 0)
	r.down()
	r.add(1)
	r.up(Server{Present: true})
	r.wantSent("PUBREL #5\nPUBREL #3\nPUBLISH q2 #1 dup t/0\nPUBLISH q1 #4 dup t/3\nPUBLISH q1 #6 t/6\n")
}

// In a new session, QoS 1 messages are published again. QoS 2 messages already sent are reported as unknown.
func TestNewSession(t *testing.T) {
	r := newRig(t, Config{})
	r.up(Server{})
	q1, rec, pub := r.add(1), r.add(2), r.add(2)
	r.ack(packets.PUBREC, 2, 0)
	r.down()
	never := r.add(2)
	r.up(Server{})
	r.wantSent("PUBLISH q1 #1 t/0\nPUBLISH q2 #4 t/3\n")
	for _, i := range []int{rec, pub} {
		if f := r.want(i, pluginapi.ReceiptUnknown).Fault; f.Code != core.FaultUnavailable || !f.Transient {
			t.Errorf("%v", f)
		}
	}
	r.ack(packets.PUBACK, 1, 0)
	r.want(q1, pluginapi.ReceiptConfirmed)
	r.want(never, 0)
}

// The server cannot have received a partly written packet, so it is resent in order and without DUP, at any QoS.
func TestWrittenInPart(t *testing.T) {
	for _, present := range []bool{false, true} {
		r := newRig(t, Config{})
		r.up(Server{})
		r.w.stuck = true
		whole, part := r.add(0), r.add(0)
		r.add(2)
		r.add(1)
		r.w.write(15) // a QoS 0 packet is 9 bytes long, so this stops in the middle of a packet
		r.down()
		r.want(whole, pluginapi.ReceiptConfirmed)
		r.want(part, 0)
		r.up(Server{Present: present})
		r.wantSent("PUBLISH q0 t/1\nPUBLISH q2 #1 t/2\nPUBLISH q1 #2 t/3\n")
		r.want(part, pluginapi.ReceiptConfirmed)
	}
}

// A retry copy is refused if the broker will redeliver its original. Otherwise it is sent.
func TestCopiesOfVoidDeliveries(t *testing.T) {
	returns := false
	r := newRig(t, Config{Returns: func(c *carry.Carry) bool { return returns && c.ID == 7 }})
	r.up(Server{})
	copyOf := func(id uint16) func(*Post) {
		return func(p *Post) { p.Copy, p.Carried, p.Carry = true, true, carry.Carry{Serial: 1, ID: id, QoS: 1} }
	}
	r.w.stuck = true
	given := r.add(1, copyOf(7))
	r.w.write(1)
	r.down()
	waits, other := r.add(1, copyOf(7)), r.add(1, copyOf(8))
	returns = true
	r.up(Server{Present: true})
	late := r.add(1, copyOf(7))
	for _, i := range []int{given, waits, late} {
		if f := r.want(i, pluginapi.ReceiptRefused).Fault; !f.Transient {
			t.Errorf("message %d: %v", i, f)
		}
	}
	r.wantSent("PUBLISH q1 #2 t/2\n")
	r.down()
	returns = false
	again := r.add(1, copyOf(7))
	r.up(Server{})
	r.wantSent("PUBLISH q1 #2 t/2\nPUBLISH q1 #3 t/4\n")
	r.ack(packets.PUBACK, 2, 0)
	r.ack(packets.PUBACK, 3, 0)
	r.want(other, pluginapi.ReceiptConfirmed)
	r.want(again, pluginapi.ReceiptConfirmed)
}

// A retry copy that may have reached the server is resent, even if its original will be redelivered. The
// outbox cannot safely report such a copy as not sent.
func TestCopyThatWasWritten(t *testing.T) {
	returns := false
	r := newRig(t, Config{Returns: func(*carry.Carry) bool { return returns }})
	r.up(Server{})
	written := r.add(1, func(p *Post) { p.Copy, p.Carried, p.Carry = true, true, carry.Carry{Serial: 1, ID: 7, QoS: 1} })
	r.down()
	returns = true
	r.up(Server{Present: true})
	r.wantSent("PUBLISH q1 #1 dup t/0\n")
	r.ack(packets.PUBACK, 1, 0)
	r.want(written, pluginapi.ReceiptConfirmed)
}

// A resumed session may hold QoS 2 identifiers from an earlier process. The outbox frees them with PUBREL
// before it sends its first QoS 2 message.
func TestFormerProcess(t *testing.T) {
	r := newRig(t, Config{Window: 2})
	r.up(Server{Present: true})
	r.add(1)
	r.add(2)
	r.wantSent("PUBLISH q1 #1 t/0\nPUBREL #1 0x92\nPUBREL #2 0x92\n")
	r.ack(packets.PUBCOMP, 1, packet.CodeIDNotFound)
	r.wantSent("")
	r.down()
	r.up(Server{Present: true})
	r.wantSent("PUBLISH q1 #1 dup t/0\nPUBREL #2 0x92\n")
	r.ack(packets.PUBCOMP, 2, 0)
	r.wantSent("PUBLISH q2 #2 t/1\n")
	r.ack(packets.PUBREC, 2, 0)
	r.wantSent("PUBREL #2\n")
	r.ack(packets.PUBCOMP, 2, 0)
	r.want(1, pluginapi.ReceiptConfirmed)
}

// Packet identifiers start at Config.FirstID, including those of the PUBRELs that clean up after an earlier
// process. Acks for identifiers outside that range are ignored.
func TestFirstID(t *testing.T) {
	r := newRig(t, Config{Window: 2, FirstID: MaxID - 1})
	r.up(Server{Present: true})
	first, second := r.add(1), r.add(2)
	r.wantSent("PUBLISH q1 #65278 t/0\nPUBREL #65278 0x92\nPUBREL #65279 0x92\n")
	r.ack(packets.PUBACK, 1, 0)
	r.ack(packets.PUBCOMP, 2, 0)
	r.ack(packets.PUBCOMP, MaxID, packet.CodeIDNotFound)
	r.wantSent("PUBLISH q2 #65279 t/1\n")
	r.ack(packets.PUBREC, MaxID, 0)
	r.ack(packets.PUBCOMP, MaxID, 0)
	r.ack(packets.PUBACK, MaxID-1, 0)
	r.want(first, pluginapi.ReceiptConfirmed)
	r.want(second, pluginapi.ReceiptConfirmed)
	o := New(Config{Window: 9, FirstID: MaxID})
	if got := o.ids.ring; got[0] != MaxID-8 || got[8] != MaxID {
		t.Errorf("ids %v, want the last 9", got)
	}
}

// Messages published to a link that has ended are sent on the next link. Late acks from the old link are ignored.
func TestDeadLink(t *testing.T) {
	r := newRig(t, Config{})
	r.up(Server{})
	r.w.dead = true
	i := r.add(0)
	r.add(1)
	r.want(i, 0)
	r.down()
	r.o.Down(r.w, EndByServer, packet.CodeSuccess) // a second Down must be harmless
	r.o.Flush()
	dead := r.w
	late := func() {
		t.Helper()
		if err := r.o.Ack(dead, &packet.Ack{Type: packets.PUBACK, ID: 1}); err != nil {
			t.Errorf("an ack of a link that is down: %v", err)
		}
		r.o.Flush()
	}
	late()
	r.up(Server{Present: true})
	r.wantSent("PUBLISH q0 t/0\nPUBLISH q1 #1 t/1\n")
	r.want(i, pluginapi.ReceiptConfirmed)
	late()
	r.want(1, 0)
	r.ack(packets.PUBACK, 1, 0)
	r.want(1, pluginapi.ReceiptConfirmed)
}

// After a reconnect, a PUBREC can arrive for a message that is still waiting to be resent. The outbox must
// complete that exchange without then exceeding the receive maximum.
func TestAckArrivesBeforeTheResend(t *testing.T) {
	r := newRig(t, Config{})
	r.up(Server{})
	first, second := r.add(2), r.add(2)
	r.down()
	r.up(Server{Present: true, ReceiveMaximum: 1})
	r.wantSent("PUBLISH q2 #1 dup t/0\n")
	r.ack(packets.PUBREC, 2, 0)
	r.wantSent("PUBREL #2\n")
	r.ack(packets.PUBCOMP, 2, 0)
	r.want(second, pluginapi.ReceiptConfirmed)
	third := r.add(2)
	r.wantSent("")
	r.ack(packets.PUBREC, 1, 0)
	r.ack(packets.PUBCOMP, 1, 0)
	r.want(first, pluginapi.ReceiptConfirmed)
	r.wantSent("PUBREL #1\nPUBLISH q2 #3 t/2\n")
	r.want(third, 0)
}
