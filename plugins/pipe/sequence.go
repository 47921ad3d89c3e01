// SPDX-License-Identifier: Apache-2.0

package pipe

// maxSequenceKeys limits the keys that have a counter. Beyond it, the oldest key is
// evicted and starts again at 0.
const maxSequenceKeys = 1 << 16

// sequences holds a counter for each key, starting at 0. The zero value is ready to
// use.
type sequences struct {
	// The values are pointers so that an entry is assigned only once. Assigning again
	// would store the new key string, which is valid only until its publish completes.
	counters map[string]*uint64
	order    []string // keys in order of first use
}

// next returns the counter of key and then increments it.
func (s *sequences) next(key string) uint64 {
	counter := s.counter(key)
	number := *counter
	*counter = number + 1
	return number
}

// set records an explicit sequence number from the input. As in RustStream, the key's
// next line without a number gets the same one.
func (s *sequences) set(key string, number uint64) { *s.counter(key) = number }

// counter returns the counter of key, creating it if necessary.
func (s *sequences) counter(key string) *uint64 {
	if counter, known := s.counters[key]; known {
		return counter
	}
	if s.counters == nil {
		s.counters = make(map[string]*uint64)
	}
	if len(s.order) == maxSequenceKeys {
		delete(s.counters, s.order[0])
		s.order = s.order[1:]
	}
	s.order = append(s.order, key)
	counter := new(uint64)
	s.counters[key] = counter
	return counter
}
