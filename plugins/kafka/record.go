// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"encoding/binary"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
)

// keyHeader is the message header that holds the record's key. It is absent if the key is null.
const keyHeader = "partition-key"

// toRecord converts m to a Kafka record. The record shares memory with m.
func toRecord(m *core.Message) kgo.Record {
	r := kgo.Record{Topic: m.Name, Value: nonNil(m.Payload)}
	null := m.IsNull()
	if null {
		r.Value = nil
	}
	key := -1
	for i, h := range m.Headers {
		if len(h.Name) == len(keyHeader) && strings.EqualFold(h.Name, keyHeader) {
			key = i // if the header is repeated, the last one wins, as in Headers.Get
		}
	}
	for i, h := range m.Headers {
		switch {
		case i == key:
			r.Key = nonNil(h.Value)
		case null && strings.EqualFold(h.Name, core.NullHeader):
		default:
			if r.Headers == nil {
				r.Headers = make([]kgo.RecordHeader, 0, len(m.Headers)-i)
			}
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Name, Value: nonNil(h.Value)})
		}
	}
	return r
}

// nonNil returns b, or an empty slice if b is nil. The client would publish nil as a Kafka null.
func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// appendHeaders appends the message headers for r: the record's own headers, then one for its key
// if it has one, and core.NullHeader if its value is null. The key comes later so that it overrides
// a record header with the same name.
func appendHeaders(headers core.Headers, r *kgo.Record) core.Headers {
	for _, h := range r.Headers {
		headers = append(headers, core.Header{Name: h.Key, Value: h.Value})
	}
	if r.Key != nil {
		headers = append(headers, core.Header{Name: keyHeader, Value: r.Key})
	}
	if r.Value == nil {
		headers = append(headers, core.Header{Name: core.NullHeader, Value: []byte("true")})
	}
	return headers
}

// A record's position has three parts: a checksum of the topic's name and ID, the partition, and
// the offset. Its identity is the position followed by the leader epoch, because a truncated log
// reuses offsets.
const (
	positionSize = 4 + 4 + 8
	identitySize = positionSize + 4
	originFormat = "{skip:4}partition {uint:4}, offset {uint:8}"
)

func appendIdentity(b []byte, topicSum uint32, r *kgo.Record) []byte {
	b = binary.BigEndian.AppendUint32(b, topicSum)
	b = binary.BigEndian.AppendUint32(b, uint32(r.Partition))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Offset))
	return binary.BigEndian.AppendUint32(b, uint32(r.LeaderEpoch))
}

// parsePosition decodes a position. ok is false if b is malformed or belongs to another topic.
func parsePosition(b []byte, topicSum uint32) (partition int32, offset int64, ok bool) {
	if len(b) != positionSize || binary.BigEndian.Uint32(b) != topicSum {
		return 0, 0, false
	}
	partition, offset = int32(binary.BigEndian.Uint32(b[4:])), int64(binary.BigEndian.Uint64(b[8:]))
	return partition, offset, partition >= 0 && offset >= 0
}
