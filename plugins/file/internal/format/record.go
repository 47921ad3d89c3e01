// SPDX-License-Identifier: Apache-2.0

package format

import "encoding/binary"

// Record is a decoded record. Key and Payload point into the parser's input. If a
// [Beacon] splits the record, they point into the reassembled copy in Parser.Spill.
type Record struct {
	Key      []byte
	Shard    uint64
	Sequence uint64
	Time     int64 // the record's timestamp, in ms since the epoch
	Payload  []byte
	Checksum uint16 // the payload's checksum, as stored in the file
}

// RecordLen returns the encoded length of a record, not counting any [Beacon] that
// splits it.
func RecordLen[T string | []byte](key T, payloadLen int) int {
	return RecordOverhead + len(key) + payloadLen
}

// AppendRecord appends an encoded record. The caller must insert any [Beacon] that
// falls inside it. The key must be valid, and the payload must not be longer than
// MaxPayload.
func AppendRecord(dst []byte, h Head, payload []byte) []byte {
	dst = AppendHead(dst, h, len(payload))
	dst = append(dst, payload...)
	return AppendTail(dst, Checksum(payload))
}

// AppendHead appends the fields that precede a record's payload: those of h, and the
// payload length.
func AppendHead(dst []byte, h Head, payloadLen int) []byte {
	return binary.BigEndian.AppendUint32(appendHead(dst, h), uint32(payloadLen))
}

// AppendTail appends the checksum and delimiter that follow a payload.
func AppendTail(dst []byte, checksum uint16) []byte {
	return append(dst, byte(checksum>>8), byte(checksum), delimiter)
}

// ParseTail decodes the last TailLen bytes of a record. ok reports whether the
// delimiter is valid.
func ParseTail(b []byte) (checksum uint16, ok bool) {
	return binary.BigEndian.Uint16(b), b[TailLen-1] == delimiter
}

// IsDelimiter reports whether b is the byte that ends each record, and that starts and
// ends each [Beacon].
func IsDelimiter(b byte) bool { return b == delimiter }

func appendHead(dst []byte, h Head) []byte {
	dst = append(dst, byte(len(h.Key)))
	dst = append(dst, h.Key...)
	dst = binary.BigEndian.AppendUint64(dst, h.Shard)
	dst = binary.BigEndian.AppendUint64(dst, h.Sequence)
	return binary.BigEndian.AppendUint64(dst, uint64(h.Time))
}

// decodeHead fills r from head, the encoded fields before the payload, and returns the
// payload length.
func (r *Record) decodeHead(head []byte, keyLen int) (payloadLen int64) {
	fixed := head[1+keyLen : 1+keyLen+headFixedLen]
	r.Key = head[1 : 1+keyLen : 1+keyLen]
	r.Shard = binary.BigEndian.Uint64(fixed)
	r.Sequence = binary.BigEndian.Uint64(fixed[8:])
	r.Time = int64(binary.BigEndian.Uint64(fixed[16:]))
	return int64(binary.BigEndian.Uint32(fixed[24:]))
}
