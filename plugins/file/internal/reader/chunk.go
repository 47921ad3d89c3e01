// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// entry describes one record of a chunk. It has no pointers, so the garbage collector
// need not scan it.
type entry struct {
	sequence   uint64
	time       int64
	at, end    uint32 // byte range, relative to chunk.off
	payloadAt  uint32 // payload offset in chunk.buf, or joinedFlag plus an index in chunk.joinedPayloads
	payloadLen uint32
	key        uint32 // index in chunk.keys
	next       uint32 // index of the next entry with the same key, or 0 if there is none
}

// joinedFlag is set in entry.payloadAt if the record is stored in pieces, because a
// [format.Beacon] splits it. The reassembled payload is then in chunk.joinedPayloads.
// Offsets within a chunk never reach this bit.
const joinedFlag = 1 << 31

// entrySize is the size of an entry, for cache accounting.
const entrySize = 40

// damagedRange is a corrupt part of a chunk that cursors skip, and the problem to
// report for it.
type damagedRange struct {
	at, end uint32 // byte range relative to chunk.off; end is 0 if the range is the whole chunk
	problem *Problem
}

// chunk is a byte range of a stream file that is read and parsed once for all cursors.
// Its records are immutable.
type chunk struct {
	src             *source
	off, next       int64 // start and end offset in the file; neither is inside a record
	entries         []entry
	buf             []byte
	pinnedBytes     int      // size of the allocation that buf keeps alive
	joinedPayloads  [][]byte // reassembled payloads of the records that a beacon splits; see joinedFlag
	keys            []string
	firstEntryByKey []uint32          // for each element of keys, the index of its first entry
	keyIndexes      map[string]uint32 // maps a key to its index in keys; nil for maxLinearKeys keys or fewer
	damaged         []damagedRange

	recyclableBuf []byte       // backing array of buf, if it can be recycled
	loanCount     atomic.Int32 // number of unreleased batches whose payloads point into buf
	neverRecycle  bool         // set once Cursor.Read returns a payload in buf, because callers never release those
	evicted       bool         // set if the chunk was evicted because the only cursor had read all of it

	newer, older *chunk // LRU links, owned by the cache

	// inline backs the slices of a single-record chunk, to save allocations.
	inline struct {
		entries         [1]entry
		keys            [1]string
		firstEntryByKey [1]uint32
	}
}

// maxLinearKeys is the number of keys above which a chunk indexes them in a map.
const maxLinearKeys = 8

// chunkOverhead is the number of bytes that each chunk adds to the cache's size, on top
// of its data. It is high to limit the number of cached chunks, because cursors that
// keep up with the writer create many tiny ones.
const chunkOverhead = 2 << 10

// bytes returns the chunk's size for cache accounting.
func (c *chunk) bytes() int64 {
	const perKey = 64
	n := chunkOverhead + c.pinnedBytes + len(c.entries)*entrySize + len(c.keys)*perKey
	for _, p := range c.joinedPayloads {
		n += len(p)
	}
	return int64(n)
}

// keyIndex returns the index of key in c.keys.
func (c *chunk) keyIndex(key string) (uint32, bool) {
	if c.keyIndexes != nil {
		k, ok := c.keyIndexes[key]
		return k, ok
	}
	k := slices.Index(c.keys, key)
	return uint32(k), k >= 0
}

// search returns the index of the first entry at or after the given offset within the chunk.
func (c *chunk) search(at uint32) int {
	i, _ := slices.BinarySearchFunc(c.entries, at, func(e entry, at uint32) int { return cmp.Compare(e.at, at) })
	return i
}

// payload returns an entry's payload. It cannot be appended to in place.
func (c *chunk) payload(e *entry) []byte {
	if e.payloadAt&joinedFlag != 0 {
		return c.joinedPayloads[e.payloadAt&^joinedFlag]
	}
	return c.buf[e.payloadAt : e.payloadAt+e.payloadLen : e.payloadAt+e.payloadLen]
}

// record converts an entry to a Record.
func (c *chunk) record(e *entry) Record {
	return Record{
		Key: c.keys[e.key], Sequence: e.sequence, Time: e.time, Payload: c.payload(e),
		At: Place{Created: c.src.header.Created, Offset: c.off + int64(e.at)},
	}
}
