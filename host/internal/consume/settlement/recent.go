// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"container/list"
	"sync"
	"sync/atomic"
)

// maxRecent is how many messages a recent remembers. The oldest is evicted first.
const maxRecent = 4096

// recent is a bounded map keyed by message identity. It is safe for concurrent use, and
// takes no lock while it is empty, because every ack calls forget.
type recent[V any] struct {
	limit int // 0 means maxRecent
	inUse atomic.Bool

	mu      sync.Mutex
	entries map[string]*list.Element
	order   list.List // of *entry[V], oldest first
}

type entry[V any] struct {
	identity string
	value    V
}

func (r *recent[V]) get(identity []byte) (value V, ok bool) {
	if !r.inUse.Load() {
		return value, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.entries[string(identity)]; e != nil {
		return e.Value.(*entry[V]).value, true
	}
	return value, false
}

// update stores and returns f of the current value, which starts at zero.
func (r *recent[V]) update(identity []byte, f func(V) V) V {
	r.mu.Lock()
	defer r.mu.Unlock()
	element := r.entries[string(identity)]
	if element == nil {
		if r.entries == nil {
			r.entries = make(map[string]*list.Element)
		} else if len(r.entries) == cmp.Or(r.limit, maxRecent) {
			r.remove(r.order.Front())
		}
		key := string(identity)
		element = r.order.PushBack(&entry[V]{identity: key})
		r.entries[key] = element
		r.inUse.Store(true)
	}
	e := element.Value.(*entry[V])
	e.value = f(e.value)
	return e.value
}

func (r *recent[V]) forget(identity []byte) {
	if !r.inUse.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.entries[string(identity)]; e != nil {
		r.remove(e)
	}
}

func (r *recent[V]) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = nil
	r.order.Init()
	r.inUse.Store(false)
}

func (r *recent[V]) remove(e *list.Element) {
	delete(r.entries, r.order.Remove(e).(*entry[V]).identity)
	r.inUse.Store(len(r.entries) > 0)
}
