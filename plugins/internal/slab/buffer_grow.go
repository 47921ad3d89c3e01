// SPDX-License-Identifier: Apache-2.0

package slab

// reserve makes room for the next read.
func (b *Buffer) reserve() error {
	if b.slab == nil {
		b.useSlab(getSlab(b.nextSize))
		return nil
	}
	exclusive := b.takenFrom == b.start && b.slab.refs.Load() == 1
	if exclusive && b.start > 0 {
		b.end = copy(b.slab.data, b.slab.data[b.start:b.end])
		b.start, b.takenFrom = 0, 0
	}
	if b.canReadInPlace(exclusive) {
		return nil
	}
	return b.switchSlab()
}

// canReadInPlace reports whether the next read should use the current slab. The exclusive argument
// is true if no bytes consumed with [Buffer.Take] still refer to that slab.
func (b *Buffer) canReadInPlace(exclusive bool) bool {
	size, pending := len(b.slab.data), b.Buffered()
	room := size - b.end
	switch {
	case size > MaxSize && b.needed <= MaxSize:
		return false // switch to a smaller slab: the message that needed this one has been consumed
	case exclusive && size < b.nextSize && pending <= size/GrowthFactor:
		return false // switch to a larger slab: the peer sends enough to fill it
	default:
		return room >= size/GrowthFactor || b.missingBytes() <= room && pending > size/GrowthFactor
	}
}

// missingBytes returns how many of the bytes requested with [Buffer.Need] have not
// arrived. It returns at least 1.
func (b *Buffer) missingBytes() int { return max(b.needed-b.Buffered(), 1) }

// minGrowthDivisor makes a new slab at least 1/8 larger than the data copied into it.
// Without that spare room, a large buffered message could be copied to a new slab on
// every small read.
const minGrowthDivisor = 8

// switchSlab copies the buffered bytes to a new slab. A slab larger than [MaxSize] is
// at most GrowthFactor times the size of the data received, so a peer cannot use up
// memory just by announcing a large length.
func (b *Buffer) switchSlab() error {
	pending := b.slab.data[b.start:b.end]
	more := min(b.missingBytes(), (GrowthFactor-1)*max(len(pending), MinSize))
	size := max(b.nextSize, len(pending)+max(more, len(pending)/minGrowthDivisor))
	if size <= MaxSize {
		b.claim.Release()
	} else if err := b.claim.Acquire(int64(size)); err != nil {
		return err
	}
	s := getSlab(size)
	n := copy(s.data, pending)
	b.retire()
	b.useSlab(s)
	b.end = n
	return nil
}

func (b *Buffer) useSlab(s *slab) {
	b.slab, b.start, b.end, b.takenFrom = s, 0, 0, 0
}

// retire gives up the current slab. Bytes consumed from it with [Buffer.Take] stay
// valid.
func (b *Buffer) retire() {
	if b.takenFrom < b.start {
		b.retired = append(b.retired, span{b.slab, b.takenFrom, b.start})
	} else {
		b.slab.unref()
	}
	b.slab = nil
}

// retireIfEmpty gives up the current slab if it has no buffered bytes.
func (b *Buffer) retireIfEmpty() {
	if b.slab != nil && b.start == b.end {
		b.retire()
		b.claim.Release()
		b.start, b.end, b.takenFrom = 0, 0, 0
	}
}
