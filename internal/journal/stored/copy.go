// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/pluginapi"
)

// hasHistory is a flag in the purpose byte. It means that a history follows that byte.
const hasHistory = 0x80

// AppendCopy appends a value for the message column. The column holds the parts of a copy
// that queries do not need: a purpose byte, seven fields, two fields for each header, and
// a big-endian CRC-32 of all that. A field is a uvarint of its length plus one, then its
// bytes. Zero stands for nil, which some transports distinguish from empty.
func AppendCopy(buf []byte, c *journaltype.Copy) []byte {
	b := append(buf, byte(c.Purpose))
	if len(c.History) > 0 {
		b[len(buf)] |= hasHistory
		b = appendHistory(b, c.History)
	}
	for _, s := range [...]string{c.To.Name, c.Message.Name, c.Endpoint, c.DedupID} {
		b = appendField(b, s)
	}
	for _, v := range [...][]byte{c.Carry, c.Options, c.Message.Payload} {
		b = appendNullable(b, v)
	}
	return appendChecksum(appendHeaders(b, c.Message.Headers), len(buf))
}

func appendHeaders(b []byte, headers core.Headers) []byte {
	for _, h := range headers {
		b = appendNullable(appendField(b, h.Name), h.Value)
	}
	return b
}

// appendChecksum appends the checksum of b[start:].
func appendChecksum(b []byte, start int) []byte {
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[start:]))
}

func appendField[T string | []byte](b []byte, v T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(v))+1), v...)
}

func appendNullable(b, v []byte) []byte {
	if v == nil {
		return append(b, 0)
	}
	return appendField(b, v)
}

// DecodeCopy reverses AppendCopy. The result shares memory with b.
func DecodeCopy(b []byte) (journaltype.Copy, error) {
	r := verified(b)
	if len(r.rest) == 0 {
		return journaltype.Copy{}, ErrDamaged
	}
	first := r.rest[0]
	c := journaltype.Copy{Purpose: pluginapi.Purpose(first &^ hasHistory)}
	r.rest = r.rest[1:]
	if first&hasHistory != 0 {
		c.History = r.history()
	}
	c.To.Name, c.Message.Name, c.Endpoint, c.DedupID = string(r.next()), string(r.next()), string(r.next()), string(r.next())
	c.Carry, c.Options, c.Message.Payload = r.next(), r.next(), r.next()
	c.Message.Headers = r.headers()
	if r.failed {
		return journaltype.Copy{}, ErrDamaged
	}
	return c, nil
}

type fieldReader struct {
	rest   []byte
	failed bool
}

// verified returns a reader for the bytes before the checksum. If the checksum is wrong, the reader has failed.
func verified(b []byte) fieldReader {
	end := len(b) - crc32.Size
	if end < 0 || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return fieldReader{failed: true}
	}
	return fieldReader{rest: b[:end]}
}

func (r *fieldReader) number() uint64 {
	n, width := binary.Uvarint(r.rest)
	if width <= 0 {
		*r = fieldReader{failed: true}
		return 0
	}
	r.rest = r.rest[width:]
	return n
}

func (r *fieldReader) next() (field []byte) {
	switch n := r.number(); {
	case n > uint64(len(r.rest))+1:
		*r = fieldReader{failed: true}
	case n > 0:
		field, r.rest = r.rest[:n-1:n-1], r.rest[n-1:]
	}
	return field
}

// headers reads all remaining fields.
func (r *fieldReader) headers() (headers core.Headers) {
	for len(r.rest) > 0 {
		headers = append(headers, core.Header{Name: string(r.next()), Value: r.next()})
	}
	return headers
}
