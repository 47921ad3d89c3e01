// SPDX-License-Identifier: Apache-2.0

package frame

// splitter divides a list into frames of at most maxEntries entries and MaxBytes bytes.
// A larger entry gets a frame of its own.
type splitter[T any] struct {
	remaining  []T
	maxEntries int
	size       func(*T) int
	nextCount  int // entries in the next frame
	nextSize   int // encoded size of the next frame's entries
}

func newSplitter[T any](entries []T, max int, size func(*T) int) splitter[T] {
	sp := splitter[T]{remaining: entries, maxEntries: max, size: size}
	sp.measureNext()
	return sp
}

// measureNext sets nextCount and nextSize.
func (sp *splitter[T]) measureNext() {
	sp.nextCount, sp.nextSize = 0, 0
	for sp.nextCount < len(sp.remaining) && sp.nextCount < sp.maxEntries {
		s := sizeMessage(sp.size(&sp.remaining[sp.nextCount]))
		if sp.nextCount > 0 && sp.nextSize+s > MaxBytes {
			break
		}
		sp.nextSize += s
		sp.nextCount++
	}
}

// next returns the next frame's entries and the size of its content.
func (sp *splitter[T]) next() (entries []T, content int) {
	entries, content = sp.remaining[:sp.nextCount], sp.nextSize
	sp.remaining = sp.remaining[sp.nextCount:]
	sp.measureNext()
	return entries, content
}

// fitsOneFrame reports whether the remaining entries fit in one frame of MaxBytes. If
// so, they need no individual size checks.
func (sp *splitter[T]) fitsOneFrame() bool {
	return sp.nextCount == len(sp.remaining) && sp.nextSize <= MaxBytes
}

// allWithinWireLimit reports whether each remaining entry, sent in a frame of its own,
// would be at most MaxWireSize bytes.
func (sp *splitter[T]) allWithinWireLimit() bool {
	if sp.fitsOneFrame() {
		return true
	}
	for i := range sp.remaining {
		if sp.size(&sp.remaining[i])+entryOverhead > MaxWireSize {
			return false
		}
	}
	return true
}

// entryOverhead is an upper bound for the tags and lengths around a frame's only entry.
const entryOverhead = 32
