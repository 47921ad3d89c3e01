// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"testing"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
)

// MQTT forbids resending a message on the same connection, but some servers do it.
func TestResendOnTheSameLink(t *testing.T) {
	tests := map[string]struct {
		do      func(b *fixture, rc *receiver)
		again   serverPacket
		want    []string // the payloads that must be delivered
		answers []string
	}{
		"queued":    {func(*fixture, *receiver) {}, q1(7, "a", "x", "a").resent(), []string{"a x"}, nil},
		"in flight": {func(_ *fixture, rc *receiver) { rc.one() }, q1(7, "a", "x", "a").resent(), nil, nil},
		"released":  {func(_ *fixture, rc *receiver) { rc.release(rc.one()) }, q1(7, "a", "x", "a").resent(), []string{"a x"}, nil},
		"acked, so it is a new one": {func(_ *fixture, rc *receiver) { rc.mustAck(rc.one()) }, q1(7, "a", "x", "a").resent(),
			[]string{"a x"}, []string{"PUBACK 7"}},
		"another one under an identifier in use": {func(_ *fixture, rc *receiver) { rc.one() }, q1(7, "a", "y", "a"), []string{"a y"}, nil},
		"the same without DUP":                   {func(_ *fixture, rc *receiver) { rc.one() }, q1(7, "a", "x", "a"), []string{"a x"}, nil},
		"with another QoS":                       {func(_ *fixture, rc *receiver) { rc.one() }, q2(7, "a", "x", "a").resent(), []string{"a x"}, nil},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, func(c *intake.Config) { c.ReceiveMaximum = 1 })
			rc := b.open("a", 2)
			b.up(intake.Session{})
			b.send(q1(7, "a", "x", "a"))
			tt.do(b, rc)
			b.send(tt.again)
			want(t, "deliveries", texts(rc.all()), tt.want)
			want(t, "acks", b.takeAcks(), tt.answers)
			want(t, "abort code", b.link.abortCode(), byte(0))
		})
	}
}

// One of three receivers releases a message, and the server resends it at once. All three must get it.
func TestResendReachesEveryReceiver(t *testing.T) {
	b := newFixture(t)
	x, y, z := b.open("x", 1), b.open("y", 1), b.open("z", 1)
	b.up(intake.Session{})
	s := q1(7, "a", "m", "x", "y", "z")
	b.send(s)
	x.release(x.one())
	dy := y.one() // z receives nothing yet, so its delivery stays queued
	b.send(s.resent())
	_, voids := y.receive(pluginapi.Room{})
	want(t, "voids", voids, []pluginapi.Void{{Handles: []any{dy.handle}, Returns: true}}, sameHandles)
	for _, rc := range []*receiver{x, y, z} {
		want(t, "acks", b.takeAcks(), none)
		rc.mustAck(rc.one())
	}
	want(t, "acks", b.takeAcks(), []string{"PUBACK 7"})
	want(t, "final state", b.in.State(), intake.State{})
}

func TestResendAfterPUBREC(t *testing.T) {
	for name, tt := range map[string]struct {
		resumed bool
		again   serverPacket
		fresh   bool
	}{
		"DUP":                               {false, q2(7, "a", "x", "a").resent(), false},
		"no DUP":                            {false, q2(7, "a", "x", "a"), false},
		"another message before PUBREL":     {false, q2(7, "a", "y", "a"), true},
		"resumed, DUP":                      {true, q2(7, "a", "x", "a").resent(), false},
		"resumed, no DUP":                   {true, q2(7, "a", "x", "a"), false},
		"resumed, another message":          {true, q2(7, "a", "y", "a"), true},
		"resumed, another message with DUP": {true, q2(7, "a", "y", "a").resent(), true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", 2)
			b.up(intake.Session{})
			b.send(q2(7, "a", "x", "a"))
			rc.mustAck(rc.one())
			b.takeAcks()
			if tt.resumed {
				b.resumeSession()
			}
			b.send(tt.again)
			if tt.fresh {
				want(t, "acks", b.takeAcks(), none)
				want(t, "deliveries", texts(rc.all()), []string{"a y"})
				return
			}
			want(t, "acks", b.takeAcks(), []string{"PUBREC 7"})
			want(t, "deliveries", len(rc.all()), 0)
			want(t, "slots", b.in.State().Flight, 1)
			b.send(pubrel(7))
			want(t, "slots", b.in.State().Flight, 0)
		})
	}
}

// A server that has discarded a QoS 2 message may reuse its identifier while the message is still queued
// or in flight here.
func TestIdentifierOfADiscardedMessageIsReused(t *testing.T) {
	for name, inHand := range map[string]bool{"in flight": true, "queued": false} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t)
			rc := b.open("a", 2)
			b.up(intake.Session{})
			b.send(q2(7, "a", "x", "a"))
			var d delivery
			if inHand {
				d = rc.one()
			}
			b.resumeSession()
			b.send(q2(7, "a", "y", "a"))
			list, voids := rc.receive(ampleRoom)
			if inHand {
				want(t, "voids", voids, []pluginapi.Void{{Handles: []any{d.handle}}}, sameHandles)
				want(t, "deliveries", texts(list), []string{"a y"})
			} else {
				want(t, "deliveries", texts(list), []string{"a x", "a y"})
				want(t, "profile of the discarded message", list[0].profile, uint32(intake.ProfileNoAcks))
				list = list[1:]
			}
			rc.mustAck(list...)
			want(t, "acks", b.takeAcks(), []string{"PUBREC 7"})
		})
	}
}

func TestPUBRELOutOfPlace(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 2)
	b.up(intake.Session{})
	b.send(q2(7, "a", "x", "a"), q1(8, "a", "y", "a"), pubrel(7), pubrel(8), pubrel(9))
	want(t, "acks", b.takeAcks(), []string{"PUBCOMP 7 0x92", "PUBCOMP 8 0x92", "PUBCOMP 9 0x92"})
	rc.mustAck(rc.all()...)
	want(t, "acks", b.takeAcks(), []string{"PUBREC 7", "PUBACK 8"})
	b.send(pubrel(7), pubrel(7))
	want(t, "acks", b.takeAcks(), []string{"PUBCOMP 7", "PUBCOMP 7 0x92"})
	want(t, "final state", b.in.State(), intake.State{})
}

// While disconnected, delivery stops at the first queued QoS 1 message, because the server may resend it.
// QoS 0 and 2 messages ahead of it are delivered.
func TestReceiveWhileDisconnected(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 2)
	b.up(intake.Session{})
	b.send(q2(1, "a", "2", "a"), q0("a", "0", "a"), q1(2, "a", "1", "a"), q0("a", "behind", "a"))
	b.down()
	list := rc.all()
	want(t, "deliveries", texts(list), []string{"a 2", "a 0"})
	rc.mustAck(list[0])
	b.up(intake.Session{Present: true})
	want(t, "deliveries", texts(rc.all()), []string{"a behind"})
	b.send(q2(1, "a", "2", "a").resent(), q1(2, "a", "1", "a").resent())
	want(t, "acks", b.takeAcks(), []string{"PUBREC 1"})
	want(t, "deliveries", texts(rc.all()), []string{"a 1"})
}

// If the session is lost before the host has read a Void, the Void is changed to announce no redelivery.
func TestVoidIsCorrected(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(7, "a", "x", "a"))
	d := rc.one()
	b.resumeSession()
	b.loseSession()
	_, voids := rc.receive(ampleRoom)
	want(t, "voids", voids, []pluginapi.Void{{Handles: []any{d.handle}}}, sameHandles)
}

func TestReturnsIsLimitedToOneSessionAndLink(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	b.up(intake.Session{})
	b.send(q1(7, "a", "x", "a"))
	d := rc.one()
	b.resumeSession()
	other := d.carry
	other.Instance = carry.NewInstance()
	if b.in.Returns(&other) {
		t.Error("Returns is true for a delivery of another session")
	}
	b.resumeSession()
	if b.in.Returns(&d.carry) {
		t.Error("Returns is still true after a second reconnect")
	}
}

func TestPacketsFromAnEndedLinkAreIgnored(t *testing.T) {
	b := newFixture(t)
	rc := b.open("a", 1)
	old := b.up(intake.Session{})
	b.resumeSession()
	live := b.link
	b.link = old
	b.send(q1(1, "a", "x", "a"))
	b.link = live
	want(t, "deliveries", len(rc.all()), 0)
	want(t, "final state", b.in.State(), intake.State{})
}
