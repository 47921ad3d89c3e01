// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

// ackLinger is how long an incomplete batch waits for another ack. Batches thus fill at over ten acks a second.
const ackLinger = 100 * time.Millisecond

// BatchAcks makes acks wait until size of them can go to Settle together, without holding up the host.
// Use it if the broker bills each request. Call it before Poll. It has an effect only with
// [core.UnsettledOnTimeout].
//
// An incomplete batch is sent 100 ms after its latest ack, before any other verdict, at shutdown, and when
// no unsettled delivery is left to join it. After a crash, the messages of waiting acks are redelivered.
// The host does not learn that an ack failed, so report a lasting cause with [Subscription.Fail].
func (s *Subscription) BatchAcks(size int) { s.ackBatch = size }

func (s *Subscription) batchesAcks() bool { return s.ackBatch > 1 && s.reader.leased() }

// batchAcks queues the verdicts and sends any complete batches. If a verdict cannot be delayed, it
// queues none of them and returns false.
func (s *stream) batchAcks(ctx context.Context, session *session, vs []pluginapi.Verdict) bool {
	sub := s.current.Load()
	if sub == nil || !sub.batchesAcks() || sub.ctx.Err() != nil {
		return false
	}
	due, ok := s.buffer.joinBatch(vs, sub.ackBatch)
	s.buffer.sendAcks(ctx, session, due)
	return ok
}

// joinBatch adds vs to the unsent acks. It then removes and returns the acks that should be sent now.
func (buf *receiveBuffer) joinBatch(vs []pluginapi.Verdict, size int) (due []unsentAck, ok bool) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	l := &buf.ledger
	cannotWait := func(v pluginapi.Verdict) bool {
		e := v.Handle.(*entry)
		return v.Kind != core.VerdictAck || l.ordersKeys && !l.stillOwns(e) || e.void()
	}
	if slices.ContainsFunc(vs, cannotWait) {
		return nil, false
	}
	acks := buf.takeUnsentLocked()
	joining := l.unsettled - len(vs)
	if l.ordersKeys { // on a source that orders keys, l.unsettled includes the queued acks
		joining -= len(acks)
	}
	for _, v := range vs {
		e := v.Handle.(*entry)
		v.Handle = e.handle
		if !e.expired { // takeUnsentLocked may have expired e by dropping an earlier ack of its key
			acks = append(acks, l.deferAck(e, v))
		}
	}
	n := len(acks)
	if joining > 0 {
		n -= n % size
	}
	l.acks.unsent = acks[n:]
	monitor.Signal(buf.toFlush)
	return acks[:n], true
}

// flushIdleAcks sends an incomplete batch when no more acks arrive, and when Read's context ends.
func (s *Subscription) flushIdleAcks() {
	buf := s.reader.buffer
	// The host extends a lease when half of it has passed, so a batch may take at most a quarter to fill.
	linger := min(ackLinger, buf.caps.MaxHold/time.Duration(4*s.ackBatch))
	idle := time.NewTimer(linger)
	defer idle.Stop()
	for {
		select {
		case <-buf.toFlush:
			idle.Reset(linger)
		case <-idle.C:
			s.flushAcks(s.ctx)
		case <-s.ctx.Done():
			s.flushAcks(s.session.ctx)
			return
		}
	}
}
