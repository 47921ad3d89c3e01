// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"context"
	"io"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// subscription reads one stream key. The intake's mutex guards its fields.
type subscription struct {
	conn   *conn
	intake *intake
	key    string
	wake   chan struct{} // wakes Receive

	receiving bool // a Receive call is in progress
	room      pluginapi.Room
	queue     []queuedLine
	bytes     int
	out       []pluginapi.Delivery // the last batch; reused
	caughtUp  bool                 // CaughtUp was reported and nothing has been delivered since

	looped     []*loopMessage
	lastLooped []*loopMessage // loopback messages in the last batch; sent to the host by the next Receive
	held       *heldReceipt   // the receipt that this subscription holds back
	stopped    bool           // loopback messages are printed instead of queued
}

// queuedLine is a line that has been read but not yet delivered.
type queuedLine struct {
	delivery pluginapi.Delivery
	bytes    int
}

// wants reports whether a is for this subscription.
func (s *subscription) wants(a *parsedLine) bool {
	return !a.skip && a.report == nil && (a.key == "" || a.key == s.key)
}

func (s *subscription) full() bool {
	return len(s.queue) >= maxQueued && len(s.queue) >= s.room.Messages || s.bytes >= maxQueuedBytes
}

// enqueue queues a line. It clones the message if another subscription has it too.
func (s *subscription) enqueue(a *parsedLine, shared bool) {
	d := a.delivery
	if shared {
		d.Message = d.Message.Clone()
	}
	if d.Message.Name == "" {
		d.Message.Name = s.key
	}
	s.queue = append(s.queue, queuedLine{delivery: d, bytes: a.size})
	s.bytes += a.size
}

func (s *subscription) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Profiles returns one profile, without acks.
func (s *subscription) Profiles() []core.Capabilities {
	return []core.Capabilities{s.conn.endpoint.capabilities(s.key)}
}

// Receive returns loopback messages and input lines. While it waits, the reader reads
// as many lines as room allows.
func (s *subscription) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	i := s.intake
	var due dueReceipts
	i.mu.Lock()
	s.beginReceive(&due)
	for {
		b, err := s.nextBatch(room)
		if err != nil || !empty(&b) || ctx.Err() != nil {
			if err == nil && empty(&b) {
				err = context.Cause(ctx)
			}
			s.receiving, s.room = false, pluginapi.Room{}
			i.mu.Unlock()
			due.confirm()
			return b, err
		}
		s.room = room
		if !hasCredit(room) {
			s.releaseReceipt(&due)
		}
		i.wakeReader()
		i.mu.Unlock()
		due.confirm()
		select {
		case <-s.wake:
		case <-ctx.Done():
		}
		i.mu.Lock()
	}
}

// beginReceive starts a Receive call. By then the previous batch has been sent to the
// host.
func (s *subscription) beginReceive(due *dueReceipts) {
	s.receiving = true
	for _, l := range s.lastLooped {
		s.markSent(l, due)
	}
	s.lastLooped = s.lastLooped[:0]
}

// hasCredit reports whether room allows at least one message.
func hasCredit(room pluginapi.Room) bool { return room.Messages > 0 && room.Bytes > 0 }

func empty(b *pluginapi.Batch) bool {
	return len(b.Reports)+len(b.Deliveries) == 0 && !b.CaughtUp
}

// nextBatch builds a batch from the queued messages, loopback messages first.
func (s *subscription) nextBatch(room pluginapi.Room) (b pluginapi.Batch, err error) {
	i := s.intake
	if i.abortFault != nil {
		return b, i.abortFault
	}
	if len(i.reports) > 0 {
		b.Reports, i.reports = i.reports, nil
		i.wakeReader()
	}
	s.out = s.out[:0]
	var taken int64
	more := func() bool { return len(s.out) < room.Messages && taken < room.Bytes }
	for len(s.looped) > 0 && more() {
		l := s.looped[0]
		s.looped = slices.Delete(s.looped, 0, 1)
		i.loopback.remove(l)
		s.lastLooped = append(s.lastLooped, l)
		s.out = append(s.out, pluginapi.Delivery{Handle: l, Message: l.message})
		taken += int64(l.bytes)
	}
	n := 0
	for n < len(s.queue) && more() {
		s.out = append(s.out, s.queue[n].delivery)
		taken += int64(s.queue[n].bytes)
		s.bytes -= s.queue[n].bytes
		n++
	}
	s.queue = slices.Delete(s.queue, 0, n)
	if len(s.out) > 0 {
		b.Deliveries, s.caughtUp = s.out, false
		i.wakeReader()
	}
	if !i.inputEnded || len(s.queue)+len(s.looped) > 0 {
		return b, nil
	}
	switch {
	case i.settings.Loopback && i.readFault == nil:
		if !more() {
			break // without credit, a new copy could not be delivered at once
		}
		b.CaughtUp = !s.caughtUp
		s.caughtUp = true
	case !empty(&b):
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

// Release confirms the held receipts of loopback messages that the host has handled.
func (s *subscription) Release(handles []any) {
	var due dueReceipts
	s.intake.mu.Lock()
	for _, h := range handles {
		if l, ok := h.(*loopMessage); ok {
			s.markSent(l, &due)
		}
	}
	s.intake.mu.Unlock()
	due.confirm()
}

// StopIntake ends loopback to this subscription. Queued and future loopback messages
// are printed instead.
func (s *subscription) StopIntake() {
	s.intake.mu.Lock()
	s.intake.wakeReader()
	s.stopAndUnlock() // unlocks
}

// Close ends the subscription and prints its queued loopback messages.
func (s *subscription) Close(context.Context) error {
	i := s.intake
	i.mu.Lock()
	i.subs = slices.DeleteFunc(i.subs, func(o *subscription) bool { return o == s })
	i.countLost(len(s.queue))
	s.queue, s.bytes = nil, 0
	i.wakeReader()
	s.stopAndUnlock() // unlocks
	return nil
}
