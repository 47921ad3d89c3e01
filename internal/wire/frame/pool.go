// SPDX-License-Identifier: Apache-2.0

package frame

import "sync"

// bufferSizes are the capacities of pooled buffers. A full frame of about MaxBytes fits
// in 192 or 320 KiB. The small sizes keep a single message from pinning a large, mostly
// empty buffer.
var bufferSizes = [...]int{
	2 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10, 128 << 10, 192 << 10, 320 << 10, 512 << 10, 1 << 20,
}

// Pool provides encode buffers and slabs. It implements gRPC's mem.BufferPool. All Pool
// values share the same buffers. Buffers above 1 MiB are not pooled.
type Pool struct{}

var buffers [len(bufferSizes)]sync.Pool

// Get returns a buffer of n bytes, which is not zeroed.
func (Pool) Get(n int) *[]byte {
	for i, size := range bufferSizes {
		if n > size {
			continue
		}
		if b, ok := buffers[i].Get().(*[]byte); ok {
			*b = (*b)[:n]
			return b
		}
		b := make([]byte, n, size)
		return &b
	}
	b := make([]byte, n)
	return &b
}

// Put returns a buffer to the pool. The caller must not use it afterwards.
func (Pool) Put(b *[]byte) {
	poison((*b)[:cap(*b)])
	for i, size := range bufferSizes {
		if cap(*b) == size {
			buffers[i].Put(b)
			return
		}
	}
}
