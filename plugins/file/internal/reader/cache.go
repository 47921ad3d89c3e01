// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
)

// probeKind says what [Reader.probe] found in a file at an offset.
type probeKind int

const (
	// foundChunk means that the probe read a range of the file, which is in
	// probeResult.chunk.
	foundChunk probeKind = iota
	// foundEOF means that the file ends here, or has only the leftover bytes of an
	// overwritten end-of-stream record.
	foundEOF
	// foundPartial means that the probe found an incomplete record, or zeros.
	foundPartial
	// foundDamage means that the probe found corrupt data, and no later [format.Beacon]
	// shows where to continue.
	foundDamage
	// foundEndMark means that the probe found the end-of-stream record, and nothing
	// follows it.
	foundEndMark
	// foundChange means that the file was rewritten or truncated.
	foundChange
)

// probeResult describes the contents of a file at an offset.
type probeResult struct {
	kind    probeKind
	chunk   *chunk
	epoch   uint64   // how many times the [watcher] had woken cursors before this read
	sealed  bool     // a newer file has replaced this one for writing, so it cannot grow
	off     int64    // probed offset
	size    int64    // file size at the time of the read
	problem *Problem // describes the bad data; set for foundPartial and foundDamage
	change  *change
}

// sharedRead is an in-flight read that all cursors at the same offset share.
type sharedRead struct {
	done   chan struct{} // closed when the read ends; created by the first waiter
	result probeResult
	err    error
}

// cache is an LRU cache of chunks with a byte limit. It always keeps the newest chunk,
// even one that exceeds the limit.
type cache struct {
	limit int64

	mu           sync.Mutex
	used         int64
	spareBuffers [][]byte // recycled read buffers
	// newest and oldest are the ends of the LRU list.
	newest, oldest *chunk
}

// forceRead is a special epoch argument for [Reader.probe], higher than any real
// [watcher] epoch. It makes the probe read the file again instead of reusing an earlier
// end-of-file result.
const forceRead = math.MaxUint64

// probe returns the contents of the file s at off. It uses a cached [chunk] if
// possible, and concurrent callers share one read.
//
// A result without a chunk, such as the end of the file, goes stale when the file
// changes. The epoch argument is the [watcher]'s count of possible changes, and such a
// result is reused only if it is from that epoch or a later one.
func (r *Reader) probe(ctx context.Context, s *source, off int64, epoch uint64) (probeResult, error) {
	c := &r.cache
	c.mu.Lock()
	for {
		if ch := s.chunkAt(off); ch != nil {
			c.touch(ch)
			c.mu.Unlock()
			return probeResult{chunk: ch}, nil
		}
		if last := s.lastProbe; last.kind != foundChunk && last.off == off && last.epoch >= epoch && (last.sealed || !s.sealed) {
			c.mu.Unlock()
			return last, nil
		}
		read := s.reads[off]
		if read == nil {
			break
		}
		if read.done == nil {
			read.done = make(chan struct{})
		}
		c.mu.Unlock()
		select {
		case <-read.done:
		case <-ctx.Done():
			return probeResult{}, ctx.Err()
		}
		if read.err != nil || read.result.chunk != nil || read.result.epoch >= epoch {
			return read.result, read.err
		}
		c.mu.Lock()
	}
	read := new(sharedRead)
	s.reads[off] = read
	sealed, limit := s.sealed, s.nextChunkOffset(off)
	c.mu.Unlock()
	if epoch == forceRead {
		epoch = r.watcher.epoch()
	}

	read.result, read.err = s.readChunkAt(off, limit)
	read.result.epoch, read.result.sealed, read.result.off = epoch, sealed, off

	c.mu.Lock()
	delete(s.reads, off)
	if read.err == nil {
		s.size = read.result.size
		if ch := read.result.chunk; ch != nil {
			c.insert(ch)
			if ch.next == read.result.size {
				s.lastProbe = probeResult{kind: foundEOF, epoch: epoch, sealed: sealed, off: ch.next, size: ch.next}
			}
		} else {
			s.lastProbe = read.result
		}
	}
	if read.done != nil {
		close(read.done)
	}
	c.mu.Unlock()
	if read.result.chunk != nil && !sealed {
		r.watcher.resetBackoff()
	}
	return read.result, read.err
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

// nextChunkOffset returns the start of the first cached chunk at or after off, or 0 if
// there is none.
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

// drop evicts all chunks that were read from the file s.
func (c *cache) drop(s *source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(s.chunks) > 0 {
		c.remove(s.chunks[len(s.chunks)-1])
	}
	s.lastProbe = probeResult{}
}
