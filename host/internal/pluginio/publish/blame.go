// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Blame says what caused a publish to fail. Only BlameMessage costs an attempt or parks an outbox
// message. The other kinds are outages, which end without any change to the message.
type Blame uint8

// The causes of a failed publish.
const (
	BlameMessage     Blame = iota // the message is too large or invalid, or the cause is unknown
	BlameDestination              // the destination is missing, full, forbidden or not answering
	BlameConnection               // the plugin is down, or has lost its broker
)

// Blame returns the cause of a failed receipt. It is the only place that decides whether a failed
// publish is an outage, for handlers, copies and the outbox alike.
func (w *Window) Blame(r frame.Receipt) Blame {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.blame(r)
}

// blame implements Blame. The lock is held.
func (w *Window) blame(r frame.Receipt) Blame {
	f := r.Fault
	if f == nil {
		return BlameMessage
	}
	switch f.Code {
	case core.FaultTooLarge, core.FaultInvalid, core.FaultUnsupported:
		return BlameMessage
	case core.FaultNotFound, core.FaultDenied, core.FaultExhausted, core.FaultConflict:
		return BlameDestination
	case core.FaultUnavailable, core.FaultTimeout:
		// The receipt of a publish that was lost in flight can precede the report of the lost link.
		lostInFlight := f.Code == core.FaultUnavailable && r.Status != frame.ReceiptRefused
		if f.Transient && (lostInFlight || w.interrupted()) {
			return BlameConnection
		}
		return BlameDestination
	}
	if f.Transient {
		return BlameDestination
	}
	return BlameMessage
}
