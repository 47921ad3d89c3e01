// SPDX-License-Identifier: Apache-2.0

package stream

import "github.com/longshore-go/longshore/internal/wire/frame"

// window holds a stream's items, oldest first, and the credit they use.
type window struct {
	limit, used frame.Credit
	granted     bool // the plugin was given credit at least once
	first, last *Item
}

func (w *window) full() bool {
	return w.used.Messages >= w.limit.Messages || w.used.Bytes >= w.limit.Bytes
}

func (w *window) add(i *Item) {
	if i.prev = w.last; i.prev == nil {
		w.first = i
	} else {
		i.prev.next = i
	}
	w.last = i
	i.credited = true
	w.used.Messages++
	w.used.Bytes += i.weight
}

// refund notes that the plugin may use the item's credit again.
func (w *window) refund(i *Item) {
	if i.credited {
		i.credited = false
		w.used.Messages--
		w.used.Bytes -= i.weight
	}
}

func (w *window) remove(i *Item) {
	w.refund(i)
	if i.prev == nil {
		w.first = i.next
	} else {
		i.prev.next = i.next
	}
	if i.next == nil {
		w.last = i.prev
	} else {
		i.next.prev = i.prev
	}
	i.prev, i.next = nil, nil
}
