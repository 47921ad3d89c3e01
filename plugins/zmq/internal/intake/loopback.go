// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// Limits on the loopback queue. Retry copies and dead letters get more room, because
// refusing one could lose a message that was already received. The application can
// retry its own publishes later.
const (
	maxPublished      = 65_536
	maxPublishedBytes = 64 << 20
	maxCopies         = 262_144
	maxCopiesBytes    = 512 << 20
)

// Once the loopback queue holds this many application messages or bytes, they are
// delivered before messages from peers. Peers can wait, but publishes are refused once
// the queue is full.
const (
	priorityPublished      = maxPublished / 8
	priorityPublishedBytes = maxPublishedBytes / 8
)

// Retry copies are delivered first. After a run of copies, one other message is let through, so that a
// subscription whose copies keep failing still gets new messages. The length of that run is streakPerCopy
// times the number of queued copies, and at least minCopyStreak.
//
// Each new message can fail and add a copy. To bound the queue, no other messages are let through
// once the copies reach yieldMaxCopies or yieldMaxBytes.
const (
	minCopyStreak  = 16
	streakPerCopy  = 4
	yieldMaxCopies = 4096
	yieldMaxBytes  = 16 << 20
)

// loopback queues the messages that the endpoint publishes to its own subscription.
// Copies are delivered first. Application messages take turns with the peers, using a
// placeholder feed on the ready list.
type loopback struct {
	copies      fifo
	published   fifo
	feed        *feed
	onReadyList bool // the loopback queue is on the Intake's ready list
}

// PublishLoopback queues a clone of m for this subscription. It never blocks. It
// returns a transient fault if the queue is full, and a permanent one after Stop. The
// queue holds 65,536 application messages or 64 MiB, plus 262,144 copies and dead
// letters or 512 MiB.
func (in *Intake) PublishLoopback(m core.Message, p pluginapi.Purpose) *core.Fault {
	isCopy := p == pluginapi.PurposeRetry || p == pluginapi.PurposeDeadLetter
	in.mu.Lock()
	f := in.checkLoopback(&m, isCopy)
	in.mu.Unlock()
	if f != nil {
		return f
	}
	c := m.Clone()
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopped { // Stop ran while m was being cloned
		return in.checkLoopback(&m, isCopy)
	}
	if isCopy {
		in.loopback.copies.push(c)
	} else {
		in.loopback.published.push(c)
		in.markLoopbackReady()
	}
	monitor.Signal(in.wake)
	return nil
}

// checkLoopback returns a fault if m cannot be queued. in.mu must be held.
func (in *Intake) checkLoopback(m *core.Message, isCopy bool) *core.Fault {
	q, messages, bytes := &in.loopback.published, maxPublished, int64(maxPublishedBytes)
	if isCopy {
		q, messages, bytes = &in.loopback.copies, maxCopies, maxCopiesBytes
	}
	switch {
	case in.stopped:
		return fault.Permanent(core.FaultClosed, "%s: its only reader, subscription %s, has stopped", fault.PublishTo(m.Name), in.opts.Name)
	case !q.fits(messages, bytes):
		return fault.Transient(core.FaultExhausted, "publish more slowly, or give the subscription more workers",
			"%s: the subscription's queue is full (%d messages, %d bytes)", fault.PublishTo(m.Name), q.len(), q.bytes)
	}
	return nil
}

// markLoopbackReady puts the loopback feed on the ready list if application messages
// are queued. in.mu must be held.
func (in *Intake) markLoopbackReady() {
	if !in.loopback.onReadyList && in.loopback.published.len() > 0 {
		in.loopback.onReadyList = true
		in.ready.push(in.loopback.feed)
	}
}

// hasPriority reports whether application messages go before those from peers.
func (l *loopback) hasPriority() bool {
	return l.published.len() >= priorityPublished || l.published.bytes >= priorityPublishedBytes
}

// shouldYield reports whether copies should yield to one other message. streak is the
// number of consecutive loopback deliveries so far.
func (l *loopback) shouldYield(streak int) bool {
	n := l.copies.len()
	return n < yieldMaxCopies && l.copies.bytes < yieldMaxBytes && streak >= max(minCopyStreak, streakPerCopy*n)
}

// fifo is a queue of messages; the zero value is empty.
type fifo struct {
	items []core.Message
	head  int
	bytes int64 // total queuedSize of the messages
}

func (q *fifo) len() int { return len(q.items) - q.head }

// fits reports whether the queue is below both limits. The next message may still push the queue
// over the byte limit.
func (q *fifo) fits(messages int, bytes int64) bool { return q.len() < messages && q.bytes < bytes }

func (q *fifo) push(m core.Message) {
	if q.head > len(q.items)/2 && len(q.items) == cap(q.items) {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items, q.head = q.items[:n], 0
	}
	q.items = append(q.items, m)
	q.bytes += queuedSize(&m)
}

// maxIdleCapacity is the largest capacity that an empty fifo keeps.
const maxIdleCapacity = 4096

func (q *fifo) pop() core.Message {
	m := q.items[q.head]
	q.items[q.head] = core.Message{}
	q.head++
	q.bytes -= queuedSize(&m)
	if q.head == len(q.items) {
		q.items, q.head = q.items[:0], 0
		if cap(q.items) > maxIdleCapacity {
			q.items = nil
		}
	}
	return m
}

// queuedSize returns the size of m for the queue's byte limit.
func queuedSize(m *core.Message) int64 { return int64(m.Size() + len(m.Name) + messageOverhead) }
