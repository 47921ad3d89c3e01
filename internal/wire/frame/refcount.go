// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
)

// Deliveries is a reference-counted frame of deliveries. A new frame has one reference.
// Its items share one slab, which returns to the pool when the last reference is
// released.
//
// Race builds overwrite a released slab to expose any use after release.
type Deliveries struct {
	Items   []Delivery
	storage storage
}

// NewDeliveries returns an empty pooled frame with one reference.
func NewDeliveries() *Deliveries { return DeliveriesOf(MaxItems) }

// DeliveriesOf is like NewDeliveries, but sizes the frame for n items to save memory in
// small batches.
func DeliveriesOf(n int) *Deliveries {
	c := sizeClass(n)
	d, ok := deliveryFrames[c].Get().(*Deliveries)
	if !ok {
		d = &Deliveries{Items: make([]Delivery, 0, sizeClasses[c])}
	}
	d.storage.acquire()
	return d
}

// Retain adds n references.
func (d *Deliveries) Retain(n int) { d.storage.retain(n) }

// Release drops one reference. After the last one, the frame and the memory of its
// items must not be used.
func (d *Deliveries) Release() {
	if !d.storage.release() {
		return
	}
	clear(d.Items)
	d.Items = d.Items[:0]
	d.storage.clear()
	if c, ok := poolClass(cap(d.Items)); ok {
		deliveryFrames[c].Put(d)
	}
}

// Split consumes the caller's reference to d and returns its items in frames of at most
// MaxItems, each with one reference. d's memory is released with the last of those
// frames.
func (d *Deliveries) Split() []*Deliveries {
	var frames []*Deliveries
	for rest := d.Items; len(rest) > 0; rest = rest[min(MaxItems, len(rest)):] {
		f := NewDeliveries()
		f.Items = append(f.Items, rest[:min(MaxItems, len(rest))]...)
		f.storage.parent = d
		frames = append(frames, f)
	}
	d.Retain(len(frames))
	d.Release()
	return frames
}

// Publishes is one frame of messages to publish, pooled like Deliveries.
type Publishes struct {
	Items   []Outgoing
	storage storage
}

// NewPublishes returns an empty pooled frame with one reference.
func NewPublishes() *Publishes { return PublishesOf(MaxItems) }

// PublishesOf is like NewPublishes, but sizes the frame for n items to save memory in
// small batches.
func PublishesOf(n int) *Publishes {
	c := sizeClass(n)
	p, ok := publishFrames[c].Get().(*Publishes)
	if !ok {
		p = &Publishes{Items: make([]Outgoing, 0, sizeClasses[c])}
	}
	p.storage.acquire()
	return p
}

// Retain adds n references.
func (p *Publishes) Retain(n int) { p.storage.retain(n) }

// Release drops one reference. After the last one, the frame and the memory of its
// items must not be used.
func (p *Publishes) Release() {
	if !p.storage.release() {
		return
	}
	clear(p.Items)
	p.Items = p.Items[:0]
	p.storage.clear()
	if c, ok := poolClass(cap(p.Items)); ok {
		publishFrames[c].Put(p)
	}
}

// Split is like [Deliveries.Split].
func (p *Publishes) Split() []*Publishes {
	var frames []*Publishes
	for rest := p.Items; len(rest) > 0; rest = rest[min(MaxItems, len(rest)):] {
		f := NewPublishes()
		f.Items = append(f.Items, rest[:min(MaxItems, len(rest))]...)
		f.storage.parent = p
		frames = append(frames, f)
	}
	p.Retain(len(frames))
	p.Release()
	return frames
}

// sizeClasses are the item capacities of pooled frames.
var sizeClasses = [...]int{4, 32, MaxItems}

// The frame pools, one for each size class.
var (
	deliveryFrames [len(sizeClasses)]sync.Pool
	publishFrames  [len(sizeClasses)]sync.Pool
)

// sizeClass returns the index of the smallest class that holds n items, or of the
// largest class.
func sizeClass(n int) int {
	for c, size := range sizeClasses {
		if n <= size {
			return c
		}
	}
	return len(sizeClasses) - 1
}

// poolClass returns the pool for a released frame with capacity n. It returns false if
// the frame has grown too large to pool.
func poolClass(n int) (int, bool) {
	for c := len(sizeClasses) - 1; c >= 0; c-- {
		if n >= sizeClasses[c] {
			return c, n <= 2*sizeClasses[len(sizeClasses)-1]
		}
	}
	return 0, false
}

// maxPooledHeaders is the largest header capacity that a pooled frame keeps. It allows
// three headers per message in a full frame, with room to spare.
const maxPooledHeaders = 4 * MaxItems

// storage holds a frame's reference count and the memory that its items point to.
type storage struct {
	refs    atomic.Int64
	slab    *[]byte       // nil if the items own their memory
	headers []core.Header // backing array for the items' headers
	parent  releaser      // the frame that this one was split from, if any
}

type releaser interface{ Release() }

// acquire takes the first reference to a pooled frame.
func (s *storage) acquire() {
	if !s.refs.CompareAndSwap(0, 1) {
		panic("frame: pooled while held")
	}
}

func (s *storage) retain(n int) {
	if s.refs.Add(int64(n)) <= int64(n) {
		panic("frame: retained after release")
	}
}

// release drops a reference and reports whether it was the last.
func (s *storage) release() bool {
	left := s.refs.Add(-1)
	if left < 0 {
		panic("frame: released twice")
	}
	return left == 0
}

// clear resets the headers and releases the slab and the parent frame.
func (s *storage) clear() {
	clear(s.headers)
	s.headers = s.headers[:0]
	if cap(s.headers) > maxPooledHeaders {
		s.headers = nil
	}
	if s.slab != nil {
		Pool{}.Put(s.slab)
		s.slab = nil
	}
	if s.parent != nil {
		s.parent.Release()
		s.parent = nil
	}
}
