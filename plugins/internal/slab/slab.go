// SPDX-License-Identifier: Apache-2.0

// Package slab reads a connection into pooled, reference-counted memory, so that
// messages can be used without copying. A [Buffer] reads into slabs, and a [Loan] keeps
// parts of them alive until the messages have been handled.
package slab

import (
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/plugins/internal/poison"
)

// The sizes of pooled slabs. A buffer starts at MinSize, which suits a quiet peer, and
// grows by GrowthFactor up to MaxSize for a busy one.
const (
	MinSize      = 4 << 10
	GrowthFactor = 4
	MaxSize      = 256 << 10
	numClasses   = 4 // number of pooled sizes: 4, 16, 64 and 256 KiB
)

// pools holds unused slabs by size class.
var pools [numClasses]sync.Pool

// slab is one read buffer. It returns to its pool when no Buffer or Loan refers to it.
type slab struct {
	data  []byte
	class int // index in pools, or numClasses if the slab is not pooled
	refs  atomic.Int32
}

// getSlab returns a slab of at least n bytes with one reference.
func getSlab(n int) *slab {
	class, size := 0, MinSize
	for size < n && class < numClasses {
		class, size = class+1, size*GrowthFactor
	}
	var s *slab
	if class < numClasses {
		s, _ = pools[class].Get().(*slab)
		if s == nil {
			s = &slab{data: make([]byte, size), class: class}
		}
	} else {
		s = &slab{data: make([]byte, n), class: class}
	}
	s.refs.Store(1)
	return s
}

func (s *slab) unref() {
	if s.refs.Add(-1) == 0 && s.class < numClasses {
		pools[s.class].Put(s)
	}
}

// span is a byte range of a slab. It holds one reference to the slab.
type span struct {
	slab     *slab
	from, to int
}

func (p span) release() {
	poison.Bytes(p.slab.data[p.from:p.to])
	p.slab.unref()
}

// A Loan keeps bytes taken from a Buffer valid until Release. The zero value is ready
// to use, and a Loan can be reused after Release. It is not safe for concurrent use.
type Loan struct {
	spans []span
}

// Release frees the lent bytes, which must not be used afterwards. Any goroutine may
// call it. It does nothing if the loan is empty.
func (l *Loan) Release() {
	for i := range l.spans {
		l.spans[i].release()
	}
	clear(l.spans)
	l.spans = l.spans[:0]
}

// Size returns how many bytes are lent.
func (l *Loan) Size() int {
	n := 0
	for i := range l.spans {
		n += l.spans[i].to - l.spans[i].from
	}
	return n
}
