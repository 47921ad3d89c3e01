// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"context"
	"io"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

// subscription receives the lines that have one stream key. The mutex of the [stdinReader],
// which reads standard input for all subscriptions, guards its fields.
type subscription struct {
	conn  *conn
	stdin *stdinReader
	id    uint32 // the ID of the registration
	key   string
	wake  chan struct{} // wakes Receive

	receiving   bool // a Receive call is in progress
	room        pluginapi.Room
	queue       []queuedLine
	queuedBytes int
	deliveries  []pluginapi.Delivery // the last batch; the next one reuses the slice
	caughtUp    bool                 // the host was told that the input has ended, and nothing has been delivered since

	loopbackQueue  []*loopbackMessage
	sentLoopbacks  []*loopbackMessage // the last batch's loopback messages, which count as sent at the next Receive
	delayedReceipt *delayedReceipt    // the receipt that stays unconfirmed until its message reaches the host; may be nil
	stopped        bool               // the subscription has stopped and accepts no more loopback messages
}

// queuedLine is a line that has been read but not yet delivered.
type queuedLine struct {
	delivery pluginapi.Delivery
	bytes    int
}

// wants reports whether inputLine is for this subscription. An undecodable line goes only to the
// first subscription that matches, so that it makes one dead letter.
func (s *subscription) wants(inputLine *parsedLine) bool {
	matches := func(o *subscription) bool { return inputLine.key == "" || inputLine.key == o.key }
	if !matches(s) {
		return false
	}
	subs := s.stdin.subs
	return inputLine.delivery.Undecodable == nil || s == subs[slices.IndexFunc(subs, matches)]
}

func (s *subscription) full() bool {
	return len(s.queue) >= maxQueued && len(s.queue) >= s.room.Messages || s.queuedBytes >= maxQueuedBytes
}

// enqueue queues a line. It clones the message if another subscription has it too.
func (s *subscription) enqueue(inputLine *parsedLine, shared bool) {
	d := inputLine.delivery
	if shared {
		d.Message = d.Message.Clone()
	}
	if d.Message.Name == "" {
		d.Message.Name = s.key
	}
	s.queue = append(s.queue, queuedLine{delivery: d, bytes: inputLine.size})
	s.queuedBytes += inputLine.size
}

// Profiles returns one profile, without acks.
func (s *subscription) Profiles() []core.Capabilities {
	return []core.Capabilities{s.conn.endpoint.capabilities(s.key)}
}

// Receive returns input lines and messages published to this key (see
// [loopbackMessage]). While it waits, the stdin reader reads as many lines as the room
// allows.
func (s *subscription) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	i := s.stdin
	var due dueReceipts
	i.mu.Lock()
	s.beginReceive(&due)
	for {
		b, err := s.nextBatch(room)
		if err != nil || !isEmptyBatch(&b) || ctx.Err() != nil {
			if err == nil && isEmptyBatch(&b) {
				err = context.Cause(ctx)
			}
			s.receiving, s.room = false, pluginapi.Room{}
			i.mu.Unlock()
			due.confirm()
			return b, err
		}
		s.room = room
		if !hasCredit(room) {
			s.stopDelayingReceipt(&due)
		}
		monitor.Signal(i.wake)
		i.mu.Unlock()
		due.confirm()
		select {
		case <-s.wake:
		case <-ctx.Done():
		}
		i.mu.Lock()
	}
}

// beginReceive starts a Receive call. The host has the previous batch by now, so the receipts of that
// batch's loopback messages are added to the list of receipts to confirm.
func (s *subscription) beginReceive(due *dueReceipts) {
	s.receiving = true
	for _, l := range s.sentLoopbacks {
		s.markSent(l, due)
	}
	s.sentLoopbacks = s.sentLoopbacks[:0]
}

// hasCredit reports whether room allows at least one message.
func hasCredit(room pluginapi.Room) bool { return room.Messages > 0 && room.Bytes > 0 }

func isEmptyBatch(b *pluginapi.Batch) bool {
	return len(b.Deliveries) == 0 && !b.CaughtUp
}

// nextBatch builds a batch from the queued messages, loopback messages first.
func (s *subscription) nextBatch(room pluginapi.Room) (b pluginapi.Batch, err error) {
	i := s.stdin
	if i.abortFault != nil {
		return b, i.abortFault
	}
	s.deliveries = s.deliveries[:0]
	var taken int64
	more := func() bool { return len(s.deliveries) < room.Messages && taken < room.Bytes }
	for len(s.loopbackQueue) > 0 && more() {
		l := s.loopbackQueue[0]
		s.loopbackQueue = slices.Delete(s.loopbackQueue, 0, 1)
		i.loopbackUsage.remove(l)
		s.sentLoopbacks = append(s.sentLoopbacks, l)
		s.deliveries = append(s.deliveries, pluginapi.Delivery{Handle: l, Message: l.message})
		taken += int64(l.bytes)
	}
	n := 0
	for n < len(s.queue) && more() {
		s.deliveries = append(s.deliveries, s.queue[n].delivery)
		taken += int64(s.queue[n].bytes)
		s.queuedBytes -= s.queue[n].bytes
		n++
	}
	s.queue = slices.Delete(s.queue, 0, n)
	if len(s.deliveries) > 0 {
		b.Deliveries, s.caughtUp = s.deliveries, false
		monitor.Signal(i.wake)
	}
	if !i.inputEnded || len(s.queue)+len(s.loopbackQueue) > 0 {
		return b, nil
	}
	switch {
	case i.settings.Loopback && i.readFault == nil && !i.draining:
		if !more() {
			break // a retry copy may still need credit, so delay CaughtUp; see stopDelayingReceipt
		}
		b.CaughtUp = !s.caughtUp
		s.caughtUp = true
	case !isEmptyBatch(&b):
	case i.readFault != nil:
		return b, i.readFault
	default:
		return b, io.EOF
	}
	return b, nil
}

// Settle reports every verdict as unsupported, because pipes have no acks.
func (s *subscription) Settle(_ context.Context, vs []pluginapi.Verdict) []pluginapi.Result {
	return slices.Repeat([]pluginapi.Result{{Status: pluginapi.ResultUnsupported}}, len(vs))
}

// Release confirms the delayed receipts of loopback messages that the host has handled.
func (s *subscription) Release(handles []any) {
	var due dueReceipts
	s.stdin.mu.Lock()
	for _, h := range handles {
		if l, ok := h.(*loopbackMessage); ok {
			s.markSent(l, &due)
		}
	}
	s.stdin.mu.Unlock()
	due.confirm()
}

// Drain delivers the rest of the input, until it ends or is idle.
func (s *subscription) Drain() { s.stdin.drain() }

// StopIntake ends loopback to this subscription. Queued and future loopback messages
// are printed instead.
func (s *subscription) StopIntake() {
	s.stdin.mu.Lock()
	monitor.Signal(s.stdin.wake)
	s.stopAndUnlock()
}

// Close ends the subscription and prints its queued loopback messages.
func (s *subscription) Close(context.Context) error {
	i := s.stdin
	i.mu.Lock()
	i.subs = slices.DeleteFunc(i.subs, func(o *subscription) bool { return o == s })
	i.countLost(len(s.queue))
	s.queue, s.queuedBytes = nil, 0
	monitor.Signal(i.wake)
	s.stopAndUnlock()
	return nil
}
