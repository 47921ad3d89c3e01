// SPDX-License-Identifier: Apache-2.0

package reader

import "sync"

// Small read buffers, which are typical when a cursor keeps up with the writer, are cut
// from shared blocks of slabSize bytes. Used space is never overwritten, because
// callers can retain payloads.
const (
	slabSize     = 64 << 10
	maxSlabAlloc = slabSize / 4 // larger buffers are allocated separately
)

// slab is a bump allocator for small read buffers.
type slab struct {
	mu   sync.Mutex
	buf  []byte
	used int
}

// alloc returns an unused buffer of n bytes.
func (s *slab) alloc(n int) []byte {
	if n > maxSlabAlloc {
		return make([]byte, n)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.buf)-s.used < n {
		s.buf, s.used = make([]byte, slabSize), 0
	}
	s.used += n
	return s.buf[s.used-n : s.used : s.used]
}

// trim shortens b, which [slab.alloc] returned, to n bytes. It also returns how much
// memory the buffer still keeps alive. If b was the latest allocation, the unused part
// goes back to the slab.
func (s *slab) trim(b []byte, n int) (kept []byte, pinnedBytes int) {
	b = b[:cap(b)]
	kept = b[:n:n]
	if len(b) > maxSlabAlloc || n == len(b) {
		return kept, len(b)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if begin := s.used - len(b); begin >= 0 && &s.buf[begin] == &b[0] {
		s.used = begin + n
		return kept, n
	}
	return kept, len(b)
}
