// SPDX-License-Identifier: Apache-2.0

package reader

import "math"

// readChunk adds the matching records of ch to b, up to the limits, and advances the
// cursor. It stops after a corrupt range, because a batch's problems must come after
// all its records.
func (c *Cursor) readChunk(ch *chunk, l limits, b *Batch) {
	if l.records <= 0 {
		l.records = math.MaxInt
	}
	if l.bytes <= 0 {
		l.bytes = math.MaxInt64
	}
	at := uint32(c.off - ch.off)
	damage, until := ch.nextDamage(at)
	before := len(b.Records)
	defer func() { c.trackChunk(ch, len(b.Records)-before) }()
	it := c.iterate(ch, at, until)
	for i, ok := it.next(); ok; i, ok = it.next() {
		e := &ch.entries[i]
		if !c.filter.passes(ch.src, ch.off, e) {
			continue
		}
		b.Records = append(b.Records, ch.record(e))
		l.records--
		l.bytes -= int64(e.payloadLen)
		if l.records <= 0 || l.bytes <= 0 {
			c.off = ch.off + int64(e.end)
			return
		}
	}
	if damage == nil {
		c.off = ch.next
		return
	}
	c.off = ch.off + int64(damage.end)
	if damage.end == 0 {
		c.off = ch.next
	}
	if p := damage.problem; c.reportedDamageAt != ch.off+int64(damage.at) && (damage.end == 0 || p.Key == "" || c.match.Has(p.Key)) {
		b.Problems = append(b.Problems, p)
	}
}

// trackChunk notes that the current batch took n records from ch, so that its memory can be recycled
// later. If n is 0 the chunk is not retained, because one batch can skip a whole file.
func (c *Cursor) trackChunk(ch *chunk, n int) {
	if n > 0 {
		ch.loanCount.Add(1)
		c.borrowed = append(c.borrowed, ch)
	}
	switch {
	case c.off != ch.next:
	case n > 0:
		c.consumed = append(c.consumed, ch)
	default:
		c.r.evictConsumed(ch)
	}
}

// nextDamage returns the chunk's first corrupt range that starts at or after the given
// offset within the chunk, and the start of that range. Without one it returns nil and
// math.MaxUint32.
func (c *chunk) nextDamage(at uint32) (*damagedRange, uint32) {
	for i := range c.damaged {
		if f := &c.damaged[i]; f.at >= at {
			return f, f.at
		}
	}
	return nil, math.MaxUint32
}

// entryIter iterates over the matching entries of a chunk.
type entryIter struct {
	ch         *chunk
	index      int
	until      uint32 // offset within the chunk at which to stop
	singleKey  bool   // only one key matches, so the iterator follows the entry.next links
	done       bool
	keyMatches []bool // whether each key in ch.keys matches; nil if all do
}

// iterate returns an iterator over the matching entries that start in [at, until).
func (c *Cursor) iterate(ch *chunk, at, until uint32) entryIter {
	it := entryIter{ch: ch, until: until}
	if c.match.Exact() {
		key, ok := ch.keyIndex(c.match.text)
		it.singleKey, it.done = true, !ok
		if ok {
			it.seekKey(key, at)
		}
		return it
	}
	if at > 0 {
		it.index = ch.search(at)
	}
	all := true
	c.keyMatches = c.keyMatches[:0]
	for _, key := range ch.keys {
		has := c.match.Has(key)
		all = all && has
		c.keyMatches = append(c.keyMatches, has)
	}
	if !all {
		it.keyMatches = c.keyMatches
	}
	return it
}

// seekKey moves to the key's first entry at or after the given offset within the chunk.
func (it *entryIter) seekKey(key, at uint32) {
	entries := it.ch.entries
	it.index = int(it.ch.firstEntryByKey[key])
	if entries[it.index].at >= at {
		return
	}
	for it.index = it.ch.search(at); it.index < len(entries); it.index++ {
		if entries[it.index].key == key {
			return
		}
	}
	it.done = true
}

// nextOfKey moves to the next entry with the same key.
func (it *entryIter) nextOfKey() {
	next := it.ch.entries[it.index].next
	it.index, it.done = int(next), next == 0
}

// next returns the index of the next entry.
func (it *entryIter) next() (int, bool) {
	if it.singleKey {
		if it.done || it.ch.entries[it.index].at >= it.until {
			return 0, false
		}
		i := it.index
		it.nextOfKey()
		return i, true
	}
	for ; it.index < len(it.ch.entries); it.index++ {
		e := &it.ch.entries[it.index]
		if e.at >= it.until {
			return 0, false
		}
		if it.keyMatches == nil || it.keyMatches[e.key] {
			it.index++
			return it.index - 1, true
		}
	}
	return 0, false
}
