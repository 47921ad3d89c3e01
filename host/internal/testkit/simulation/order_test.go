// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// This file checks the order guarantees that the manual lists. Package history checks those of KeepOrder.

// checkConcurrency checks a handler call that is about to start. A process makes at most as many
// calls at a time as it has workers, and under ByKey only one for each key. The returned function
// notes the end of the call.
func (p *process) checkConcurrency(batch []delivery) (end func()) {
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	var keys []string
	for _, m := range batch {
		name := nameIn(m.Value)
		keys = append(keys, keyOf(name))
		hasKey := func(call *[]string) bool { return slices.Contains(*call, keyOf(name)) }
		if len(p.calls) >= w.Workers || w.Order != "none" && slices.ContainsFunc(p.calls, hasKey) {
			w.fail(name, fmt.Sprintf("%s started %s while its workers or its key were busy", p.name, name))
		}
	}
	p.calls = append(p.calls, &keys)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		p.calls = slices.DeleteFunc(p.calls, func(call *[]string) bool { return call == &keys })
	}
}

// orderGroupOf returns the key, partition or queue within which m must start in order, and the check that
// requires it. Both are empty if no order is promised.
func (w *world) orderGroupOf(m message) (line string, row check) {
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

// checkStartOrder checks the order of first runs only, because later messages may overtake a retry.
func (w *world) checkStartOrder(events []history.Event, x *excuses) {
	started, newest := make(map[string]bool), make(map[string]message)
	for _, e := range events {
		if e.Kind != history.Started || started[e.Message] {
			continue
		}
		started[e.Message] = true
		m := w.byName[e.Message]
		line, row := w.orderGroupOf(m)
		later := newest[line]
		if m.offset > later.offset {
			newest[line] = m
		}
		if row == "" || x.mayStartLate(m, span{m.at, e.At}) {
			continue
		}
		w.tally.add(row, e.Message)
		if m.offset < later.offset {
			w.fail(e.Message, fmt.Sprintf("%s first started after %s, which was published later", e.Message, later.name()))
		}
	}
}

// mayStartLate reports whether a fault allows later messages to start before m. A slow handler, a pause or
// an open circuit never allows that.
func (x *excuses) mayStartLate(m message, waiting span) bool {
	w, s := x.w, x.w.source()
	switch {
	case x.mayHaveTimedOut(m.name()):
		return true
	case w.Order != "keep" && x.hadFault(waiting, func(f fault) bool { return f.kind == moving }): // messages stored during a move run concurrently with newer ones
		return true
	case w.Inbox: // if the inbox transaction cannot begin, the message is retried before it has run
		return x.isDisrupted(waiting)
	case w.Order != "keep" && w.stored[m.name()] && s.MaxDeliveries > 0: // near the delivery limit, shutdown stores an unstarted message as a retry
		return x.isDisrupted(waiting)
	case s.Order != core.OrderNone, w.locksKeys():
		return false
	}
	return x.hadFault(waiting, w.reorders)
}

// reorders reports whether a fault can make an unordered source redeliver unstarted messages out of order.
func (w *world) reorders(f fault) bool {
	return f.disrupts() && (f.kind != restart || !w.source().Refunds)
}
