// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"slices"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

// Limits on the loopback messages queued for all subscriptions.
const (
	maxLoopback      = 4096
	maxLoopbackBytes = 32 << 20
)

// loopMessage is a published message that is queued for one of this endpoint's
// subscriptions.
type loopMessage struct {
	message core.Message
	purpose pluginapi.Purpose
	bytes   int
	receipt *heldReceipt
}

// heldReceipt is the delayed receipt of a loopback message.
//
// After the input has ended, the host shuts down as soon as nothing is in flight. If
// the host got a copy's receipt before the copy's delivery, it could shut down in
// between. Each subscription therefore holds back its newest receipt, which is enough
// to keep the host running. Earlier receipts are confirmed, so that the host can settle
// the original messages and give credit for their copies.
type heldReceipt struct {
	done    func(pluginapi.Receipt)
	holders int // number of subscriptions that are holding the receipt back
}

// dueReceipts collects receipts to confirm after the intake is unlocked.
type dueReceipts []*heldReceipt

func (due *dueReceipts) confirm() {
	for _, r := range *due {
		r.done(pluginapi.Confirmed())
	}
	*due = nil
}

// loopbackUsage counts the queued loopback messages.
type loopbackUsage struct{ messages, bytes int }

func (l *loopbackUsage) add(c *loopMessage)    { l.messages++; l.bytes += c.bytes }
func (l *loopbackUsage) remove(c *loopMessage) { l.messages--; l.bytes -= c.bytes }

// loopBack queues m for the subscriptions that read its key. It reports false if there
// are none or if it returns a fault. done is called only if it reports true.
func (i *intake) loopBack(m core.Message, p pluginapi.Purpose, done func(pluginapi.Receipt)) (bool, *core.Fault) {
	var due dueReceipts
	defer due.confirm()
	i.mu.Lock()
	defer i.mu.Unlock()
	switch {
	case i.abortFault != nil:
		return false, i.abortFault
	case !i.hasReceiver(m.Name):
		return false, nil
	case i.loopback.messages >= maxLoopback, i.loopback.bytes >= maxLoopbackBytes:
		return false, &core.Fault{
			Code: core.FaultExhausted, Transient: true,
			Message: "publish: " + strconv.Itoa(i.loopback.messages) + " loopback messages are already queued for " + m.Name,
		}
	}
	r := &heldReceipt{done: done}
	number := i.sequences.next(m.Name)
	for _, s := range i.subs {
		if s.key != m.Name || s.stopped {
			continue
		}
		c := m.Clone() // the publisher may reuse m's bytes once it has the receipt
		c.Headers = envelope.SetSequence(c.Headers, strconv.AppendUint(nil, number, 10))
		l := &loopMessage{message: c, purpose: p, bytes: c.Size(), receipt: r}
		i.loopback.add(l)
		s.loopQueue = append(s.loopQueue, l)
		s.holdReceipt(r, &due)
		s.signal()
	}
	return true, nil
}

// holdReceipt holds back r and releases the receipt that was held before.
func (s *subscription) holdReceipt(r *heldReceipt, due *dueReceipts) {
	if s.heldBack != nil {
		s.heldBack.release(due)
	}
	s.heldBack = r
	r.holders++
}

func (r *heldReceipt) release(due *dueReceipts) {
	if r.holders--; r.holders == 0 {
		*due = append(*due, r)
	}
}

// releaseReceipt releases the held receipt. Call it when the subscription has no
// credit, because holding the receipt could then deadlock: the copy's delivery needs
// credit, and the deliveries that use up the credit may be waiting for this receipt.
//
// The host will not shut down early. If it gives no credit, it has either paused the
// subscription or not yet been sent CaughtUp.
func (s *subscription) releaseReceipt(due *dueReceipts) {
	if s.heldBack != nil {
		s.heldBack.release(due)
		s.heldBack = nil
	}
}

// markSent records that l's delivery has been sent to the host, so its receipt can
// follow.
func (s *subscription) markSent(l *loopMessage, due *dueReceipts) {
	if s.heldBack == l.receipt {
		s.heldBack = nil
		l.receipt.release(due)
	}
}

// orphan is a loopback message whose subscription stopped before receiving it.
type orphan struct {
	message core.Message
	purpose pluginapi.Purpose
	done    func(pluginapi.Receipt)
}

// stopAndUnlock stops loopback to s and unlocks the intake. It prints the queued
// loopback messages, unless another subscription still reads their key.
func (s *subscription) stopAndUnlock() {
	i := s.intake
	var due dueReceipts
	s.stopped = true
	for _, l := range s.loopInLastBatch {
		s.markSent(l, &due)
	}
	s.loopInLastBatch = nil
	var orphans []orphan
	for _, l := range s.loopQueue {
		i.loopback.remove(l)
		o := orphan{message: l.message, purpose: l.purpose, done: i.countRefusal}
		if s.heldBack == l.receipt {
			s.heldBack = nil
			if l.receipt.holders--; l.receipt.holders == 0 {
				o.done = l.receipt.done
			}
		}
		if !i.hasReceiver(l.message.Name) {
			orphans = append(orphans, o)
		} else {
			o.done(pluginapi.Confirmed())
		}
	}
	s.loopQueue = nil
	i.mu.Unlock()
	due.confirm()
	s.conn.printOrphans(orphans)
}

// countRefusal counts a loopback message as lost if printing it fails. The failure
// cannot be reported to the host, which has already received a confirmation.
func (i *intake) countRefusal(r pluginapi.Receipt) {
	if r.Fault != nil {
		i.losses.Add(1)
	}
}

// hasReceiver reports whether a running subscription reads key.
func (i *intake) hasReceiver(key string) bool {
	return slices.ContainsFunc(i.subs, func(s *subscription) bool { return s.key == key && !s.stopped })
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
