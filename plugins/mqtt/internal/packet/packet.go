// SPDX-License-Identifier: Apache-2.0

// Package packet supplements Paho's packet codec. It names reason codes, checks
// incoming packets before Paho decodes them, and preserves the properties that
// Paho drops. Section numbers in this plugin refer to the MQTT 5.0 standard.
package packet

import (
	"cmp"
	"fmt"

	"github.com/eclipse/paho.golang/packets"
)

const (
	// MaxSize is the size of the largest MQTT packet.
	MaxSize = 1<<28 + 4
	// MaxString is the longest string or binary property. Paho truncates longer ones.
	MaxString = 1<<16 - 1
	// MaxUserProperties limits the user properties of one message, because each
	// takes far more space in memory than on the wire.
	MaxUserProperties = 1 << 16
)

// Ack is a PUBACK, PUBREC, PUBREL or PUBCOMP.
type Ack struct {
	Type   byte
	ID     uint16
	Code   byte
	Reason string // the broker's reason string, if any
}

// Packet converts the ack for sending.
func (a Ack) Packet() packets.Packet {
	switch a.Type {
	case packets.PUBACK:
		return &packets.Puback{PacketID: a.ID, ReasonCode: a.Code}
	case packets.PUBREC:
		return &packets.Pubrec{PacketID: a.ID, ReasonCode: a.Code}
	case packets.PUBREL:
		return &packets.Pubrel{PacketID: a.ID, ReasonCode: a.Code}
	default:
		return &packets.Pubcomp{PacketID: a.ID, ReasonCode: a.Code}
	}
}

// AckOf converts a received ack. It returns the zero Ack for other packets.
func AckOf(p packets.Packet) Ack {
	switch p := p.(type) {
	case *packets.Puback:
		return Ack{packets.PUBACK, p.PacketID, p.ReasonCode, p.Properties.ReasonString}
	case *packets.Pubrec:
		return Ack{packets.PUBREC, p.PacketID, p.ReasonCode, p.Properties.ReasonString}
	case *packets.Pubrel:
		return Ack{packets.PUBREL, p.PacketID, p.ReasonCode, p.Properties.ReasonString}
	case *packets.Pubcomp:
		return Ack{packets.PUBCOMP, p.PacketID, p.ReasonCode, p.Properties.ReasonString}
	}
	return Ack{}
}

// Suback is a SUBACK or UNSUBACK.
type Suback struct {
	ID     uint16
	Codes  []byte // one per filter
	Reason string
}

// Name returns the name of a packet type, such as PUBLISH.
func Name(typ byte) string {
	p := packets.ControlPacket{FixedHeader: packets.FixedHeader{Type: typ}}
	return cmp.Or(p.PacketType(), "packet type 0")
}

// A ProtocolError reports that the broker violated MQTT 5. It ends the connection.
type ProtocolError struct {
	Code   byte // reason code for our DISCONNECT
	Type   byte // the type of the offending packet
	Reason string
}

func (e *ProtocolError) Error() string {
	return fmt.Sprintf("invalid %s: %s: %s", Name(e.Type), e.Reason, Describe(e.Code))
}
