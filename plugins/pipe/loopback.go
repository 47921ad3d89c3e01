// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"slices"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

// Limits on the loopback messages queued for all subscriptions.
const (
	maxLoopback      = 4096
	maxLoopbackBytes = 32 << 20
)

// loopbackMessage is a published message that is queued for one of this endpoint's
// subscriptions.
type loopbackMessage struct {
	message core.Message
	purpose pluginapi.Purpose
	bytes   int
	receipt *delayedReceipt
}

// delayedReceipt is the receipt of a loopback message, which is confirmed late on
// purpose.
//
// After the input has ended, the host shuts down as soon as nothing is in flight. If
// the host got a copy's receipt before the copy's delivery, it could shut down in
// between. Each subscription therefore delays its newest receipt, which is enough to
// keep the host running. Earlier receipts are confirmed, so that the host can settle
// the original messages and give credit for their copies.
type delayedReceipt struct {
	done        func(pluginapi.Receipt)
	waitingSubs int // number of subscriptions that are still delaying the receipt
}

// dueReceipts collects receipts to confirm after stdinReader.mu is unlocked.
type dueReceipts []*delayedReceipt

func (due *dueReceipts) confirm() {
	for _, r := range *due {
		r.done(pluginapi.Confirmed())
	}
	*due = nil
}

// loopbackUsage counts the queued loopback messages.
type loopbackUsage struct{ messages, bytes int }

func (l *loopbackUsage) add(c *loopbackMessage)    { l.messages++; l.bytes += c.bytes }
func (l *loopbackUsage) remove(c *loopbackMessage) { l.messages--; l.bytes -= c.bytes }

// loopBack queues m for the subscriptions to its key, and reports whether it did. It reports false if
// there is no such subscription, or if it returns a fault. The done callback is called only for a queued
// message.
func (sr *stdinReader) loopBack(m core.Message, p pluginapi.Purpose, done func(pluginapi.Receipt)) (bool, *core.Fault) {
	var due dueReceipts
	defer due.confirm()
	sr.mu.Lock()
	defer sr.mu.Unlock()
	switch {
	case sr.abortFault != nil:
		return false, sr.abortFault
	case !sr.hasSubscriber(m.Name):
		return false, nil
	case sr.loopbackUsage.messages >= maxLoopback, sr.loopbackUsage.bytes >= maxLoopbackBytes:
		return false, &core.Fault{
			Code: core.FaultExhausted, Transient: true,
			Message: "publish: " + strconv.Itoa(sr.loopbackUsage.messages) + " loopback messages are already queued for " + m.Name,
		}
	}
	r := &delayedReceipt{done: done}
	number := sr.sequences.next(m.Name)
	for _, s := range sr.subs {
		if s.key != m.Name || s.stopped {
			continue
		}
		c := m.Clone() // clone, because the publisher may reuse m's bytes once it has the receipt
		c.Headers = envelope.SetSequence(c.Headers, strconv.AppendUint(nil, number, 10))
		l := &loopbackMessage{message: c, purpose: p, bytes: c.Size(), receipt: r}
		sr.loopbackUsage.add(l)
		s.loopbackQueue = append(s.loopbackQueue, l)
		s.delayReceipt(r, &due)
		monitor.Signal(s.wake)
	}
	return true, nil
}

// delayReceipt makes r the subscription's delayed receipt, and stops delaying the previous one.
func (s *subscription) delayReceipt(r *delayedReceipt, due *dueReceipts) {
	if s.delayedReceipt != nil {
		s.delayedReceipt.endDelay(due)
	}
	s.delayedReceipt = r
	r.waitingSubs++
}

// endDelay records that one subscription has stopped delaying r. Once no subscription delays r, it
// is added to the list of receipts to confirm.
func (r *delayedReceipt) endDelay(due *dueReceipts) {
	r.waitingSubs--
	if r.waitingSubs == 0 {
		*due = append(*due, r)
	}
}

// stopDelayingReceipt stops delaying the receipt of the subscription's newest loopback
// message. Call it when the subscription has no credit, to avoid a deadlock: the
// message needs credit to be delivered, and the host may wait for the receipt before it
// gives more.
//
// The host cannot shut down early as a result. If it gives no credit, it has either
// paused the subscription or not yet learned that the input has ended, so it keeps
// running.
func (s *subscription) stopDelayingReceipt(due *dueReceipts) {
	if s.delayedReceipt != nil {
		s.delayedReceipt.endDelay(due)
		s.delayedReceipt = nil
	}
}

// markSent records that l's delivery has been sent to the host, and stops delaying its
// receipt.
func (s *subscription) markSent(l *loopbackMessage, due *dueReceipts) {
	if s.delayedReceipt == l.receipt {
		s.delayedReceipt = nil
		l.receipt.endDelay(due)
	}
}

// orphan is a loopback message whose subscription stopped before receiving it.
type orphan struct {
	message core.Message
	purpose pluginapi.Purpose
	done    func(pluginapi.Receipt)
}

// stopAndUnlock stops queuing loopback messages for s and unlocks stdinReader.mu, which the
// caller holds. It prints the queued loopback messages, unless another subscription
// still reads their key.
func (s *subscription) stopAndUnlock() {
	i := s.stdin
	var due dueReceipts
	s.stopped = true
	for _, l := range s.sentLoopbacks {
		s.markSent(l, &due)
	}
	s.sentLoopbacks = nil
	var orphans []orphan
	for _, l := range s.loopbackQueue {
		i.loopbackUsage.remove(l)
		o := orphan{message: l.message, purpose: l.purpose, done: i.countLossIfFailed}
		if s.delayedReceipt == l.receipt {
			s.delayedReceipt = nil
			l.receipt.waitingSubs--
			if l.receipt.waitingSubs == 0 {
				o.done = l.receipt.done
			}
		}
		if !i.hasSubscriber(l.message.Name) {
			orphans = append(orphans, o)
		} else {
			o.done(pluginapi.Confirmed())
		}
	}
	s.loopbackQueue = nil
	i.mu.Unlock()
	due.confirm()
	s.conn.printOrphans(orphans)
}

// countLossIfFailed counts a loopback message as lost if printing it fails. The failure
// cannot be reported to the host, which has already received a confirmation.
func (sr *stdinReader) countLossIfFailed(r pluginapi.Receipt) {
	if r.Fault != nil {
		sr.losses.Add(1)
	}
}

// hasSubscriber reports whether a running subscription reads key.
func (sr *stdinReader) hasSubscriber(key string) bool {
	return slices.ContainsFunc(sr.subs, func(s *subscription) bool { return s.key == key && !s.stopped })
}

// printOrphans prints loopback messages that no subscription will receive.
func (c *conn) printOrphans(orphans []orphan) {
	lost := 0
	for _, o := range orphans {
		if f := c.writer.enqueue(o.message, o.purpose, o.done); f != nil {
			lost++
			o.done(pluginapi.Refused(f))
		}
	}
	if lost > 0 {
		c.log.Error("loopback messages lost: their subscription has ended and they cannot be printed",
			"key", orphans[0].message.Name, "lost", lost)
	}
	if n := len(orphans) - lost; n > 0 {
		c.log.Info("loopback messages printed to standard output: their subscription has ended",
			"key", orphans[0].message.Name, "copies", n)
	}
}
