// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

// block buffers encoded records for one write to the end of the file.
type block struct {
	bytes []byte
	off   int64 // file offset of bytes[0]

	interval   uint32
	maxMarkers int

	beacons []byte // scratch space for each encoded [format.Beacon] that splits the current record
	splits  []splitPoint
}

// splitPoint is the location at which a [format.Beacon] is inserted into a record.
type splitPoint struct {
	at  int // index of the record byte that follows the beacon
	end int // end offset of this beacon in block.beacons
}

// appendRecord encodes the next record for the named key and returns its sequence. It
// also adds any index entry ([format.Beacon]) that is due inside or directly after the
// record. The key must be valid. size and needsEnvelope are the results of
// [validateAndMeasure].
func (b *block) appendRecord(t *keyTable, name string, headers core.Headers, payload []byte, size int, needsEnvelope bool, time int64) uint64 {
	k := t.nextSequence(name, time)
	start := len(b.bytes)
	b.bytes = slices.Grow(b.bytes, format.RecordLen(name, size))
	b.bytes = format.AppendHead(b.bytes, format.Head{Key: name, Sequence: k.sequence, Time: time}, size)
	payloadStart := len(b.bytes)
	if needsEnvelope {
		b.bytes = envelope.Append(b.bytes, headers, payload)
	} else {
		b.bytes = append(b.bytes, payload...)
	}
	b.finishRecord(t, k, start, payloadStart)
	return k.sequence
}

// appendEndMark encodes the record that ends a stream. It adds format.EndKey to the key
// table, so that a [format.Beacon] that splits this record can list that key, as in
// RustStream.
func (b *block) appendEndMark(t *keyTable, time int64) {
	k := t.nextSequence(format.EndKey, time)
	k.sequence = 0
	start := len(b.bytes)
	b.bytes = format.AppendHead(b.bytes, format.Head{Key: format.EndKey, Time: time}, len(format.EndPayload))
	payloadStart := len(b.bytes)
	b.bytes = append(b.bytes, format.EndPayload...)
	b.finishRecord(t, k, start, payloadStart)
}

// finishRecord appends the checksum and delimiter to the record at b.bytes[start]. It
// then inserts a [format.Beacon] wherever the record reaches a multiple of b.interval
// in the file.
func (b *block) finishRecord(t *keyTable, k *key, start, payloadStart int) {
	checksum := format.Checksum(b.bytes[payloadStart:])
	b.bytes = format.AppendTail(b.bytes, checksum)
	k.lastChecksum = checksum
	k.runningChecksum = format.UpdateRunning(k.runningChecksum, checksum)
	off := b.off + int64(start)
	room := format.NextBeaconOffset(off+1, b.interval) - off
	if length := len(b.bytes) - start; int64(length) >= room {
		b.insertBeacons(t, start, length, int(room))
	}
}

// insertBeacons inserts one or more [format.Beacon] entries into the record at
// b.bytes[start]. The first goes after splitAt bytes of the record, and the others
// follow every b.interval bytes.
func (b *block) insertBeacons(t *keyTable, start, length, splitAt int) {
	b.beacons, b.splits = b.beacons[:0], b.splits[:0]
	for splitAt <= length {
		from := len(b.beacons)
		b.beacons = format.AppendBeacon(b.beacons, format.Beacon{
			Remaining: uint32(length - splitAt),
			Markers:   t.nextMarkers(b.maxMarkers),
		})
		b.splits = append(b.splits, splitPoint{at: splitAt, end: len(b.beacons)})
		if splitAt == length {
			break
		}
		splitAt += int(b.interval) - (len(b.beacons) - from)
	}
	// Work backwards, so that each byte moves only once.
	b.bytes = slices.Grow(b.bytes, len(b.beacons))[:start+length+len(b.beacons)]
	rec := b.bytes[start:]
	for i := len(b.splits) - 1; i >= 0; i-- {
		c, from := b.splits[i], 0
		if i > 0 {
			from = b.splits[i-1].end
		}
		copy(rec[c.at+c.end:], rec[c.at:length])
		copy(rec[c.at+from:], b.beacons[from:c.end])
		length = c.at
	}
}

// maxSize returns an upper bound on the file space for a record of length bytes,
// including each [format.Beacon] that would split it.
func (b *block) maxSize(t *keyTable, name string, length int) int64 {
	beacon := (format.Beacon{}).Len() + min(b.maxMarkers, t.activeKeyCount()+1)*(max(t.maxNameLen, len(name))+markerLen)
	off := (b.off + int64(len(b.bytes))) % int64(b.interval)
	if off+int64(length) < int64(b.interval) {
		return int64(length)
	}
	beacons := 1 + (off+int64(length)-int64(b.interval))/int64(int(b.interval)-beacon)
	return int64(length) + beacons*int64(beacon)
}

// markerLen is the encoded length of a [format.Marker] without its key.
const markerLen = format.RecordOverhead - 4 - 1 // the same fields as a record, except the payload length and delimiter

// reset empties the block and releases oversized buffers.
func (b *block) reset(off int64) {
	b.off = off
	b.bytes = reuseBuffer(b.bytes)
	b.beacons = reuseBuffer(b.beacons)
}

func reuseBuffer(b []byte) []byte {
	if cap(b) > maxReusedBuffer {
		return nil
	}
	return b[:0]
}
