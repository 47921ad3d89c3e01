// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// A message can break its connection or crash its plugin, so it must not be resent forever. Each time it is
// lost in flight, its suspicion score grows, unless the connection is known to break for other reasons.
const (
	strongLoss   = 4 // added if the connection had confirmed nothing
	weakLoss     = 1 // added if the connection had confirmed other publishes
	maxSuspicion = 4 * strongLoss
	// If a publish with a score >= clearsOthers is confirmed, the connection must be breaking for other reasons.
	// A harmful message also causes the loss of other publishes, but rarely the same one twice.
	clearsOthers = strongLoss + weakLoss
)

// Suspect reports whether a publish was in flight during so many lost connections that it counts as their cause.
func Suspect(t stored.Tries) bool { return t.Suspicion >= maxSuspicion }

// countLoss updates the suspicion scores after the receipt of a sent publish. The lock is held.
func (w *Window) countLoss(p *Item, r frame.Receipt) {
	o := &w.outage
	switch {
	case r.Status == frame.ReceiptConfirmed && p.Tries.Suspicion >= clearsOthers:
		o.lossWeight = 0
	case r.Status == frame.ReceiptConfirmed:
		o.lossWeight = min(o.lossWeight, weakLoss)
	case r.Status != frame.ReceiptRefused && w.blame(r) == BlameConnection && p.connected:
		p.Tries.Suspicion += o.lossWeight
	}
}
