// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

var destinationFaults = []faultKind{missing, full, slow, leaderless}

// destinations returns the queues for which the host waits out an outage. It omits the input queue, and the
// destinations of replies and topic templates, where a failed publish uses up a retry attempt.
func (c config) destinations() (queues []string) {
	add := func(applies bool, queue string) {
		if applies {
			queues = append(queues, queue)
		}
	}
	add(c.Output == "forward" || c.Output == "publish", outputQueue)
	add(c.Output == "publish", sideQueue)
	add(c.DeadLetters == "queue", deadQueue)
	add(c.Outbox, eventQueue)
	add(c.Outbox && c.Inbox, effectQueue)
	return queues
}

// outputTimesOut reports whether a publish timeout uses up a retry attempt. That is so for a reply, and for a
// topic template without a journal.
func (c config) outputTimesOut() bool {
	return c.Output == "reply" || c.Output == "template" && c.Journal == "none"
}

// cannotWait reports whether a broken destination uses up retry attempts. That happens if the source drops
// messages when its queue is full, and the host has no journal to store them in.
func (c config) cannotWait() bool { return c.source().drops && c.Journal == "none" }

// outputOf returns the queue that a message's handler publishes or forwards to, or "".
func (c config) outputOf(name string) string {
	switch {
	case c.Output == "none":
		return ""
	case c.Output == "publish" && keyOf(name) == sideKey:
		return sideQueue
	}
	return outputQueue
}

// breakDestination makes publishes to f.queue fail or stall, and returns the function that ends the fault.
func (w *world) breakDestination(f fault) (repair func()) {
	if f.kind == slow {
		return w.delayReceipts(f.queue)
	}
	d := w.dice.of("destination").at(int(f.at))
	answer := memory.PublishFault{
		Status: memory.PublishRefused,
		Fault:  &core.Fault{Message: string(f.kind), Transient: d.of("transient").chance(0.5)}, // some real transports report these errors as transient, and some do not
	}
	answer.Only = func(m memory.Message) bool { return d.of(string(m.Payload)).at(int(w.now())).chance(f.share) }
	switch {
	case f.kind == missing:
		answer.Fault.Code = core.FaultNotFound
	case f.kind == full:
		answer.Fault.Code = core.FaultExhausted
	case d.of("refuses").chance(0.5):
		answer.Fault.Code, answer.Fault.Transient = core.FaultUnavailable, true
	default:
		answer.Fault.Code, answer.Fault.Transient = core.FaultTimeout, true
		answer.Status, answer.Applied = memory.PublishUnknown, d.of("stores").chance(0.3)
	}
	return w.breakBrokers(func(b *memory.Broker) func() { return b.FailPublishes(f.queue, answer) })
}

// delayReceipts makes a queue store messages without confirming them, until the last of its
// overlapping faults is repaired.
func (w *world) delayReceipts(queue string) (repair func()) {
	w.slowMu.Lock()
	defer w.slowMu.Unlock()
	q := w.slowQueues[queue]
	if q == nil || q.faults == 0 {
		q = &slowQueue{release: w.breakBrokers(func(b *memory.Broker) func() { return b.HoldReceipts(queue) })}
		w.slowQueues[queue] = q
	}
	q.faults++
	return func() {
		w.slowMu.Lock()
		defer w.slowMu.Unlock()
		q.faults--
		if q.faults == 0 {
			q.release()
		}
	}
}

type slowQueue struct {
	faults  int
	release func()
}

// checkDeliveryLimit checks that waiting never used up a message's delivery limit, at which a real broker
// would discard it. It skips messages whose deliveries a fault may have used up.
func (w *world) checkDeliveryLimit(x *excuses) {
	limit := w.source().MaxDeliveries
	if limit > 0 && w.source().leased {
		w.checkGivenUp(x)
		return
	}
	if limit == 0 || w.endless.Handler == hangs { // messages queued behind a hung handler also time out
		return
	}
	for _, m := range w.inputs() {
		name := nameIn(m.Payload)
		if x.mayUseUpDeliveries(w.timeInQueue(x, m.Message)) {
			continue
		}
		w.tally.add(checkDeliveries, name)
		if m.Deliveries > limit {
			w.fail(name, fmt.Sprintf("%s was delivered %d times, and the source's limit is %d", name, m.Deliveries, limit))
		}
	}
}

// timeInQueue returns the period in which a message could be redelivered. It normally ends with the message's
// last event. In two cases it ends with the broker's last verdict: a message without a handler has no events,
// and a message of an inbox batch is acked only with the whole batch.
func (w *world) timeInQueue(x *excuses, m memory.Message) span {
	name := nameIn(m.Payload)
	during := x.lives[name].whole()
	discarded := !w.byName[name].hasHandler() && !w.deadLettersUndecodable()
	inInboxBatch := w.Inbox && w.Batch > 0
	if !discarded && !inInboxBatch {
		return during
	}
	for _, v := range w.home.broker.Verdicts(inputQueue) {
		if v.Message.ID == m.ID {
			during.to = max(during.to, v.At.Sub(w.began))
		}
	}
	return during
}

// republishes returns an event for each time that a message was republished to its queue under KeepOrder.
// A message that is blocked by its key is republished without a handler run, so it has no other events.
func (w *world) republishes() (events []history.Event) {
	if w.Order != "keep" || w.Journal != "none" {
		return nil
	}
	seen := make(map[string]bool)
	for _, m := range w.inputs() {
		name := nameIn(m.Payload)
		if seen[name] {
			events = append(events, history.Event{Kind: history.Note, At: m.PublishedAt.Sub(w.began), Message: name, Text: "goes back to its queue"})
		}
		seen[name] = true
	}
	return events
}
