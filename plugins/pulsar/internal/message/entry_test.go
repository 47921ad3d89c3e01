// SPDX-License-Identifier: Apache-2.0

package message

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// entry encodes an entry with a valid checksum. Each pair in fields is the protobuf field number and value of
// a varint to append to the metadata.
func entry(payload string, metadata []byte, fields ...uint64) []byte {
	for pair := range slices.Chunk(fields, 2) {
		metadata = protowire.AppendVarint(protowire.AppendTag(metadata, protowire.Number(pair[0]), protowire.VarintType), pair[1])
	}
	checked := slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(metadata))), metadata, []byte(payload))
	return append(binary.BigEndian.AppendUint32([]byte(checksumMagic), crc32.Checksum(checked, crc32.MakeTable(crc32.Castagnoli))), checked...)
}

// repaired parses the result of Entry.Repair. It returns nil if data is malformed or needs no repair.
func repaired(t *testing.T, data []byte) *Entry {
	var e Entry
	if !e.Parse(data) {
		return nil
	}
	data = e.Repair()
	if data == nil {
		return nil
	}
	if !e.Parse(data) || e.with(nil, nil) == nil {
		t.Fatalf("got the corrupt entry %q", data)
	}
	return &e
}

func TestOnlyEmptyMessagesLoseTheirPayload(t *testing.T) {
	const lz4, zlib, zstd = 1, 2, 3
	compressed := func(payload string, codec, size uint64) []byte {
		return entry(payload, nil, fieldCompression, codec, fieldUncompressedSize, size)
	}
	corrupt := compressed("\x00", lz4, 0)
	corrupt[len(corrupt)-1]++
	for name, tt := range map[string]struct {
		data  []byte
		empty bool
	}{
		"plain":                 {entry("", nil), true},
		"with broker metadata":  {append([]byte(brokerMagic+"\x00\x00\x00\x02\x08\x01"), entry("", nil)...), true},
		"lz4":                   {compressed("\x00", lz4, 0), true},
		"zlib":                  {compressed("x\x9c\x03\x00\x00\x00\x00\x01", zlib, 0), true},
		"zstd":                  {compressed("(\xb5/\xfd \x00\x01\x00\x00", zstd, 0), true},
		"null":                  {entry("", nil, fieldNullValue, 1), false},
		"batch":                 {entry("", nil, fieldBatchSize, 1), false},
		"uncompressed, no size": {entry("x", nil, fieldUncompressedSize, 0), false},
		"compressed, no size":   {entry("\x10x", nil, fieldCompression, lz4), false},
		"compressed":            {compressed("\x10x", lz4, 1), false},
		"corrupt":               {corrupt, false},
	} {
		e := repaired(t, tt.data)
		if (e != nil) != tt.empty || e != nil && (len(e.payload) > 0 || !e.has(fieldProperties)) {
			t.Errorf("%s: got %+v, want empty = %v", name, e, tt.empty)
		}
	}
}

func TestMessagesThatReuseAUUIDKeepTheirChunksApart(t *testing.T) {
	uuid := func(property string, size, time uint64) []byte {
		metadata := appendField(appendField(nil, fieldUUID, []byte("shop-0")), fieldProperties, appendField(nil, 1, []byte(property)))
		return repaired(t, entry("x", metadata, fieldChunks, 2, fieldChunkedSize, size, fieldPublishTime, time)).uuid
	}
	if bytes.Equal(uuid("a", 2, 1), uuid("a", 3, 1)) || bytes.Equal(uuid(sizeProperty, 2, 1), uuid(sizeProperty, 2, 2)) {
		t.Error("two messages share a uuid")
	}
	if !bytes.Equal(uuid("a", 2, 1), uuid("a", 2, 2)) {
		t.Error("another client's chunks are told apart by their times")
	}
}

func FuzzEntry(f *testing.F) {
	seed := append([]byte(brokerMagic+"\x00\x00\x00\x00"), entry("x", appendField(nil, fieldUUID, []byte("u")), fieldChunks, 2)...)
	for i := range len(seed) + 1 {
		f.Add(seed[:i])
	}
	f.Fuzz(func(t *testing.T, data []byte) { repaired(t, data) })
}
