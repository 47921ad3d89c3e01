// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"errors"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

func TestAcksCompleteEachQoS(t *testing.T) {
	r := newRig(t, Config{})
	r.up(Server{})
	q0, q1, q2 := r.add(0), r.add(1), r.add(2)
	r.wantSent("PUBLISH q0 t/0\nPUBLISH q1 #1 t/1\nPUBLISH q2 #2 t/2\n")
	r.want(q0, pluginapi.ReceiptConfirmed)
	r.want(q1, 0)
	r.ack(packets.PUBACK, 1, 0)
	r.want(q1, pluginapi.ReceiptConfirmed)
	r.ack(packets.PUBREC, 2, 0)
	r.wantSent("PUBREL #2\n")
	r.ack(packets.PUBREC, 2, 0) // a duplicate PUBREC
	r.wantSent("PUBREL #2\n")
	r.want(q2, 0)
	r.ack(packets.PUBCOMP, 2, 0)
	if x := r.want(q2, pluginapi.ReceiptConfirmed); x.Unrouted {
		t.Error("got Unrouted, want a routed receipt")
	}
	r.ack(packets.PUBACK, 1, 0)  // a late duplicate, which is ignored
	r.ack(packets.PUBCOMP, 2, 0) // a duplicate PUBCOMP, which is ignored too
	r.ack(packets.PUBREC, 9, 0)  // an unknown identifier, as if an earlier process had published it
	r.wantSent("PUBREL #9 0x92\n")
	if n := r.o.count; n != 0 {
		t.Errorf("%d messages are left", n)
	}
}

func TestNoSubscribersCodeMarksReceiptUnrouted(t *testing.T) {
	r := newRig(t, Config{})
	r.up(Server{})
	a, b := r.add(1), r.add(2)
	r.ack(packets.PUBACK, 1, packet.CodeNoSubscribers)
	r.ack(packets.PUBREC, 2, packet.CodeNoSubscribers)
	r.ack(packets.PUBCOMP, 2, 0)
	for _, i := range []int{a, b} {
		if x := r.want(i, pluginapi.ReceiptConfirmed); !x.Unrouted {
			t.Errorf("message %d: %+v, want Unrouted", i, x)
		}
	}
}

func TestRefusals(t *testing.T) {
	for code, want := range map[byte]struct {
		fault core.FaultCode
		again bool
		text  string
	}{
		packet.CodeError:          {core.FaultUnavailable, true, "unspecified error (0x80)"},
		packet.CodeImplementation: {core.FaultUnavailable, true, "implementation specific error (0x83)"},
		packet.CodeNotAuthorized:  {core.FaultDenied, true, "not authorized (0x87)"},
		packet.CodeTopicInvalid:   {core.FaultInvalid, false, "topic name invalid (0x90)"},
		packet.CodeIDInUse:        {core.FaultConflict, true, "packet identifier in use (0x91)"},
		packet.CodeTooLarge:       {core.FaultTooLarge, false, "packet too large (0x95)"},
		packet.CodeQuota:          {core.FaultExhausted, true, "quota exceeded (0x97)"},
		packet.CodePayloadFormat:  {core.FaultInvalid, false, "payload format invalid (0x99)"},
		0xF0:                      {core.FaultInternal, false, "unknown reason (0xF0)"},
	} {
		for qos, typ := range map[byte]byte{1: packets.PUBACK, 2: packets.PUBREC} {
			r := newRig(t, Config{})
			r.up(Server{})
			i := r.add(qos)
			r.sent()
			if err := r.o.Ack(r.w, &packet.Ack{Type: typ, ID: 1, Code: code, Reason: "because"}); err != nil {
				t.Fatal(err)
			}
			r.o.Flush()
			r.wantSent("") // no PUBREL follows
			f := r.want(i, pluginapi.ReceiptRefused).Fault
			if f.Code != want.fault || f.Transient != want.again || !strings.Contains(f.Message, want.text) ||
				!strings.HasPrefix(f.Message, `publish to "t/0": `) || !strings.Contains(f.Message, `"because"`) {
				t.Errorf("QoS %d, 0x%02X: %v (%d, %t)", qos, code, f, f.Code, f.Transient)
			}
		}
	}
}

// The server's limits are checked before any part of a message is written.
func TestServerLimits(t *testing.T) {
	r := newRig(t, Config{MaxPacket: 2000})
	r.up(Server{MaximumQoS: 1, NoRetain: true, MaxPacket: 1000})
	large := func(n int) func(*Post) { return func(p *Post) { p.Message.Payload = make([]byte, n) } }
	for i, want := range map[int]struct {
		code core.FaultCode
		text string
	}{
		r.add(2): {core.FaultUnsupported, "QoS 2 exceeds the broker's maximum of 1; publish with qos 1"},
		r.add(1, func(p *Post) { p.Retain = true }): {core.FaultUnsupported, "the broker does not support retained messages; publish without retain"},
		r.add(1, large(1200)):                       {core.FaultTooLarge, "a packet of 1211 bytes, the broker's limit is 1000"},
		r.add(0, large(3000)):                       {core.FaultTooLarge, "a packet of 3009 bytes, the limit (max_packet_size) is 2000"},
	} {
		f := r.want(i, pluginapi.ReceiptRefused).Fault
		if f.Code != want.code || f.Transient || !strings.Contains(f.Error(), want.text) {
			t.Errorf("message %d: %v", i, f)
		}
	}
	r.wantSent("")
	i := r.add(2, func(p *Post) { p.Copy = true }) // a copy's QoS is lowered to the server's maximum
	r.wantSent("PUBLISH q1 #1 t/4\n")
	r.ack(packets.PUBACK, 1, 0)
	r.want(i, pluginapi.ReceiptConfirmed)
	r.add(1, large(989)) // a packet of 1000 bytes
	r.wantSent("PUBLISH q1 #2 t/5\n")
}

// If a message was sent before a reconnect and the new server's limits forbid it, its outcome is unknown.
func TestNextServersLimits(t *testing.T) {
	r := newRig(t, Config{})
	r.up(Server{})
	sent := r.add(1, func(p *Post) { p.Retain = true })
	r.down()
	waits := r.add(1, func(p *Post) { p.Retain = true })
	r.up(Server{NoRetain: true})
	r.wantSent("")
	r.want(sent, pluginapi.ReceiptUnknown)
	r.want(waits, pluginapi.ReceiptRefused)
}

// The outbox stops writing to a stalled link soon after maxBuffered bytes are buffered.
func TestSlowLink(t *testing.T) {
	const size = 100 << 10
	r := newRig(t, Config{})
	r.up(Server{})
	r.w.stuck = true
	for range 10 {
		r.add(0, func(p *Post) { p.Message.Payload = make([]byte, size) })
	}
	if n := r.w.Waiting(); n < size || n > maxBuffered+2*size {
		t.Errorf("%d bytes wait in the link", n)
	}
	for i := range 10 {
		r.w.write(size + 100)
		r.o.Flush()
		r.want(i, pluginapi.ReceiptConfirmed)
	}
}

// Unacked messages never exceed the server's receive maximum. QoS 0 messages do not overtake waiting ones.
func TestReceiveMaximum(t *testing.T) {
	r := newRig(t, Config{Window: 5})
	r.up(Server{ReceiveMaximum: 2})
	for _, q := range []byte{1, 2, 0, 1, 0} {
		r.add(q)
	}
	r.wantSent("PUBLISH q1 #1 t/0\nPUBLISH q2 #2 t/1\nPUBLISH q0 t/2\n")
	r.ack(packets.PUBREC, 2, 0) // the message keeps its slot until PUBCOMP
	r.wantSent("PUBREL #2\n")
	r.ack(packets.PUBCOMP, 2, 0)
	r.wantSent("PUBLISH q1 #3 t/3\nPUBLISH q0 t/4\n")
	r.ack(packets.PUBACK, 3, packet.CodeQuota) // refuse packet 3, out of order
	r.add(1)
	r.wantSent("PUBLISH q1 #4 t/5\n")
	r.down()
	r.up(Server{Present: true, ReceiveMaximum: 1})
	r.wantSent("PUBLISH q1 #1 dup t/0\n")
	r.ack(packets.PUBACK, 1, 0)
	r.wantSent("PUBLISH q1 #4 dup t/5\n")
}

func TestUnexpectedAckIsAProtocolError(t *testing.T) {
	for name, do := range map[string]func(r *rig) error{
		"PUBACK of QoS 2":  func(r *rig) error { r.add(2); return r.o.Ack(r.w, &packet.Ack{Type: packets.PUBACK, ID: 1}) },
		"PUBREC of QoS 1":  func(r *rig) error { r.add(1); return r.o.Ack(r.w, &packet.Ack{Type: packets.PUBREC, ID: 1}) },
		"PUBCOMP too soon": func(r *rig) error { r.add(2); return r.o.Ack(r.w, &packet.Ack{Type: packets.PUBCOMP, ID: 1}) },
		"not sent": func(r *rig) error {
			r.w.stuck = true
			r.add(1)
			r.down()
			r.up(Server{Present: true, ReceiveMaximum: 1})
			r.add(0) // message 0 is still queued, and none of it was written
			r.o.mu.Lock()
			r.o.queue.first.given = false
			r.o.mu.Unlock()
			return r.o.Ack(r.w, &packet.Ack{Type: packets.PUBACK, ID: 1})
		},
	} {
		r := newRig(t, Config{})
		r.up(Server{})
		var violation *packet.ProtocolError
		if err := do(r); !errors.As(err, &violation) || violation.Code != packet.CodeProtocolError {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A server that sends endless unexpected PUBRECs is disconnected after maxStrays of them.
func TestStrays(t *testing.T) {
	r := newRig(t, Config{})
	r.up(Server{})
	r.w.stuck = true
	r.add(2)
	var err error
	n := 0
	for ; err == nil && n < 10*maxStrays; n++ {
		err = r.o.Ack(r.w, &packet.Ack{Type: packets.PUBREC, ID: uint16(n%2*7 + 1)})
		r.o.Flush()
	}
	if err == nil || n > maxStrays+2 {
		t.Errorf("answered %d PUBRECs, then got: %v", n, err)
	}
	r.down()
	r.up(Server{Present: true})
	r.ack(packets.PUBREC, 9, 0)
	r.wantSent("PUBREL #1\nPUBREL #9 0x92\n")
}

// A PUBCOMP with the code "not found" normally leaves the outcome unknown. If the PUBREL was a resend, the
// code means that the first PUBCOMP was lost, so the message is confirmed.
func TestPubcompNotFound(t *testing.T) {
	for recovered, want := range map[bool]pluginapi.ReceiptStatus{false: pluginapi.ReceiptUnknown, true: pluginapi.ReceiptConfirmed} {
		r := newRig(t, Config{})
		r.up(Server{})
		i := r.add(2)
		r.ack(packets.PUBREC, 1, 0)
		if recovered {
			r.down()
			r.up(Server{Present: true})
			r.wantSent("PUBREL #1\n")
		}
		r.ack(packets.PUBCOMP, 1, packet.CodeIDNotFound)
		r.want(i, want)
	}
}

func TestBounds(t *testing.T) {
	r := newRig(t, Config{})
	for range maxMessages {
		r.add(1)
	}
	i := r.add(1)
	if f := r.want(i, pluginapi.ReceiptRefused).Fault; f.Code != core.FaultExhausted || !f.Transient {
		t.Errorf("%v", f)
	}
	r.o.Fail(&core.Fault{Code: core.FaultDenied, Message: "no"})
	r.want(0, pluginapi.ReceiptRefused)

	r = newRig(t, Config{})
	half := make([]byte, maxBytes/2)
	for i, want := range []pluginapi.ReceiptStatus{0, pluginapi.ReceiptRefused} {
		r.want(r.add(0, func(p *Post) { p.Message.Payload = half }), want)
		if i == 1 && r.receipt(i).Fault.Code != core.FaultExhausted {
			t.Errorf("%v", r.receipt(i).Fault)
		}
	}
}
