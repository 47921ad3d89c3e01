// SPDX-License-Identifier: Apache-2.0

package packet

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
)

// ScanPublish validates a PUBLISH and appends its subscription identifiers to ids. Paho by itself
// keeps only the last identifier, which would make overlapping subscriptions miss messages.
//
// If there are too many user properties, the returned frame keeps one more than
// the limit. That bounds Paho's memory and still marks the message as undecodable.
func ScanPublish(f Frame, ids []uint32) (Frame, []uint32, error) {
	body := scanner{rest: f.Body()}
	if name := body.string(); len(name) == 0 || !utf8.Valid(name) || bytes.ContainsAny(name, "+#\x00") {
		return nil, nil, &ProtocolError{CodeMalformed, packets.PUBLISH, fmt.Sprintf("topic %.100q", name)}
	}
	if f.QoS() > 0 && string(body.take(2)) == "\x00\x00" {
		return nil, nil, &ProtocolError{CodeMalformed, packets.PUBLISH, "packet identifier 0"}
	}
	fromProperties := body.rest
	block := body.take(body.varint())
	props := scanner{rest: block, failed: body.failed}
	users, keep := 0, len(block)
	for len(props.rest) > 0 && !props.failed {
		switch props.take(1)[0] {
		case packets.PropPayloadFormat:
			props.take(1)
		case packets.PropMessageExpiry:
			props.take(4)
		case packets.PropContentType, packets.PropResponseTopic, packets.PropCorrelationData:
			props.string()
		case packets.PropSubscriptionIdentifier:
			ids = append(ids, uint32(props.varint()))
		case packets.PropUser:
			props.string()
			props.string()
			users++
			if users == MaxUserProperties+1 {
				keep = len(block) - len(props.rest)
			}
		default: // reject any other property, including a topic alias, which we never enable
			props.failed = true
		}
	}
	if props.failed {
		return nil, nil, &ProtocolError{CodeMalformed, packets.PUBLISH, "truncated or unexpected property"}
	}
	if keep < len(block) {
		f = f.withProperties(fromProperties, block[:keep], body.rest)
	}
	return f, ids, nil
}

// CompleteWill adds the content type, payload format and expiry of the will to an
// encoded CONNECT. Paho v0.24 accepts these properties but does not encode them.
func CompleteWill(f Frame, will *paho.WillProperties) Frame {
	missing := packets.Properties{ContentType: will.ContentType, PayloadFormat: will.PayloadFormat, MessageExpiry: will.MessageExpiry}
	delay := packets.Properties{WillDelayInterval: will.WillDelayInterval}
	first, _ := delay.Pack(packets.CONNECT) // Pack can fail only for subscription identifiers
	second, _ := missing.Pack(packets.PUBLISH)

	body := scanner{rest: f.Body()}
	body.string()            // protocol name
	body.take(4)             // version, flags, keep alive
	body.take(body.varint()) // connect properties
	body.string()            // client id
	fromProperties := body.rest
	body.take(body.varint())
	return f.withProperties(fromProperties, append(first, second...), body.rest)
}

// withProperties returns a copy of f with a new ending. It removes the last len(old) bytes, and appends
// the length-prefixed property block and then the tail bytes.
func (f Frame) withProperties(old, block, tail []byte) Frame {
	body := f.Body()
	body = slices.Concat(body[:len(body)-len(old)], binary.AppendUvarint(nil, uint64(len(block))), block, tail)
	return append(binary.AppendUvarint([]byte{f[0]}, uint64(len(body))), body...)
}

// scanner steps over encoded fields.
type scanner struct {
	rest   []byte
	failed bool
}

func (s *scanner) take(n int) []byte {
	if n > len(s.rest) {
		s.failed = true
		return nil
	}
	b := s.rest[:n]
	s.rest = s.rest[n:]
	return b
}

func (s *scanner) string() []byte {
	length := s.take(2)
	if s.failed {
		return nil
	}
	return s.take(int(binary.BigEndian.Uint16(length)))
}

func (s *scanner) varint() int {
	v, n := binary.Uvarint(s.rest[:min(len(s.rest), 4)])
	s.failed = s.failed || n == 0
	s.take(n)
	return int(v)
}
