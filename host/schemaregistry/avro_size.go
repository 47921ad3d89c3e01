// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/avro/atype"
)

// A value that is decoded into maps may take maxDecodedBytes plus decodedRatio times its payload's size.
// Ordinary records stay below that ratio, but a crafted payload can expand to thousands of times its size.
const (
	maxDecodedBytes = 32 << 20
	decodedRatio    = 32
)

// The approximate memory use of the parts of a decoded value, in bytes.
const (
	mapBytes   = 340
	entryBytes = 80
	itemBytes  = 40
)

// avroSizer skips through a payload, and estimates the memory that its value would take as maps.
type avroSizer struct {
	data   []byte
	tagged bool // if true, each union value is also wrapped in a map that names its branch
	budget int
}

// checkDecodedSize refuses a value that would take too much memory. It leaves malformed data to the library.
func checkDecodedSize(t *avroType, data []byte, tagged bool) error {
	limit := maxDecodedBytes + decodedRatio*len(data)
	s := avroSizer{data: data, tagged: tagged, budget: limit}
	if s.skip(t, 0) || s.budget >= 0 {
		return nil
	}
	return fmt.Errorf("the value would take more than %d MiB as maps; decode it into structs, or send smaller messages", limit>>20)
}

// skip reads past one value and counts its memory. It returns false if the data is malformed or too large.
func (s *avroSizer) skip(t *avroType, depth int) bool {
	if depth > maxValueDepth {
		return false
	}
	switch t.kind {
	case atype.Null:
		return true
	case atype.Boolean:
		return s.take(1)
	case atype.Float:
		return s.take(4)
	case atype.Double:
		return s.take(8)
	case atype.Fixed:
		return s.take(int64(t.node.Size))
	case atype.String, atype.Bytes:
		return s.skipBytes()
	case atype.Record:
		return s.skipRecord(t, depth+1)
	case atype.Array, atype.Map:
		return s.skipBlocks(t, depth+1)
	case avroUnion:
		return s.skipUnion(t, depth+1)
	default:
		_, ok := s.varint()
		return ok
	}
}

func (s *avroSizer) skipRecord(t *avroType, depth int) bool {
	for _, field := range t.members {
		if !s.skip(field, depth) {
			return false
		}
	}
	return s.spend(max(mapBytes, entryBytes*len(t.members)))
}

func (s *avroSizer) skipUnion(t *avroType, depth int) bool {
	i, ok := s.varint()
	if !ok || i < 0 || i >= int64(len(t.members)) {
		return false
	}
	if s.tagged && t.members[i].kind != atype.Null && !s.spend(mapBytes) {
		return false
	}
	return s.skip(t.members[i], depth)
}

func (s *avroSizer) skipBlocks(t *avroType, depth int) bool {
	isMap, each := t.kind == atype.Map, itemBytes
	if isMap {
		each = entryBytes
		s.spend(mapBytes)
	}
	for {
		count, ok := s.varint()
		if count < 0 { // a negative count is followed by the block's size in bytes
			count = -count
			_, ok = s.varint()
		}
		if !ok || count == 0 {
			return ok
		}
		for range count {
			if isMap && !s.skipBytes() || !s.skip(t.members[0], depth) || !s.spend(each) {
				return false
			}
		}
	}
}

func (s *avroSizer) skipBytes() bool {
	n, ok := s.varint()
	return ok && s.take(n)
}

func (s *avroSizer) varint() (int64, bool) {
	v, n := binary.Varint(s.data)
	return v, n > 0 && s.take(int64(n))
}

func (s *avroSizer) take(n int64) bool {
	if n < 0 || n > int64(len(s.data)) {
		return false
	}
	s.data = s.data[n:]
	return true
}

func (s *avroSizer) spend(bytes int) bool {
	s.budget -= bytes
	return s.budget >= 0
}
