// SPDX-License-Identifier: Apache-2.0

package position

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// Layout of a position file. Integers are big endian and checksums are CRC-32C.
// "u" is an unsigned varint and "z" a zigzag varint, as in encoding/binary.
//
//	0     8    "lspos" 0 0 1; the last byte is the version
//	8     2+n  length and name of the group
//	      2+n  length and name of the subscription
//	      4    checksum of all preceding bytes
//	2048  2+n  length and "pid owner" of the latest holder, for error messages
//	4096       slot A, at most 2 MiB
//	2101248    slot B, at most 2 MiB
//
// A slot is a snapshot followed by changes:
//
//	4    "lsps"
//	8    counter; the valid slot with the higher counter is current
//	4    length of the snapshot
//	4    checksum of counter, length and snapshot
//	     snapshot: z z      read position: segment creation time and offset
//	               u        1 if the last delivered record follows, otherwise 0
//	               z z u z  that record's creation time, offset, sequence and time
//	               u        number of unsettled records
//	               entry    one per unsettled record, in stream order
//	     any number of changes, each:
//	4    length
//	4    checksum of the previous checksum and this change
//	1    kind
//	     1 deliver: u n; n entries; u z sequence and time of the last; z z delta to the read position
//	     2 redeliver: runs
//	     3 settled: runs
//	     4 moved: z z delta to the read position
//
// The changes end at the first checksum mismatch.
//
// An entry starts with u: twice its delivery count, plus one if its segment
// differs from the previous entry's. The count excludes refunded attempts, so it
// can be 0. Next come z, the creation time delta (only if the segment differs),
// and z, the offset delta. A slot's first entry is relative to the read position.
// Other deltas are relative to the previous entry.
//
// Unsettled records have ids from 0 in the order of their entries. "Runs" is u,
// the number of runs, then for each run u ids to skip and u ids to include.

// These constants are the kinds of change that can follow a snapshot. See the layout
// above.
const (
	changeDeliver   = 1
	changeRedeliver = 2
	changeSettled   = 3
	changeMoved     = 4
)

// Lengths of the fixed fields that precede a snapshot and a change.
const (
	slotHeadLen   = 20
	changeHeadLen = 8
)

var slotMagic = [4]byte{'l', 's', 'p', 's'}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendEntry encodes an unsettled record: its delivery count and its location p. The
// location is stored relative to the previous record's location, the argument "from".
func appendEntry(b []byte, from, p Place, count uint32) []byte {
	head := uint64(count) << 1
	if p.Created != from.Created {
		b = binary.AppendUvarint(b, head|1)
		b = binary.AppendVarint(b, p.Created-from.Created)
	} else {
		b = binary.AppendUvarint(b, head)
	}
	return binary.AppendVarint(b, p.Offset-from.Offset)
}

// appendDelta encodes the difference between two record locations.
func appendDelta(b []byte, from, to Place) []byte {
	b = binary.AppendVarint(b, to.Created-from.Created)
	return binary.AppendVarint(b, to.Offset-from.Offset)
}

// appendRuns sorts ids in place and run-length encodes them.
func appendRuns(b []byte, ids []uint32) []byte {
	slices.Sort(ids)
	runs := 0
	for i, id := range ids {
		if i == 0 || id != ids[i-1]+1 {
			runs++
		}
	}
	b = binary.AppendUvarint(b, uint64(runs))
	end := uint32(0)
	for i := 0; i < len(ids); {
		n := 1
		for i+n < len(ids) && ids[i+n] == ids[i]+uint32(n) {
			n++
		}
		b = binary.AppendUvarint(b, uint64(ids[i]-end))
		b = binary.AppendUvarint(b, uint64(n))
		end = ids[i] + uint32(n)
		i += n
	}
	return b
}

// appendState encodes the start of a snapshot that lists n unsettled records. The
// caller then calls appendEntry for each of them.
func appendState(b []byte, s *state, n int) []byte {
	b = appendDelta(b, Place{}, s.next)
	if s.hasLast {
		b = append(b, 1)
		b = appendDelta(b, Place{}, s.last.Place)
		b = binary.AppendUvarint(b, s.last.Sequence)
		b = binary.AppendVarint(b, s.last.Time)
	} else {
		b = append(b, 0)
	}
	return binary.AppendUvarint(b, uint64(n))
}

// fillSlotHead fills in the fixed fields that precede a snapshot: magic, counter,
// length and checksum. b holds space for them, followed by the snapshot. It returns the
// checksum.
func fillSlotHead(b []byte, counter uint64) uint32 {
	copy(b, slotMagic[:])
	binary.BigEndian.PutUint64(b[4:], counter)
	binary.BigEndian.PutUint32(b[12:], uint32(len(b)-slotHeadLen))
	sum := slotChecksum(b)
	binary.BigEndian.PutUint32(b[16:], sum)
	return sum
}

func slotChecksum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[4:16], castagnoli), castagnoli, b[slotHeadLen:])
}

// fillChangeHead fills in the length and checksum that precede the change in b, and
// returns the checksum. The checksum also covers prevSum, the previous checksum, so
// changes left over from an older snapshot never pass as valid.
func fillChangeHead(b []byte, prevSum uint32) uint32 {
	sum := changeChecksum(b[changeHeadLen:], prevSum)
	binary.BigEndian.PutUint32(b, uint32(len(b)-changeHeadLen))
	binary.BigEndian.PutUint32(b[4:], sum)
	return sum
}

func changeChecksum(body []byte, prevSum uint32) uint32 {
	var seed [4]byte
	binary.BigEndian.PutUint32(seed[:], prevSum)
	return crc32.Update(crc32.Checksum(seed[:], castagnoli), castagnoli, body)
}
