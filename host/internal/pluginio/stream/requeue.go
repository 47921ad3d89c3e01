// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// DelaysFull is the blockage of a plugin that accepts no more delayed requeues, and so returns no credit.
var DelaysFull = stall.Blockage{
	Reason: "the plugin's queue of delayed retries is full, so new messages wait until retries fall due",
	Fix:    "add a journal and set retry: local (LocalRetries in Go)",
}

// redeliveryTimeout is how long after its delay a requeued message is still expected.
const redeliveryTimeout = 5 * time.Second

// requeues tracks the messages that were requeued on one stream.
//
// A plugin answers verdicts in order, except delayed requeues that do not fit in its delay queue.
// So if a requeue is still unanswered when a later request (a barrier) is answered, that queue is full.
type requeues struct {
	expected publish.Expected

	// These sets hold the delivery IDs of the delayed requeues that the plugin has not answered.
	latest   map[uint64]struct{} // queued since the last barrier request
	awaited  map[uint64]struct{} // queued before the pending barrier request; nil if none is pending
	overflow map[uint64]struct{}
}

// RetriesDue returns when the requeued messages and the endpoint's copies should have arrived,
// or zero if they all have.
func (s *Source) RetriesDue() time.Time {
	if s.conn == nil {
		return time.Time{}
	}
	due := s.conn.requeues.expected.Due()
	if copies := s.conn.Copies.Due(); copies.After(due) {
		return copies
	}
	return due
}

// DelaysFull reports whether the plugin's queue of delayed requeues is full.
func (s *Source) DelaysFull() bool { return s.conn != nil && len(s.conn.requeues.overflow) > 0 }

// arrived notes a delivery that may be a retry.
func (c *conn) arrived(i *Item, d *frame.Delivery) {
	if i.Caps.Requeue != core.RequeueNone {
		if len(d.Identity) > 0 {
			i.key = publish.FingerprintOf(d.Identity)
		} else {
			i.key = publish.FingerprintOf(d.Message.Payload)
		}
		if set := &c.requeues.expected; !set.Empty() {
			i.Requeued = set.Remove(i.key)
		}
	}
	if !c.Copies.Empty() && d.Message.Headers.Has(core.CountHeader) {
		c.Copies.Remove(publish.FingerprintOf(d.Message.Payload))
	}
}

// requeued records that the item was given a requeue verdict.
func (c *conn) requeued(i *Item, v *frame.VerdictRun) {
	c.source.expectMore()
	q := &c.requeues
	q.expected.Add(i.key, time.Now().Add(v.Delay).Add(redeliveryTimeout))
	if v.Delay > 0 && v.WantResult {
		if q.latest == nil {
			q.latest = make(map[uint64]struct{})
		}
		q.latest[i.ID] = struct{}{}
	}
}

// sendRequeueBarrier asks the plugin to confirm that it has read the latest delayed requeues, unless such a
// request is still unanswered.
func (c *conn) sendRequeueBarrier() {
	if q := &c.requeues; len(q.latest) > 0 && q.awaited == nil && c.state == connOpen {
		q.awaited, q.latest = q.latest, nil
		c.barrier(c.onRequeuesPassed)
	}
}

// onRequeuesPassed treats the requeues that the plugin has not answered as done. The plugin still holds
// those messages, and waiting for its answers could block shutdown for as long as a retry delay.
func (c *conn) onRequeuesPassed() {
	s, q := c.source, &c.requeues
	ids := slices.Sorted(maps.Keys(q.awaited))
	q.awaited = nil
	c.sendRequeueBarrier()
	for _, id := range ids {
		if c.answer(id, &frame.SettleResult{Status: frame.SettleDone}) {
			q.overflow[id] = struct{}{}
		}
	}
	if len(q.overflow) > 0 && time.Since(s.fullLogged) >= time.Minute {
		s.fullLogged = time.Now()
		c.mu.After(func() { lograte.Log(s.o.Log, slog.LevelWarn, fate.LogFull, DelaysFull.String()) })
	}
}

// answered notes the final answer to a delivery's verdict.
func (q *requeues) answered(id uint64) {
	delete(q.latest, id)
	delete(q.awaited, id)
}

// accepted records that the plugin has answered the n deliveries whose IDs start at the given one.
func (q *requeues) accepted(first, n uint64) {
	if n == 1 {
		delete(q.overflow, first)
		return
	}
	maps.DeleteFunc(q.overflow, func(id uint64, _ struct{}) bool { return id-first < n })
}

// rewound forgets the messages that a seek has voided.
func (q *requeues) rewound() {
	q.expected = publish.Expected{}
	clear(q.overflow)
}
