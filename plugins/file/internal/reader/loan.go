// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"slices"

	"github.com/longshore-go/longshore/plugins/internal/poison"
)

// With a single cursor, it is pointless to cache a [chunk] that the cursor has read to
// its end. The chunk's buffer is recycled instead, once all its payloads are released.
// A recycled buffer is likely to be in the CPU cache, and needs no zeroing or garbage
// collection.

// maxSpareBuffers is the maximum number of recycled buffers kept.
const maxSpareBuffers = 4

// Loan keeps a batch's payloads valid until Release. The zero value is empty.
type Loan struct {
	r      *Reader
	chunks []*chunk
}

// Lend transfers the last batch's payloads to l, so that they can be released after
// later calls to Next. l must be empty or released.
func (c *Cursor) Lend(l *Loan) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.r = c.r
	l.chunks = append(l.chunks[:0], c.borrowed...)
	c.dropLastBatch() // do this now, because the next call of Next may come much later
}

// Release allows the payloads' memory to be recycled. It is safe to call concurrently
// with the cursor's methods, and after the cursor is closed.
func (l *Loan) Release() {
	if len(l.chunks) == 0 {
		return
	}
	k := &l.r.cache
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, ch := range l.chunks {
		ch.loanCount.Add(-1)
		k.recycle(ch)
	}
	clear(l.chunks)
	l.chunks = l.chunks[:0]
}

// ReleaseBatch allows the memory of the last batch's payloads to be recycled.
func (c *Cursor) ReleaseBatch() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ch := range c.borrowed {
		ch.loanCount.Add(-1)
	}
	clear(c.borrowed)
	c.borrowed = c.borrowed[:0]
}

// dropLastBatch forgets the last batch. It also evicts from the cache each [chunk] that
// the batch read to its end.
func (c *Cursor) dropLastBatch() {
	clear(c.borrowed) // the caller never released these chunks, so their buffers are not recycled
	c.borrowed = c.borrowed[:0]
	for _, ch := range c.consumed {
		c.r.evictConsumed(ch)
	}
	clear(c.consumed)
	c.consumed = c.consumed[:0]
}

// evictConsumed evicts a fully read chunk from the cache, unless another cursor is
// open. Checking r.cursorCount is enough, because it counts every cursor from before
// its first read until Close.
func (r *Reader) evictConsumed(ch *chunk) {
	k := &r.cache
	k.mu.Lock()
	defer k.mu.Unlock()
	i, ok := slices.BinarySearchFunc(ch.src.chunks, ch.off, compareChunk)
	if !ok || ch.src.chunks[i] != ch || r.cursorCount.Load() > 1 {
		return
	}
	k.remove(ch)
	ch.evicted = true
	k.recycle(ch)
}

// discard recycles a chunk that was never cached or lent.
func (c *cache) discard(ch *chunk) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ch.evicted = true
	c.recycle(ch)
}

// recycle keeps the buffer of ch for reuse, if ch has been evicted and none of its
// payloads is still in use. The caller holds c.mu.
func (c *cache) recycle(ch *chunk) {
	if !ch.evicted || ch.recyclableBuf == nil || ch.neverRecycle || ch.loanCount.Load() > 0 {
		return
	}
	poison.Bytes(ch.recyclableBuf)
	if len(c.spareBuffers) < maxSpareBuffers {
		c.spareBuffers = append(c.spareBuffers, ch.recyclableBuf)
	}
	ch.recyclableBuf, ch.buf = nil, nil
}

// allocBuffer returns an unused buffer of n bytes, recycled if possible.
func (r *Reader) allocBuffer(n int) []byte {
	if n == r.chunkSize && n > maxSlabAlloc {
		k := &r.cache
		k.mu.Lock()
		defer k.mu.Unlock()
		if last := len(k.spareBuffers) - 1; last >= 0 {
			b := k.spareBuffers[last]
			k.spareBuffers[last] = nil
			k.spareBuffers = k.spareBuffers[:last]
			return b
		}
	}
	return r.slab.alloc(n)
}
