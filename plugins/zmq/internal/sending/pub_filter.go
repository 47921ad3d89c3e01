// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"errors"
	"slices"
)

// Limits on one peer's subscriptions, which are kept in memory.
const (
	maxPrefixes    = 1 << 16
	maxPrefixBytes = 4 << 20
)

var errTooManyPrefixes = errors.New("the peer subscribes to more than 65536 prefixes or 4 MiB of them")

// filter holds one peer's subscribed prefixes. Repeated subscriptions to a prefix are
// counted (RFC 29). The zero value matches nothing.
type filter struct {
	counts  map[string]int
	lengths []lengthCount // the distinct prefix lengths, ascending; a lookup tries each length in turn
	bytes   int
}

// lengthCount is the number of prefixes that have a given length.
type lengthCount struct{ length, prefixes int }

// set adds a subscription to prefix, or removes one if subscribe is false. Removing an
// unknown prefix does nothing.
func (f *filter) set(prefix []byte, subscribe bool) error {
	n := f.counts[string(prefix)]
	switch {
	case !subscribe && n > 1:
		f.counts[string(prefix)] = n - 1
	case !subscribe && n == 1:
		delete(f.counts, string(prefix))
		f.updateLengthIndex(len(prefix), -1)
	case subscribe && n > 0:
		f.counts[string(prefix)] = n + 1
	case subscribe:
		if len(f.counts) >= maxPrefixes || f.bytes+len(prefix) > maxPrefixBytes {
			return errTooManyPrefixes
		}
		if f.counts == nil {
			f.counts = make(map[string]int)
		}
		f.counts[string(prefix)] = 1
		f.updateLengthIndex(len(prefix), 1)
	}
	return nil
}

// updateLengthIndex updates f.lengths and f.bytes after a prefix of the given length
// was added (delta is 1) or removed (delta is -1).
func (f *filter) updateLengthIndex(length, delta int) {
	f.bytes += delta * length
	i, found := slices.BinarySearchFunc(f.lengths, length, func(l lengthCount, n int) int { return l.length - n })
	if !found {
		f.lengths = slices.Insert(f.lengths, i, lengthCount{length: length})
	}
	f.lengths[i].prefixes += delta
	if f.lengths[i].prefixes == 0 {
		f.lengths = slices.Delete(f.lengths, i, i+1)
	}
}

// matches reports whether a name begins with one of the prefixes.
func (f *filter) matches(name string) bool {
	for _, l := range f.lengths {
		if l.length > len(name) {
			return false
		}
		if l.length == 0 || f.counts[name[:l.length]] > 0 {
			return true
		}
	}
	return false
}
