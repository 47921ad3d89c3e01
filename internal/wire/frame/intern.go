// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"hash/maphash"
	"sync"
)

const (
	// internSlots is the size of the hash table, a power of two. It exceeds the usual
	// number of distinct names, scopes and header names on a stream.
	internSlots = 256
	// maxInternLength is the longest string that is cached. It keeps each table small.
	maxInternLength = 128
	// recentSlots is the size of a second, faster cache. It compares the nth string of
	// a message with the nth string of the previous message.
	recentSlots = 16
)

// interner converts bytes from a reused buffer to strings that callers can keep. Names
// repeat from message to message, so it usually returns a cached string without
// allocating.
type interner struct {
	slots  [internSlots]string
	recent [recentSlots]string // the previous message's strings, in the order they were read
	pos    int                 // index in recent of the next string
}

// interners holds the idle interners. Any decoder can use any of them; the choice
// affects only speed.
var (
	interners  = sync.Pool{New: func() any { return new(interner) }}
	internSeed = maphash.MakeSeed()
)

// intern returns a string equal to b that does not share b's memory.
func (in *interner) intern(b []byte) string {
	if len(b) == 0 || len(b) > maxInternLength {
		return string(b)
	}
	pos := in.pos
	in.pos++
	if pos >= recentSlots {
		return in.lookup(b)
	}
	recent := &in.recent[pos]
	if *recent != string(b) {
		*recent = in.lookup(b)
	}
	return *recent
}

func (in *interner) beginMessage() { in.pos = 0 }

// lookup returns the cached string that equals b. On a miss, it stores a copy of b in the hash table.
func (in *interner) lookup(b []byte) string {
	slot := &in.slots[maphash.Bytes(internSeed, b)%internSlots]
	if *slot != string(b) {
		*slot = string(b)
	}
	return *slot
}
