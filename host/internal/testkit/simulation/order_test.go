// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// This file says which rows of the manual's order table apply to a message. Package history checks them.

// orderGroupOf returns the key, partition or queue within which m must start in order, and the check that
// requires it. Both are empty if no order is promised.
func (w *world) orderGroupOf(m message) (group string, row check) {
	s := w.source()
	switch {
	case m.delay > 0, w.Replicas > 1 && !s.group && !w.locksKeys():
		return "", ""
	case w.Workers > 1 && w.Order == "none":
		return "", ""
	case w.Workers > 1, w.Order == "keep", w.locksKeys():
		return m.key, checkByKey
	case s.group:
		return m.partition, checkOneWorker
	}
	return inputQueue, checkOneWorker
}

// locksKeys reports whether the source itself keeps the order of the handler's keys.
func (c config) locksKeys() bool { return c.source().OrdersKeys && !c.NoKeyHeader }

// mayStartLate reports whether a fault allows later messages to start before m. A slow handler, a pause or
// an open circuit never allows that.
func (x *excuses) mayStartLate(name string) bool {
	w, s := x.w, x.w.source()
	waiting := span{x.lives[name].published, x.lives[name].started}
	switch {
	case x.mayHaveTimedOut(name):
		return true
	case w.Order != "keep" && x.hadFault(waiting, func(f fault) bool { return f.kind == moving }): // messages stored during a move run concurrently with newer ones
		return true
	case w.Inbox: // if the inbox transaction cannot begin, the message is retried before it has run
		return x.isDisrupted(waiting)
	case w.Order != "keep" && w.stored[name] && s.MaxDeliveries > 0: // near the delivery limit, shutdown stores an unstarted message as a retry
		return x.isDisrupted(waiting)
	case w.Order != "keep" && w.stored[name] && s.Unsettled == core.UnsettledLost: // so does a shutdown that has no time to run it
		return x.hadFault(waiting, func(f fault) bool { return f.kind == restart }) && x.isDelayedByRetries(name)
	case s.Order != core.OrderNone, w.locksKeys():
		return false
	}
	return x.hadFault(waiting, w.reorders)
}

// isDelayedByRetries reports whether retries that were older than a stored message ran for a second while that
// message waited. Only then may new messages overtake one that a shutdown has stored.
func (x *excuses) isDelayedByRetries(name string) bool {
	l := x.lives[name]
	var delay time.Duration
	for _, runs := range x.w.attempts {
		for i := 1; i < len(runs); i++ {
			before, retry := runs[i-1], runs[i]
			if before.retried && before.to <= l.stored && l.stored <= retry.from && retry.from <= l.started {
				delay += retry.to - retry.from
			}
		}
	}
	return delay >= time.Second
}

// reorders reports whether a fault can make an unordered source redeliver unstarted messages out of order.
func (w *world) reorders(f fault) bool {
	return f.disrupts() && (f.kind != restart || !w.source().Refunds)
}
