// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/memory"
)

var destinationFaults = []faultKind{missing, full, slow, leaderless}

// destinations returns the queues that the hosts publish to, apart from their own.
func (c config) destinations() (queues []string) {
	add := func(applies bool, queue string) {
		if applies {
			queues = append(queues, queue)
		}
	}
	add(c.Output != "none", outputQueue)
	add(c.DeadLetters == "queue", deadQueue)
	add(c.Outbox, eventQueue)
	add(c.Outbox && c.Inbox, effectQueue)
	return queues
}

// breakDestination returns when the fault is over.
func (w *world) breakDestination(f fault) {
	if f.kind == slow {
		w.holdReceipts(f)
		return
	}
	d := w.dice.of("destination").at(int(f.at))
	answer := memory.PublishFault{
		Status: memory.PublishRefused,
		Fault:  &core.Fault{Message: string(f.kind), Transient: d.of("transient").chance(0.5)}, // transports differ
	}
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
	defer w.broker.FailPublishes(f.queue, answer)()
	time.Sleep(f.length)
}

// holdReceipts makes a queue store messages without confirming them until the fault ends.
func (w *world) holdReceipts(f fault) {
	w.mu.Lock()
	overlaps := w.slowQueues[f.queue]
	w.slowQueues[f.queue] = true
	w.mu.Unlock()
	if overlaps {
		return
	}
	release := w.broker.HoldReceipts(f.queue)
	time.Sleep(f.length)
	release()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slowQueues[f.queue] = false
}

// checkDeliveryLimit checks that no wait has used up the source's delivery limit. A real broker
// would have discarded the message. Other faults cause redeliveries that no host can prevent.
func (w *world) checkDeliveryLimit() {
	limit := w.source().MaxDeliveries
	if limit == 0 || !w.onlyWaits() {
		return
	}
	for _, m := range w.broker.All(inputQueue) {
		if m.Deliveries > limit {
			name := string(m.Payload)
			w.lockAndFail(name, fmt.Sprintf("%s was delivered %d times, and the source's limit is %d", name, m.Deliveries, limit))
		}
	}
}
