// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"maps"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// maxFlights limits how many receipts are kept for stored messages. Some are never collected, because the
// entry is removed or another replica claims it. The limit is well above the publishes in flight.
const maxFlights = 1 << 16

// flight is a publish that was in flight when its message was stored in the journal. A plugin cannot
// cancel a publish, so the stored message uses this publish's receipt instead of being sent again.
//
// On a working link the entry is stored claimed, and joins its flight at once. On a stuck link the entry is
// released, so that another replica or an operator can take it. A late confirmation then removes it.
type flight struct {
	joined *Item  // the stored message, while it waits for the receipt
	record func() // see Window.Leave

	answered  bool
	receipt   frame.Receipt
	blame     Blame
	suspicion uint8
}

// Leave is like Cancel, for a message that is about to be stored in the journal. If p is in flight, Leave
// sets p.Tries.Flight. It returns p's receipt if that has just arrived, and otherwise a timeout receipt.
//
// If p is confirmed while no stored message waits for its receipt, the window calls record, which may be nil.
func (w *Window) Leave(p *Item, record func()) frame.Receipt {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.stage == stageDone {
		return p.receipt
	}
	if p.stage == stageSending || p.stage == stageEarly || p.stage == stageSent {
		w.startFlight(p)
	}
	if f := w.flights[p.Tries.Flight]; f != nil && !f.answered {
		f.record = record
	}
	return TimeoutReceipt(w.cancel(p))
}

// Tries returns the state of p's tries, which the journal stores with the message.
func (w *Window) Tries(p *Item) stored.Tries {
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.Tries
}

// The remaining methods need the lock.

// stuckFlights counts the flights that are unanswered on a stuck link.
func (w *Window) stuckFlights() (n uint64) {
	if w.conn == nil {
		return 0
	}
	for _, p := range w.conn.sent {
		if p.Tries.Flight != 0 && w.stuck(p) {
			n++
		}
	}
	return n
}

func (w *Window) startFlight(p *Item) {
	if len(w.flights) >= maxFlights {
		maps.DeleteFunc(w.flights, func(id uint64, f *flight) bool { return f.answered && w.lastFlight-id > maxFlights/2 })
	}
	w.lastFlight++
	p.Tries.Flight = w.lastFlight
	w.flights[w.lastFlight] = new(flight)
}

// endFlight handles the receipt of a publish whose message has gone to the journal. It passes the receipt to the
// stored message if that is already waiting. Otherwise it records the receipt, and keeps it for Window.join.
func (w *Window) endFlight(left *Item, r frame.Receipt) {
	f := w.flights[left.Tries.Flight]
	f.answered, f.receipt, f.blame, f.suspicion = true, r, w.blame(r), left.Tries.Suspicion
	if p := f.joined; p != nil {
		w.takeFlight(p, f)
		if !w.suspend(p, r) && !w.deferRefused(p, r) {
			w.pass(p, r)
		}
	} else if f.record != nil && r.Status == frame.ReceiptConfirmed {
		w.mu.After(f.record)
	}
	f.record = nil
}

// join gives a stored message the receipt of its earlier publish, now or later. It returns false if p must be sent.
func (w *Window) join(p *Item) bool {
	f := w.flights[p.Tries.Flight]
	switch {
	case f == nil, f.joined != nil: // another process made the earlier publish, or the journal has the message twice
		p.Tries.Flight = 0
		return false
	case !f.answered:
		p.stage, f.joined = stageJoined, p
		return true
	}
	w.takeFlight(p, f)
	if f.hitOutage(p) && !Suspect(p.Tries) {
		p.resent = f.receipt.Status != frame.ReceiptRefused
		return false
	}
	w.pass(p, f.receipt)
	return true
}

// hitOutage reports whether the flight has failed for a reason that p waits out, so that p is simply sent again.
func (f *flight) hitOutage(p *Item) bool {
	if f.receipt.Status == frame.ReceiptConfirmed || f.blame == BlameMessage {
		return false
	}
	refused := f.receipt.Status == frame.ReceiptRefused && f.receipt.Fault.Code != core.FaultUnavailable
	return p.Fixed || f.blame == BlameConnection || !refused
}

// takeFlight records the finished publish f, made before p was stored, as the latest try of p.
func (w *Window) takeFlight(p *Item, f *flight) {
	delete(w.flights, p.Tries.Flight)
	p.stage, p.Tries = stageQueued, stored.Tries{Suspicion: f.suspicion}
}
