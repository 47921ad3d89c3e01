// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"encoding/binary"
	"hash/crc32"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi"
)

// appendCopy appends a value for the message column. The column holds the parts of a copy
// that queries do not need: a purpose byte, seven fields, two fields for each header, and
// a big-endian CRC-32 of all that. A field is a uvarint of its length plus one, then its
// bytes. Zero stands for nil, which some transports distinguish from empty.
func appendCopy(buf []byte, c *host.Copy) []byte {
	b := append(buf, byte(c.Purpose))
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

// decodeCopy reverses appendCopy. The result shares memory with b.
func decodeCopy(b []byte) (host.Copy, error) {
	r := verified(b)
	if len(r.rest) == 0 {
		return host.Copy{}, errDamaged
	}
	c := host.Copy{Purpose: pluginapi.Purpose(r.rest[0])}
	r.rest = r.rest[1:]
	c.To.Name, c.Message.Name, c.Endpoint, c.DedupID = string(r.next()), string(r.next()), string(r.next()), string(r.next())
	c.Carry, c.Options, c.Message.Payload = r.next(), r.next(), r.next()
	c.Message.Headers = r.headers()
	if r.failed {
		return host.Copy{}, errDamaged
	}
	return c, nil
}

type fieldReader struct {
	rest   []byte
	failed bool
}

// verified returns a reader for the bytes before the checksum, or a failed one if it is wrong.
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

// nanos returns Unix nanoseconds. Unlike UnixNano it saturates, so that a huge delay does
// not wrap into the past.
func nanos(t time.Time) int64 { return int64(t.Sub(time.Unix(0, 0))) }

func formatID(id int64) string { return strconv.FormatInt(id, 10) }

// parseID returns 0, which no entry has, for a string that is not an ID.
func parseID(s string) int64 {
	id, err := strconv.ParseInt(s, 10, 64)
	if err != nil || s[0] < '1' {
		return 0
	}
	return id
}

func parseIDs(ids []string) []int64 {
	numbers := make([]int64, len(ids))
	for i, id := range ids {
		numbers[i] = parseID(id)
	}
	return numbers
}

// idList returns a JSON array for json_each, so that one parameter binds any number of IDs.
func idList(ids []string) string { return numberList(parseIDs(ids)) }

func numberList(ids []int64) string {
	b := []byte{'['}
	for i, id := range ids {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, id, 10)
	}
	return string(append(b, ']'))
}
