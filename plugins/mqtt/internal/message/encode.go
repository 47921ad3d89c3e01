// SPDX-License-Identifier: Apache-2.0

package message

import (
	"encoding/binary"
	"strings"
	"unicode/utf8"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
)

// Encode converts a message that has passed [Check]. The packet shares its
// payload. A non-empty mediaType overrides the content-type header.
func Encode(m *core.Message, mediaType string) *packets.Publish {
	props := &packets.Properties{ContentType: mediaType}
	for _, h := range m.Headers {
		switch k := kindOf(h.Name); {
		case k == kindFlag, k == kindContentType && mediaType != "":
		case k == kindUser, len(h.Value) == 0: // empty values become user properties, since Paho omits other empty properties
			props.User = append(props.User, packets.User{Key: h.Name, Value: string(h.Value)})
		case k == kindContentType:
			props.ContentType = string(h.Value)
		case k == kindReplyTo:
			props.ResponseTopic = string(h.Value)
		case k == kindCorrelationID:
			props.CorrelationData = h.Value
		}
	}
	props.PayloadFormat = PayloadFormat(props.ContentType, m.Payload)
	return &packets.Publish{Topic: m.Name, Payload: m.Payload, Properties: props}
}

// PayloadFormat returns the payload format indicator, or nil without a content
// type. It flags text and JSON only if the payload is valid UTF-8, because
// validating brokers disconnect otherwise.
func PayloadFormat(contentType string, payload []byte) *byte {
	if contentType == "" {
		return nil
	}
	media, _, _ := strings.Cut(contentType, ";")
	media = strings.ToLower(strings.TrimSpace(media))
	text := strings.HasPrefix(media, "text/") || strings.HasSuffix(media, "+json") || media == "application/json"
	if text && utf8.Valid(payload) {
		return new(byte(1))
	}
	return new(byte(0))
}

// Size returns the encoded size of p, not counting subscription identifiers.
func Size(p *packets.Publish) int {
	// Each property has a one-byte id, and each string a two-byte length.
	props, n := p.Properties, 0
	if props.PayloadFormat != nil {
		n += 1 + 1
	}
	if props.MessageExpiry != nil {
		n += 1 + 4
	}
	for _, length := range []int{len(props.ContentType), len(props.ResponseTopic), len(props.CorrelationData)} {
		if length > 0 {
			n += 1 + 2 + length
		}
	}
	for _, u := range props.User {
		n += 1 + 2 + len(u.Key) + 2 + len(u.Value)
	}
	n += varintSize(n) + 2 + len(p.Topic) + len(p.Payload)
	if p.QoS > 0 {
		n += 2 // packet identifier
	}
	return 1 + varintSize(n) + n
}

func varintSize(n int) int {
	var b [binary.MaxVarintLen64]byte
	return binary.PutUvarint(b[:], uint64(n))
}

// RestoreCorrelationID moves correlation-id out of [core.EncodedHeader]. The host
// encodes all binary headers of a dead letter, but MQTT can carry this one as is.
func RestoreCorrelationID(h core.Headers) core.Headers {
	encoded, err := core.DecodeHeaders(h.Value(core.EncodedHeader))
	id, ok := encoded.Get(correlationID)
	if err != nil || !ok || h.Has(correlationID) {
		return h
	}
	h = append(h.Without(core.EncodedHeader), core.Header{Name: correlationID, Value: id})
	if rest := encoded.Without(correlationID); len(rest) > 0 {
		h = append(h, core.Header{Name: core.EncodedHeader, Value: []byte(rest.Encode())})
	}
	return h
}
