// SPDX-License-Identifier: Apache-2.0

// Package headerpool allocates header lists from reusable memory.
package headerpool

import (
	"unsafe"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/poison"
)

// The maximum and initial capacity of a Memory, in headers.
const (
	maxHeaders     = 256 << 10 / int(unsafe.Sizeof(core.Header{}))
	initialHeaders = 64
)

// Memory is reusable storage for header lists. The zero value is empty. It grows on
// demand, up to 256 KiB.
type Memory struct {
	headers []core.Header
}

// Invalidate declares that the header lists allocated from m are no longer in use. In
// builds with the race detector or the poison tag, it overwrites them with garbage, so
// that tests notice a later use. Otherwise it does nothing.
func (m *Memory) Invalidate() {
	if !poison.On {
		return
	}
	for i := range m.headers {
		m.headers[i] = core.Header{Name: "spent", Value: []byte{poison.Byte}}
	}
}

// Allocator cuts header lists from a Memory. The zero value is ready to use. It is not
// safe for concurrent use.
type Allocator struct {
	memory *Memory
	free   []core.Header
}

// Use makes the allocator take later lists from m, overwriting its contents. Lists
// taken from m earlier must no longer be in use. If m is nil, each list is allocated
// separately.
func (a *Allocator) Use(m *Memory) {
	a.memory, a.free = m, nil
	if m != nil {
		a.free = m.headers
	}
}

// Reserve returns an empty list with capacity for n headers. The next call reuses the
// memory unless the list is passed to Commit. A very long list is allocated separately.
func (a *Allocator) Reserve(n int) core.Headers {
	switch {
	case n <= len(a.free):
	case n > maxHeaders/4:
		return make(core.Headers, 0, n)
	case a.memory == nil:
		return make(core.Headers, 0, n)
	default:
		a.free = make([]core.Header, min(max(2*len(a.memory.headers), n, initialHeaders), maxHeaders))
		a.memory.headers = a.free
	}
	return a.free[:0]
}

// Commit marks a list from Reserve as used, so that the next Reserve does not overwrite
// it. The returned list has capacity for one more header, which the caller must have
// included in the size given to Reserve.
func (a *Allocator) Commit(h core.Headers) core.Headers {
	n := len(h) + 1
	if len(a.free) == 0 || unsafe.SliceData(h) != unsafe.SliceData(a.free) {
		return h
	}
	a.free = a.free[n:]
	return h[: n-1 : n]
}
