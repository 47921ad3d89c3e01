// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
)

// probeKind classifies the contents of a file at an offset.
type probeKind int

const (
	// foundChunk means that the probe returned a chunk.
	foundChunk probeKind = iota
	// foundEOF is the end of the file, or the remnant of an overwritten end mark.
	foundEOF
	// foundPartial is an incomplete record, or zeros.
	foundPartial
	// foundDamage is corrupt data with no later beacon to resume from.
	foundDamage
	// foundEndMark is an end mark at the end of the file.
	foundEndMark
	// foundChange means that the file was rewritten or truncated.
	foundChange
)

// probeResult describes the contents of a file at an offset.
type probeResult struct {
	kind    probeKind
	chunk   *chunk
	gen     uint64   // watcher generation before the read
	final   bool     // the segment was sealed, so it cannot grow
	off     int64    // probed offset
	size    int64    // file size at the time of the read
	problem *Problem // set for foundPartial and foundDamage
	change  *change
}

// sharedRead is an in-flight read that all cursors at the same offset share.
type sharedRead struct {
	done   chan struct{} // created by the first waiter
	result probeResult
	err    error
}

// cache is an LRU cache of chunks with a byte limit. It always keeps the newest chunk,
// even one that exceeds the limit.
type cache struct {
	limit int64

	mu    sync.Mutex
	used  int64
	spare [][]byte // recycled read buffers
	// newest and oldest are the ends of the LRU list.
	newest, oldest *chunk
}

// forceRead is a generation higher than any real one. It makes probe ignore a
// remembered end of file and read again.
const forceRead = math.MaxUint64

// probe returns the contents of s at off, as of watcher generation gen or later. It
// uses the cache if possible, and concurrent callers share one read.
func (r *Reader) probe(ctx context.Context, s *source, off int64, gen uint64) (probeResult, error) {
	c := &r.cache
	c.mu.Lock()
	for {
		if ch := s.chunkAt(off); ch != nil {
			c.touch(ch)
			c.mu.Unlock()
			return probeResult{chunk: ch}, nil
		}
		if m := s.lastProbe; m.kind != foundChunk && m.off == off && m.gen >= gen && (m.final || !s.sealed) {
			c.mu.Unlock()
			return m, nil
		}
		f := s.reads[off]
		if f == nil {
			break
		}
		if f.done == nil {
			f.done = make(chan struct{})
		}
		c.mu.Unlock()
		select {
		case <-f.done:
		case <-ctx.Done():
			return probeResult{}, ctx.Err()
		}
		if f.err != nil || f.result.chunk != nil || f.result.gen >= gen {
			return f.result, f.err
		}
		c.mu.Lock()
	}
	f := new(sharedRead)
	s.reads[off] = f
	final, limit := s.sealed, s.nextChunkOffset(off)
	c.mu.Unlock()
	if gen == forceRead {
		gen = r.watcher.generation()
	}

	f.result, f.err = s.fill(off, limit)
	f.result.gen, f.result.final, f.result.off = gen, final, off

	c.mu.Lock()
	delete(s.reads, off)
	if f.err == nil {
		s.size = f.result.size
		if ch := f.result.chunk; ch != nil {
			c.insert(ch)
			if ch.next == f.result.size {
				s.lastProbe = probeResult{kind: foundEOF, gen: gen, final: final, off: ch.next, size: ch.next}
			}
		} else {
			s.lastProbe = f.result
		}
	}
	if f.done != nil {
		close(f.done)
	}
	c.mu.Unlock()
	if f.result.chunk != nil && !final {
		r.watcher.resetBackoff()
	}
	return f.result, f.err
}

// compareChunk compares a chunk's start with a file offset.
func compareChunk(c *chunk, off int64) int { return cmp.Compare(c.off, off) }

// chunkAt returns the cached chunk that contains off, or nil.
func (s *source) chunkAt(off int64) *chunk {
	i, ok := slices.BinarySearchFunc(s.chunks, off, compareChunk)
	if ok {
		return s.chunks[i]
	}
	if i > 0 && off < s.chunks[i-1].next {
		return s.chunks[i-1]
	}
	return nil
}

// nextChunkOffset returns the start of the next cached chunk from off, or 0.
func (s *source) nextChunkOffset(off int64) int64 {
	i, _ := slices.BinarySearchFunc(s.chunks, off, compareChunk)
	if i < len(s.chunks) {
		return s.chunks[i].off
	}
	return 0
}

// insert adds a chunk and evicts the least recently used chunks over the limit.
func (c *cache) insert(ch *chunk) {
	s := ch.src
	i, exists := slices.BinarySearchFunc(s.chunks, ch.off, compareChunk)
	if exists {
		c.remove(s.chunks[i])
	}
	s.chunks = slices.Insert(s.chunks, i, ch)
	c.used += ch.bytes()
	c.pushFront(ch)
	for c.used > c.limit && c.oldest != ch {
		c.remove(c.oldest)
	}
}

// remove evicts a chunk.
func (c *cache) remove(ch *chunk) {
	s := ch.src
	switch i, ok := slices.BinarySearchFunc(s.chunks, ch.off, compareChunk); {
	case ok && i == 0:
		s.chunks[0] = nil
		s.chunks = s.chunks[1:]
	case ok:
		s.chunks = slices.Delete(s.chunks, i, i+1)
	}
	c.used -= ch.bytes()
	c.unlink(ch)
}

// touch marks a chunk as the most recently used.
func (c *cache) touch(ch *chunk) {
	if c.newest != ch {
		c.unlink(ch)
		c.pushFront(ch)
	}
}

func (c *cache) pushFront(ch *chunk) {
	ch.older, ch.newer = c.newest, nil
	if c.newest != nil {
		c.newest.newer = ch
	} else {
		c.oldest = ch
	}
	c.newest = ch
}

func (c *cache) unlink(ch *chunk) {
	if ch.newer != nil {
		ch.newer.older = ch.older
	} else {
		c.newest = ch.older
	}
	if ch.older != nil {
		ch.older.newer = ch.newer
	} else {
		c.oldest = ch.newer
	}
	ch.newer, ch.older = nil, nil
}

// drop evicts all chunks of a source.
func (c *cache) drop(s *source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(s.chunks) > 0 {
		c.remove(s.chunks[len(s.chunks)-1])
	}
	s.lastProbe = probeResult{}
}
