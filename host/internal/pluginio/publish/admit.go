// SPDX-License-Identifier: Apache-2.0

package publish

import "github.com/longshore-go/longshore/internal/base/monitor"

// The methods in this file need the lock.

// admit passes queued publishes to the writer while their windows have room.
func (w *Window) admit() {
	if w.conn == nil {
		return
	}
	if w.outage.suspended.first != nil {
		w.resume()
	}
	for d := range w.queueing {
		w.admitDeferred(d)
	}
	w.admitFrom(&w.copies, w.limit(KindCopy))
	w.admitFrom(&w.others, w.limit(KindApplication))
	for d := range w.queueing { // check again, because admitFrom may have queued more publishes
		w.admitQueued(d)
		w.admitDeferred(d)
	}
}

// limit returns how full a window may be when it takes a publish of the given kind.
func (w *Window) limit(k Kind) usage {
	if k == KindCopy {
		return usage{w.o.Messages, w.o.Bytes}
	}
	return usage{w.o.Messages - w.o.Messages/4, w.o.Bytes - w.o.Bytes/4}
}

// admitFrom admits publishes from q to the shared window. A publish to a failing or slow destination
// goes to that destination's own queues instead.
func (w *Window) admitFrom(q *queue, limit usage) {
	for p := q.first; p != nil; p = q.first {
		switch d := w.destinationOf(p); {
		case d != nil && d.defers(p):
			q.remove(p)
			w.deferredQueue(d).insert(p)
		case d != nil && d.slow:
			q.remove(p)
			d.queued.insert(p)
			w.admitQueued(d) // admit at once, or a slow link would reorder publishes across destinations
		case w.used.below(limit):
			q.remove(p)
			w.write(p, &w.used)
		default:
			return
		}
	}
}

// admitQueued admits publishes to the window of a slow destination.
func (w *Window) admitQueued(d *destination) {
	for p := d.queued.first; p != nil; p = d.queued.first {
		switch {
		case d.defers(p):
			d.queued.remove(p)
			w.deferredQueue(d).insert(p)
		case d.used.below(w.limit(p.Kind)):
			d.queued.remove(p)
			w.write(p, &d.used)
		default:
			return
		}
	}
}

// write passes p to the writer, and counts it in a window.
func (w *Window) write(p *Item, window *usage) {
	window.add(p)
	p.stage, p.connected, p.advanced = stageReady, !w.outage.disconnected, w.answeredAt
	w.conn.ready.push(p)
	w.startSweeper()
	if p.More {
		w.conn.linger.Signal(w.conn.wake)
	} else {
		monitor.Signal(w.conn.wake)
	}
}
