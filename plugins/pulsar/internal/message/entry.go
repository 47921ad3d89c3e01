// SPDX-License-Identifier: Apache-2.0

package message

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// An entry consists of optional broker metadata, checksumMagic, a checksum, the metadata size, the metadata
// and the payload.
const (
	brokerMagic   = "\x0e\x02"
	checksumMagic = "\x0e\x01"
)

// Fields of MessageMetadata in PulsarApi.proto.
const (
	fieldPublishTime      = 3
	fieldProperties       = 4
	fieldCompression      = 8
	fieldUncompressedSize = 9
	fieldBatchSize        = 11
	fieldBinaryKey        = 17
	fieldNullValue        = 25
	fieldUUID             = 26
	fieldChunks           = 27
	fieldChunkedSize      = 28
)

// maxFraming exceeds the bytes that any compression codec writes for an empty payload.
const maxFraming = 32

// Entry is a message, batch or chunk as the broker sent it, before the library reads it.
type Entry struct {
	head              []byte // the bytes before the checksum
	checked           []byte // the bytes that the checksum covers
	checksum          uint32
	metadata, payload []byte

	present uint32                       // a bit for each metadata field that is present, by field number
	numbers [fieldChunkedSize + 1]uint64 // the values of the varint fields, by field number
	uuid    []byte
}

// Parse reads the metadata of an entry. It reports false if data is malformed.
func (e *Entry) Parse(data []byte) bool {
	rest, ok := bytes.CutPrefix(data, []byte(brokerMagic))
	if ok {
		_, rest, _ = cutSized(rest)
	}
	if rest, ok = bytes.CutPrefix(rest, []byte(checksumMagic)); !ok || len(rest) < 4 {
		return false
	}
	*e = Entry{head: data[:len(data)-len(rest)], checksum: binary.BigEndian.Uint32(rest), checked: rest[4:]}
	if e.metadata, e.payload, ok = cutSized(e.checked); !ok {
		return false
	}
	for b := e.metadata; len(b) > 0; {
		field, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return false
		}
		b = b[n:]
		switch {
		case kind == protowire.VarintType && int(field) < len(e.numbers):
			e.numbers[field], n = protowire.ConsumeVarint(b)
		case kind == protowire.BytesType && field == fieldUUID:
			e.uuid, n = protowire.ConsumeBytes(b)
		default:
			n = protowire.ConsumeFieldValue(field, kind, b)
		}
		if n < 0 {
			return false
		}
		b, e.present = b[n:], e.present|1<<field
	}
	return true
}

// cutSized cuts a field with a 32-bit length prefix from the start of b.
func cutSized(b []byte) (part, rest []byte, ok bool) {
	if len(b) < 4 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, false
	}
	end := 4 + int(binary.BigEndian.Uint32(b))
	return b[4:end], b[end:], true
}

func (e *Entry) has(field int) bool { return e.present&(1<<field) != 0 }

// BinaryKey reports whether the key is the base64 form of bytes. A batch has the key of
// its first message.
func (e *Entry) BinaryKey() bool { return e.numbers[fieldBinaryKey] != 0 }

// Chunks returns the number of chunks in the message that the entry belongs to, or 1 if it is not chunked.
func (e *Entry) Chunks() int64 { return int64(max(int32(e.numbers[fieldChunks]), 1)) }

// Repair returns a replacement for an entry that the library would mishandle, or nil.
func (e *Entry) Repair() []byte {
	switch {
	case e.numbers[fieldChunks] > 1:
		// Make the UUID unique, because a restarted producer with a fixed name reuses its UUIDs. If a redelivery
		// interleaved two such messages, the library would ack the chunks of one as duplicates.
		uuid := fmt.Appendf(nil, "%s/%d", e.uuid, e.numbers[fieldChunkedSize])
		if bytes.Contains(e.metadata, []byte(sizeProperty)) { // add the time only for longshore's chunks; other clients may vary it per chunk
			uuid = fmt.Appendf(uuid, "/%d", e.numbers[fieldPublishTime])
		}
		return e.with(appendField(nil, fieldUUID, uuid), e.payload)
	case e.empty():
		// The library acks an empty message unless it has a property, and it delivers a
		// codec's framing as the payload.
		const key, value = 1, 2
		property := appendField(appendField(nil, key, []byte(emptyProperty)), value, nil)
		return e.with(appendField(nil, fieldProperties, property), nil)
	}
	return nil
}

// empty reports whether the entry is one message with an empty payload that is not null.
func (e *Entry) empty() bool {
	if e.has(fieldBatchSize) || e.numbers[fieldNullValue] != 0 || e.numbers[fieldUncompressedSize] != 0 {
		return false
	}
	return len(e.payload) == 0 || e.numbers[fieldCompression] != 0 && e.has(fieldUncompressedSize) && len(e.payload) <= maxFraming
}

// with returns a copy of the entry with additional metadata fields and another payload. It returns
// nil for a corrupt entry, which must not get a valid checksum.
func (e *Entry) with(fields, payload []byte) []byte {
	table := crc32.MakeTable(crc32.Castagnoli)
	if crc32.Checksum(e.checked, table) != e.checksum {
		return nil
	}
	size := binary.BigEndian.AppendUint32(nil, uint32(len(e.metadata)+len(fields)))
	out := slices.Concat(e.head, make([]byte, 4), size, e.metadata, fields, payload)
	binary.BigEndian.PutUint32(out[len(e.head):], crc32.Checksum(out[len(e.head)+4:], table))
	return out
}

func appendField(b []byte, field protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), value)
}
