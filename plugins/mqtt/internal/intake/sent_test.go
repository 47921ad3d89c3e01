// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
)

// subscriptionID derives a subscription identifier from a filter.
func subscriptionID(wire string) uint32 {
	n := uint32(1)
	for _, c := range []byte(wire) {
		n = n*31 + uint32(c)
	}
	return n%100_000 + 1
}

// serverPacket is a PUBLISH or PUBREL that the test sends as the server.
type serverPacket struct {
	topic   string
	payload string
	qos     byte
	id      uint16
	dup     bool
	retain  bool
	filters []string // the matching filters, as written in SUBSCRIBE
	expiry  uint32   // the message expiry in seconds, or 0 for none
	count   string   // the retry count header; "" omits it
	release bool     // send a PUBREL for id instead of a PUBLISH
}

func q1(id uint16, topic, payload string, wires ...string) serverPacket {
	return serverPacket{topic: topic, payload: payload, qos: 1, id: id, filters: wires}
}

func q2(id uint16, topic, payload string, wires ...string) serverPacket {
	return serverPacket{topic: topic, payload: payload, qos: 2, id: id, filters: wires}
}

func q0(topic, payload string, wires ...string) serverPacket {
	return serverPacket{topic: topic, payload: payload, filters: wires}
}

func pubrel(id uint16) serverPacket { return serverPacket{id: id, release: true} }

// resent returns s with the DUP flag set.
func (s serverPacket) resent() serverPacket { s.dup = true; return s }

func (s serverPacket) publish() (p *packets.Publish, identifiers []uint32) {
	p = &packets.Publish{QoS: s.qos, PacketID: s.id, Duplicate: s.dup, Retain: s.retain, Topic: s.topic, Payload: []byte(s.payload), Properties: &packets.Properties{}}
	if s.expiry > 0 {
		p.Properties.MessageExpiry = &s.expiry
	}
	if s.count != "" {
		p.Properties.User = []packets.User{{Key: core.CountHeader, Value: s.count}}
	}
	for _, wire := range s.filters {
		identifiers = append(identifiers, subscriptionID(wire))
	}
	return p, identifiers
}
