// SPDX-License-Identifier: Apache-2.0

package format

import "encoding/binary"

// Record is a decoded record. Key and Payload refer to the parser's input, or to
// Parser.Spill if a beacon splits the record.
type Record struct {
	Key      []byte
	Shard    uint64
	Sequence uint64
	Time     int64 // ms since the epoch
	Payload  []byte
	Checksum uint16 // as stored in the file
}

// RecordLen returns the length of a record, excluding beacons.
func RecordLen[T string | []byte](key T, payloadLen int) int {
	return RecordOverhead + len(key) + payloadLen
}

// AppendRecord appends a record without a beacon in it. The key must be valid,
// the payload no longer than MaxPayload.
func AppendRecord(dst []byte, h Head, payload []byte) []byte {
	dst = AppendHead(dst, h, len(payload))
	dst = append(dst, payload...)
	return AppendTail(dst, Checksum(payload))
}

// AppendHead appends the head of a record with the given payload length.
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

// IsDelimiter reports whether b is the byte that ends records and frames beacons.
func IsDelimiter(b byte) bool { return b == delimiter }

func appendHead(dst []byte, h Head) []byte {
	dst = append(dst, byte(len(h.Key)))
	dst = append(dst, h.Key...)
	dst = binary.BigEndian.AppendUint64(dst, h.Shard)
	dst = binary.BigEndian.AppendUint64(dst, h.Sequence)
	return binary.BigEndian.AppendUint64(dst, uint64(h.Time))
}

// decodeHead fills r from an encoded head and returns the payload length.
func (r *Record) decodeHead(head []byte, keyLen int) (payloadLen int64) {
	fixed := head[1+keyLen : 1+keyLen+headFixedLen]
	r.Key = head[1 : 1+keyLen : 1+keyLen]
	r.Shard = binary.BigEndian.Uint64(fixed)
	r.Sequence = binary.BigEndian.Uint64(fixed[8:])
	r.Time = int64(binary.BigEndian.Uint64(fixed[16:]))
	return int64(binary.BigEndian.Uint32(fixed[24:]))
}
