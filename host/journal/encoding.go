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
	for _, h := range c.Message.Headers {
		b = appendNullable(appendField(b, h.Name), h.Value)
	}
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[len(buf):]))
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
	end := len(b) - crc32.Size
	if end < 1 || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return host.Copy{}, errDamaged
	}
	c, r := host.Copy{Purpose: pluginapi.Purpose(b[0])}, fieldReader{rest: b[1:end]}
	c.To.Name, c.Message.Name, c.Endpoint, c.DedupID = string(r.next()), string(r.next()), string(r.next()), string(r.next())
	c.Carry, c.Options, c.Message.Payload = r.next(), r.next(), r.next()
	for len(r.rest) > 0 {
		c.Message.Headers = append(c.Message.Headers, core.Header{Name: string(r.next()), Value: r.next()})
	}
	if r.failed {
		return host.Copy{}, errDamaged
	}
	return c, nil
}

type fieldReader struct {
	rest   []byte
	failed bool
}

func (r *fieldReader) next() (field []byte) {
	n, width := binary.Uvarint(r.rest)
	if width <= 0 || n > uint64(len(r.rest)-width)+1 {
		*r = fieldReader{failed: true}
		return nil
	}
	if r.rest = r.rest[width:]; n > 0 {
		field, r.rest = r.rest[:n-1:n-1], r.rest[n-1:]
	}
	return field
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

// idList returns a JSON array for json_each, so that one parameter binds any number of IDs.
func idList(ids []string) string {
	b := []byte{'['}
	for i, id := range ids {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, parseID(id), 10)
	}
	return string(append(b, ']'))
}
