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
	lengths []lengthCount // ascending
	bytes   int
}

// lengthCount is the number of prefixes that have a given length.
type lengthCount struct{ bytes, prefixes int }

// set adds a subscription, or removes one if on is false. Removing an unknown prefix
// does nothing.
func (f *filter) set(prefix []byte, on bool) error {
	n := f.counts[string(prefix)]
	switch {
	case !on && n > 1:
		f.counts[string(prefix)] = n - 1
	case !on && n == 1:
		delete(f.counts, string(prefix))
		f.countLength(len(prefix), -1)
	case on && n > 0:
		f.counts[string(prefix)] = n + 1
	case on:
		if len(f.counts) >= maxPrefixes || f.bytes+len(prefix) > maxPrefixBytes {
			return errTooManyPrefixes
		}
		if f.counts == nil {
			f.counts = make(map[string]int)
		}
		f.counts[string(prefix)] = 1
		f.countLength(len(prefix), 1)
	}
	return nil
}

// countLength adds delta to the number of prefixes of the given length.
func (f *filter) countLength(bytes, delta int) {
	f.bytes += delta * bytes
	i, found := slices.BinarySearchFunc(f.lengths, bytes, func(l lengthCount, n int) int { return l.bytes - n })
	if !found {
		f.lengths = slices.Insert(f.lengths, i, lengthCount{bytes: bytes})
	}
	if f.lengths[i].prefixes += delta; f.lengths[i].prefixes == 0 {
		f.lengths = slices.Delete(f.lengths, i, i+1)
	}
}

// matches reports whether a name begins with one of the prefixes.
func (f *filter) matches(name string) bool {
	for _, l := range f.lengths {
		if l.bytes > len(name) {
			return false
		}
		if l.bytes == 0 || f.counts[name[:l.bytes]] > 0 {
			return true
		}
	}
	return false
}
