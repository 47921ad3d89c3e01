// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
)

// number is the identifier of a filter in tests.
func number(wire string) uint32 {
	n := uint32(1)
	for _, c := range []byte(wire) {
		n = n*31 + uint32(c)
	}
	return n%100_000 + 1
}

// sent is a PUBLISH of the server.
type sent struct {
	topic   string
	payload string
	qos     byte
	id      uint16
	dup     bool
	retain  bool
	for_    []string // filters by their wire form
	expiry  uint32   // 0 = none
	count   string   // a user property, "" = none
	release bool     // it is a PUBREL of id
}

func q1(id uint16, topic, payload string, wires ...string) sent {
	return sent{topic: topic, payload: payload, qos: 1, id: id, for_: wires}
}

func q2(id uint16, topic, payload string, wires ...string) sent {
	return sent{topic: topic, payload: payload, qos: 2, id: id, for_: wires}
}

func q0(topic, payload string, wires ...string) sent {
	return sent{topic: topic, payload: payload, for_: wires}
}

func pubrel(id uint16) sent { return sent{id: id, release: true} }

// dup is the packet as it comes again.
func (s sent) again() sent { s.dup = true; return s }

func (s sent) publish() (p *packets.Publish, identifiers []uint32) {
	p = &packets.Publish{QoS: s.qos, PacketID: s.id, Duplicate: s.dup, Retain: s.retain, Topic: s.topic, Payload: []byte(s.payload), Properties: &packets.Properties{}}
	if s.expiry > 0 {
		p.Properties.MessageExpiry = &s.expiry
	}
	if s.count != "" {
		p.Properties.User = []packets.User{{Key: core.CountHeader, Value: s.count}}
	}
	for _, wire := range s.for_ {
		identifiers = append(identifiers, number(wire))
	}
	return p, identifiers
}
