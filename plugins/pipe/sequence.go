// SPDX-License-Identifier: Apache-2.0

package pipe

// maxSequenceKeys limits the number of keys that have a counter. At the limit, the
// oldest key is evicted. Its numbering restarts at 0 if it is used again.
const maxSequenceKeys = 1 << 16

// sequences holds a counter for each key, starting at 0. The zero value is ready to
// use.
type sequences struct {
	// counters holds the next sequence number of each key.
	counters  map[string]*uint64
	keysByAge []string // keys in order of first use
}

// next returns the counter of key and then increments it.
func (s *sequences) next(key string) uint64 {
	counter := s.counter(key)
	number := *counter
	*counter = number + 1
	return number
}

// set records a sequence number that an input line gave explicitly. If the key's next
// line has no number, it gets this same number again, for compatibility with the
// RustStream framework.
func (s *sequences) set(key string, number uint64) { *s.counter(key) = number }

// counter returns the counter of key, creating it if necessary.
func (s *sequences) counter(key string) *uint64 {
	if counter, known := s.counters[key]; known {
		return counter
	}
	if s.counters == nil {
		s.counters = make(map[string]*uint64)
	}
	if len(s.keysByAge) == maxSequenceKeys {
		delete(s.counters, s.keysByAge[0])
		s.keysByAge = s.keysByAge[1:]
	}
	s.keysByAge = append(s.keysByAge, key)
	counter := new(uint64)
	s.counters[key] = counter
	return counter
}
