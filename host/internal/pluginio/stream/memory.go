// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"time"

	"github.com/longshore-go/longshore/host/internal/base/budget"
)

// This file lowers a window's byte credit to its share of the memory budget.

// StuckAfter is the age at which a delivery counts as waiting. One large message whose handler or
// publish hangs could otherwise stop its subscription.
const StuckAfter = time.Minute

// MarkWaiting notes that the item may stay long, because it or an earlier item of its key is delayed.
// Until it is settled, it does not count against the subscription's guaranteed share of the memory budget.
func (i *Item) MarkWaiting() {
	i.conn.window.markWaiting(i)
	i.conn.source.updateByteCredit()
}

// SetRunning notes whether a handler has the item, which decides when it counts as stuck. That no longer matters
// after MarkWaiting.
func (i *Item) SetRunning(on bool) { i.running = on }

// Running reports whether a handler has the item.
func (i *Item) Running() bool { return i.running }

// SetProbing lifts the memory budget while a circuit breaker prefetches messages to probe with.
func (s *Source) SetProbing(on bool) {
	s.probing = on
	s.updateByteCredit()
}

// MemoryDivided applies the new limit of Options.Memory after the budget was redistributed.
func (s *Source) MemoryDivided() {
	if s.conn != nil {
		s.conn.window.markStuck(s.o.Memory)
		s.updateByteCredit()
		s.reportMemory()
	}
}

// WaitingBytes returns the size of the injected deliveries that count as waiting; see Item.MarkWaiting.
// share is the caller's part of the memory budget, and may be nil.
func (in *Injector) WaitingBytes(share *budget.Share) int64 {
	in.conn.mu.Lock()
	defer in.conn.mu.Unlock()
	in.conn.window.markStuck(share)
	return int64(in.conn.window.waitingBytes)
}

func (s *Source) updateByteCredit() {
	if s.o.Memory == nil || s.conn == nil {
		return
	}
	w := &s.conn.window
	bytes := w.limit.Bytes
	if !s.probing {
		bytes = uint64(s.o.Memory.Limit(int64(w.waitingBytes)))
	}
	if bytes != w.bytes {
		w.bytes = bytes
		s.sendCredit()
	}
}

func (s *Source) reportMemory() {
	if s.o.Memory != nil {
		w := &s.conn.window
		wantsMore := !s.withheld && w.used.Messages < w.size && w.used.Bytes < w.limit.Bytes
		s.o.Memory.Use(int64(w.used.Bytes), wantsMore && w.used.Bytes >= w.bytes)
	}
}

func (w *window) markWaiting(i *Item) {
	if i.credited && !i.waiting {
		i.waiting = true
		w.waitingBytes += i.weight
	}
}

// markStuck marks the old deliveries as waiting. One that is in a handler needs only StuckAfter, so that hung
// handlers do not leave the other workers idle. That exception ends while the budget is overdrawn.
func (w *window) markStuck(share *budget.Share) {
	now, overdrawn := time.Now(), share.Overdrawn()
	for i := w.first; i != nil && now.Sub(i.Received) >= StuckAfter; i = i.next {
		if i.running && !overdrawn || now.Sub(i.Received) >= w.patience() {
			w.markWaiting(i)
		}
	}
}

// patience returns StuckAfter, doubled for each MiB of deliveries that already count as waiting. An outage in
// which all handlers hang would otherwise fill every window within minutes.
func (w *window) patience() time.Duration {
	const maxDoublings = 6
	return StuckAfter << min(w.waitingBytes>>20, maxDoublings)
}
