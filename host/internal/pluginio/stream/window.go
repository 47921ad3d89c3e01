// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"time"

	"github.com/longshore-go/longshore/internal/wire/frame"
)

// window holds a stream's items, oldest first, and the credit they use.
type window struct {
	// limit is the most credit that is ever granted. Deliveries are checked against it,
	// because the plugin may have sent them before it read a smaller grant.
	limit, used  frame.Credit
	size         uint64 // messages granted now
	bytes        uint64 // bytes granted now
	waitingBytes uint64 // the part of used.Bytes that is waiting; see Item.MarkWaiting
	workers      uint64 // how many deliveries run at a time; 0 if the window is fixed
	granted      bool   // the plugin was given credit at least once
	first, last  *Item
}

// Resize grants credit for concurrency+extra messages, up to the stream's limit. Unless extra is 0, it ignores
// a slight reduction, which would interrupt the plugin's read.
func (s *Source) Resize(concurrency, extra int) {
	if s.conn == nil {
		return
	}
	w := &s.conn.window
	w.workers = uint64(concurrency)
	if n := min(uint64(concurrency+extra), w.limit.Messages); n > w.size || n*8 < w.size*7 || n < w.size && extra == 0 {
		w.size = n
		s.sendCredit()
	}
}

// OnRecycle sets the function that is called whenever an item has left the window.
func (s *Source) OnRecycle(f func()) { s.onRecycle = f }

// Unsettled returns the number of deliveries that use credit or were injected.
func (s *Source) Unsettled() int {
	if s.conn == nil {
		return s.injected
	}
	return s.injected + int(s.conn.window.used.Messages)
}

// UsedBytes returns the size of the deliveries that use credit.
func (s *Source) UsedBytes() uint64 {
	if s.conn == nil {
		return 0
	}
	return s.conn.window.used.Bytes
}

// Full reports whether the plugin has no byte credit left, or has no message credit left while at least
// n deliveries are unsettled.
func (s *Source) Full(n int) bool {
	if s.conn == nil {
		return false
	}
	w := &s.conn.window
	return w.fills(frame.Credit{Messages: max(w.size, uint64(n)), Bytes: w.limit.Bytes})
}

// OldestAge returns how long ago the oldest unsettled delivery arrived.
func (s *Source) OldestAge() time.Duration {
	if s.conn == nil || s.conn.window.first == nil {
		return 0
	}
	return time.Since(s.conn.window.first.Received)
}

// Backlogged reports whether so many deliveries have arrived after this one that its ack, forward
// or journal write can wait to be batched with theirs, without starving the workers.
func (i *Item) Backlogged() bool { return i.conn.backlogged(i.ID) }

func (c *conn) backlogged(id uint64) bool {
	const minBacklog = 4
	w := &c.window
	return w.workers > 0 && min(c.lastID-id, w.used.Messages) >= w.workers+max(minBacklog, w.size/3)
}

func (w *window) credit() frame.Credit { return frame.Credit{Messages: w.size, Bytes: w.bytes} }

func (w *window) fills(c frame.Credit) bool {
	return w.used.Messages >= c.Messages || w.used.Bytes >= c.Bytes
}

func (w *window) add(i *Item) {
	i.prev = w.last
	if i.prev == nil {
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
	if i.waiting {
		i.waiting = false
		w.waitingBytes -= i.weight
		i.conn.source.updateByteCredit()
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
