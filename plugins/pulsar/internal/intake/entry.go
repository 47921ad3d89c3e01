// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"container/list"
	"slices"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

type entryID struct{ ledger, entry int64 }

// entry is a single message or a batch. The broker stores, redelivers and counts it as a unit.
type entry struct {
	lane  *Lane
	id    entryID
	epoch int // the value of Lane.epoch when the entry arrived
	slots []slot
	live  int // the number of unfinished deliveries
	busy  int // the number of deliveries that are queued or being handled

	retried   bool        // the entry has been retried, so the broker has a redelivery count for it
	nacked    bool        // a nack was sent, and the entry has not been redelivered yet
	nackTimer *time.Timer // runs while a nack waits for the entry's other deliveries to be settled

	scheduled bool // the entry is in Lane.acks
	sending   bool // the entry's acks were sent and await confirmation
	deferred  bool // the entry's acks are held back until the rest of the batch is acked
	behind    bool // the entry's acks are held back until an earlier batch is acked

	// Used only with Config.Cumulative.
	unfinished *list.Element // the entry's element in cumulativeAcks.unfinished
	ackAlone   bool          // ack the entry individually, because a cumulative ack may never cover it

	remembered *list.Element // the entry's element in Lane.remembered
	expires    time.Time
}

// slot is one message of an entry.
type slot struct {
	id      lib.MessageID // the message's ID in its latest delivery; nil if the broker left it out because it was acked
	current *delivery
	acked   bool
}

func (e *entry) slot(id lib.MessageID) *slot { return &e.slots[max(id.BatchIdx(), 0)] }

// scheduleNack asks for a redelivery once the rest of the batch is settled. Each nack
// raises the whole batch's count, so separate nacks would use up its attempts.
func (e *entry) scheduleNack(id lib.MessageID) {
	in := e.lane.in
	if e.busy == 0 {
		e.nack(id)
	} else if e.nackTimer == nil {
		e.nackTimer = time.AfterFunc(in.config.BatchWait, func() {
			in.mu.Lock()
			defer in.mu.Unlock()
			if e.nackTimer != nil {
				e.nack(id)
			}
		})
	}
}

func (e *entry) nack(id lib.MessageID) {
	e.cancelNack()
	if !e.nacked {
		e.nacked = true
		e.lane.broker.Nack(id)
		e.lane.order.advance()
	}
}

func (e *entry) cancelNack() {
	if e.nackTimer != nil {
		e.nackTimer.Stop()
		e.nackTimer = nil
	}
}

// complete reports whether every message that arrived is acked.
func (e *entry) complete() bool {
	return !slices.ContainsFunc(e.slots, func(s slot) bool { return s.id != nil && !s.acked })
}

// appendAcks appends the ids to send for the entry's acked messages.
func (e *entry) appendAcks(ids []lib.MessageID) []lib.MessageID {
	// Defer a partial ack, because it resets the broker's count and gives a failing message extra attempts.
	// With KeepOrder this does not matter, because the host counts the attempts.
	e.deferred = e.retried && !e.complete() && !e.lane.in.config.KeepOrder
	if e.deferred {
		return ids
	}
	if len(e.slots) > 1 && !slices.ContainsFunc(e.slots, func(s slot) bool { return !s.acked }) {
		// The library does not combine a batch's acks across redeliveries, so ack the whole entry.
		return append(ids, lib.NewMessageID(e.id.ledger, e.id.entry, -1, 0))
	}
	for _, s := range e.slots {
		if s.acked && s.id != nil {
			ids = append(ids, s.id)
		}
	}
	return ids
}
