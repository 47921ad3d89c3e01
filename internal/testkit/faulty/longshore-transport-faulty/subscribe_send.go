// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"math"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

const (
	frameMessages = 256
	frameBytes    = 128 << 10
)

// sendLoop sends results, deliveries and Ended. It returns when the stream fails, or
// the host has half-closed and nothing is left to send.
func (s *subscription) sendLoop() error {
	for {
		out, err := s.nextResponses()
		if err != nil || out == nil {
			return err
		}
		for _, m := range out {
			if err := s.stream.SendMsg(m); err != nil {
				return err
			}
		}
	}
}

// nextResponses waits for responses to send. Queued responses go before new deliveries,
// which keeps events in order. It returns nil, nil when the stream is done.
func (s *subscription) nextResponses() ([]*pb.SubscribeResponse, error) {
	s.q.mu.Lock()
	defer s.q.mu.Unlock()
	for {
		receiving := s.canDeliver()
		if !s.stopped {
			s.rewind()
		}
		if len(s.deferredVerdicts) > 0 && (!receiving || s.halfClosed) {
			runs := s.deferredVerdicts
			s.deferredVerdicts = nil
			s.settle(runs)
		}
		if s.err != nil {
			return nil, s.err
		}
		if len(s.outbox) > 0 {
			out := s.outbox
			s.outbox = nil
			return out, nil
		}
		if receiving {
			if frame := s.nextFrame(); frame != nil {
				if runs := s.deferredVerdicts; runs != nil { // DefersVerdicts: a message has arrived, so apply them now
					s.deferredVerdicts = nil
					s.settle(runs)
				}
				if s.behavior.AlwaysCaughtUp {
					return []*pb.SubscribeResponse{frame, {Part: &pb.SubscribeResponse_CaughtUp{CaughtUp: &pb.CaughtUp{}}}}, nil
				}
				return []*pb.SubscribeResponse{frame}, nil
			}
		}
		if s.stopped && !s.ended {
			var f *pb.Fault
			if s.behavior.EndedFault {
				f = fault(unavailable, "receive: it was stopped")
			}
			s.endDeliveries(f)
			continue
		}
		if s.halfClosed {
			return nil, nil
		}
		if receiving {
			s.p.idleSubs.Add(1)
		}
		s.q.changed.Wait()
		if receiving {
			s.p.idleSubs.Add(-1)
		}
	}
}

// endDeliveries stops deliveries and queues Ended. The caller holds the queue's lock.
func (s *subscription) endDeliveries(f *pb.Fault) {
	s.stopped, s.ended = true, true
	if !s.behavior.NoEnded {
		s.outbox = append(s.outbox, &pb.SubscribeResponse{Part: &pb.SubscribeResponse_Ended{Ended: &pb.Ended{Fault: f}}})
	}
	if s.behavior.SendsAfterStop { // make one up, because the queue may be empty until the host half-closes
		late := &pb.Deliveries{Items: []*pb.Delivery{{Id: s.nextID, Name: s.q.name, Attempt: 1}}}
		s.outbox = append(s.outbox, &pb.SubscribeResponse{Part: &pb.SubscribeResponse_Deliveries{Deliveries: late}})
	}
}

func (s *subscription) canDeliver() bool {
	return !s.stopped && !s.member.joining && s.hasCredit(0, 0)
}

// hasCredit reports whether credit would remain after sending the given numbers of messages and bytes.
func (s *subscription) hasCredit(messages int, bytes uint64) bool {
	w := s.window
	if w == nil {
		if !s.behavior.SendsBeforeCredit || s.nextID > 1 {
			return false
		}
		w = &pb.Credit{Messages: 1, Bytes: math.MaxInt64}
	}
	if s.behavior.StrictByteCredit {
		if size, ok := s.q.peek(); ok && s.bytesInFlight+bytes+size > w.GetBytes() {
			return false
		}
	}
	return s.messagesInFlight+uint64(messages) < w.GetMessages() && s.bytesInFlight+bytes < w.GetBytes()
}

// nextFrame takes as many ready messages as fit into a frame and the window. It returns
// nil if none do. The caller holds the queue's lock.
func (s *subscription) nextFrame() *pb.SubscribeResponse {
	limit := frameMessages
	if s.behavior.FrameSize > 0 {
		limit = s.behavior.FrameSize
		if s.waitingForBatch(limit) {
			return nil
		}
	}
	var taken []*entry
	bytes := uint64(0)
	for len(taken) < limit && s.hasCredit(len(taken), bytes) {
		size, ok := s.q.peek()
		if !ok || len(taken) > 0 && bytes+size > frameBytes {
			break
		}
		e := s.q.pop(s.behavior.Reorders)
		taken = append(taken, e)
		bytes += e.size
	}
	if len(taken) == 0 {
		return nil
	}
	if err := s.q.recordDeliveries(taken); err != nil {
		s.endDeliveries(transientFault(unavailable, "receive: write the journal: %v", err))
		return nil
	}
	ds := &pb.Deliveries{}
	for _, e := range taken {
		ds.Items = append(ds.Items, s.deliver(e))
	}
	return &pb.SubscribeResponse{Part: &pb.SubscribeResponse_Deliveries{Deliveries: ds}}
}

func (s *subscription) deliver(e *entry) *pb.Delivery {
	id := s.nextID
	if s.behavior.ID != nil {
		id = s.behavior.ID(id, len(s.unsettled))
	}
	s.nextID = id + 1
	s.unsettled[id] = e
	s.messagesInFlight++
	s.bytesInFlight += e.size
	s.startLease(id, e)
	d := &pb.Delivery{
		Id: id, Name: s.q.name, Headers: e.message.GetHeaders(), Payload: e.message.GetPayload(),
		Attempt: e.deliveryCount, Identity: e.identity, PublishedAt: e.storedAt,
	}
	if s.behavior.Attempt != nil {
		d.Attempt = s.behavior.Attempt(d.GetAttempt())
	}
	if s.behavior.Deliver != nil {
		s.behavior.Deliver(d)
	}
	return d
}

// waitingForBatch reports whether to wait for n ready messages, so that the FrameSize
// defect can fill an oversized frame.
func (s *subscription) waitingForBatch(n int) bool {
	const linger = 100 * time.Millisecond
	if len(s.q.ready.entries) >= n || time.Since(s.q.lastReadyAt) >= linger {
		return false
	}
	time.AfterFunc(linger, s.q.changed.Broadcast)
	return true
}
