// SPDX-License-Identifier: Apache-2.0

package sendqueue

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/plugins/internal/poison"
)

// chunkSize is the size of a pooled chunk, enough for one write.
const chunkSize = 64 << 10

// Size classes for pooled shared messages, from 1 KiB to 2 MiB. There are eight classes
// between consecutive powers of two, to waste little space. Smaller messages use the
// first class, and larger ones are not pooled.
const (
	minClassBits = 10
	maxClassBits = 21
	stepBits     = 3
	numClasses   = (maxClassBits-minClassBits)<<stepBits + 1
)

// maxSharedCopy is the size up to which a shared message is copied into each queue,
// which is cheaper than a separate writev segment.
const maxSharedCopy = 2 << 10

// Memory pools the buffers for encoded messages. The zero value is ready to use. The
// garbage collector frees unused buffers.
type Memory struct {
	chunks sync.Pool // holds *chunk values
	shared [numClasses]sync.Pool
	used   atomic.Int64
}

// Used returns the bytes used by queued shared messages. It counts each shared buffer
// once, plus the copies and entry overhead in every queue.
func (m *Memory) Used() int64 { return m.used.Load() }

// chunk holds consecutive encoded messages. It is reused once all of them have left the
// queue.
type chunk struct {
	buf  []byte
	refs int // the number of queued messages in this chunk
}

// getChunk returns an empty chunk with room for at least size bytes.
func (m *Memory) getChunk(size int) *chunk {
	if size > chunkSize {
		return &chunk{buf: make([]byte, 0, size)}
	}
	if c, ok := m.chunks.Get().(*chunk); ok {
		return c
	}
	return &chunk{buf: make([]byte, 0, chunkSize)}
}

func (m *Memory) putChunk(c *chunk) {
	if cap(c.buf) != chunkSize {
		return
	}
	poison.Bytes(c.buf[:cap(c.buf)])
	c.buf = c.buf[:0]
	m.chunks.Put(c)
}

// Shared is a reference-counted encoded message that several queues can hold.
type Shared struct {
	bytes  []byte
	memory *Memory
	refs   atomic.Int32
}

// NewShared returns a Shared that holds the output of the encode callback, which must not append more
// than the given size. The caller owns one reference.
func (m *Memory) NewShared(size int, encode func(dst []byte) []byte) *Shared {
	s := m.getShared(size)
	s.bytes = encode(s.bytes[:0])
	s.refs.Store(1)
	m.used.Add(int64(cap(s.bytes)))
	return s
}

func (m *Memory) getShared(size int) *Shared {
	class, size := classOf(size)
	if class < 0 {
		return &Shared{memory: m, bytes: make([]byte, 0, size)}
	}
	if s, ok := m.shared[class].Get().(*Shared); ok {
		return s
	}
	return &Shared{memory: m, bytes: make([]byte, 0, size)}
}

// classOf returns the size class for a buffer of the given size, and that class's capacity. For a size
// that is too large to pool, it returns -1 and the size itself.
func classOf(size int) (class, capacity int) {
	switch {
	case size <= 1<<minClassBits:
		return 0, 1 << minClassBits
	case size > 1<<maxClassBits:
		return -1, size
	}
	below := bits.Len(uint(size-1)) - 1 // 2^below < size <= 2^(below+1)
	step := 1 << (below - stepBits)
	n := (size - 1<<below + step - 1) / step
	return (below-minClassBits)<<stepBits + n, 1<<below + n*step
}

func (s *Shared) retain() { s.refs.Add(1) }

// Size returns the size of the message on the wire.
func (s *Shared) Size() int { return len(s.bytes) }

// Release drops one reference. The caller of NewShared must call it once, after the
// last PushShared.
func (s *Shared) Release() {
	if s.refs.Add(-1) > 0 {
		return
	}
	s.memory.used.Add(-int64(cap(s.bytes)))
	class, capacity := classOf(cap(s.bytes))
	if class < 0 || capacity != cap(s.bytes) {
		return
	}
	poison.Bytes(s.bytes[:cap(s.bytes)])
	s.memory.shared[class].Put(s)
}
