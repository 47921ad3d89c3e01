// SPDX-License-Identifier: Apache-2.0

package stream

import "github.com/longshore-go/longshore/internal/wire/frame"

// window holds a stream's items, oldest first, and the credit they use.
type window struct {
	// limit is the most credit that is ever granted. Deliveries are checked against it,
	// because the plugin may have sent them before it read a smaller grant.
	limit, used frame.Credit
	size        uint64 // messages granted now
	granted     bool   // the plugin was given credit at least once
	first, last *Item
}

// Resize changes the number of messages that the attached stream may have unsettled, up
// to its limit. It ignores a slight reduction, which would interrupt the plugin's read.
func (s *Source) Resize(messages int) {
	if s.conn == nil {
		return
	}
	w := &s.conn.window
	if n := min(uint64(messages), w.limit.Messages); n > w.size || n*8 < w.size*7 {
		w.size = n
		s.sendCredit()
	}
}

// Unsettled returns the number of deliveries that use credit.
func (s *Source) Unsettled() int {
	if s.conn == nil {
		return 0
	}
	return int(s.conn.window.used.Messages)
}

func (w *window) credit() frame.Credit { return frame.Credit{Messages: w.size, Bytes: w.limit.Bytes} }

func (w *window) fills(c frame.Credit) bool {
	return w.used.Messages >= c.Messages || w.used.Bytes >= c.Bytes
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
