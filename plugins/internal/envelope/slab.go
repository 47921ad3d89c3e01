// SPDX-License-Identifier: Apache-2.0

package envelope

import "unsafe"

// slab is a bump allocator: it cuts small slices from one larger allocation.
type slab[T any] struct {
	free     []T
	large    []T  // the last reservation, if it was allocated separately
	reusable *[]T // if not nil, each new allocation is also saved here, so that a [Memory] can reuse it
}

// slabSize limits the bytes in one slab, because any retained slice keeps the whole
// slab alive.
const slabSize = 256 << 10

// reserve returns space for n elements, which count as used only after commit. If the slab is too small,
// reserve allocates a new one of up to slabSize bytes. The total argument is the number of elements that the
// caller expects to need for its whole batch. A large request gets its own allocation.
func (s *slab[T]) reserve(n, total int) []T {
	var t T
	maxElems := slabSize / int(unsafe.Sizeof(t))
	switch {
	case n <= len(s.free):
	case n > maxElems/4:
		s.large = make([]T, n)
		return s.large
	case s.reusable != nil:
		s.free = make([]T, max(n, min(len(*s.reusable)+total, maxElems)))
		*s.reusable = s.free
	default:
		s.free = make([]T, max(n, min(total, maxElems)))
	}
	s.large = nil
	return s.free[:n]
}

// commit marks the first n elements of the last reservation as used and returns them.
func (s *slab[T]) commit(n int) []T {
	if s.large != nil {
		piece := s.large[:n:n]
		s.large = nil
		return piece
	}
	piece := s.free[:n:n]
	s.free = s.free[n:]
	return piece
}
