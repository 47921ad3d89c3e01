// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"errors"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// applyVerdict applies one verdict. Any verdict except EXTEND ends the delivery and
// returns its credit, even if it fails. The caller holds the queue's lock.
func (s *subscription) applyVerdict(id uint64, run *pb.VerdictRun) (pb.SettleStatus, *pb.Fault) {
	kind := run.GetKind()
	e, ok := s.unsettled[id]
	if !ok {
		if s.behavior.StaleStatus != nil && id > 0 {
			return s.behavior.StaleStatus(kind), nil
		}
		return pb.SettleStatus_SETTLE_STATUS_STALE, nil
	}
	if kind == pb.VerdictKind_VERDICT_KIND_EXTEND {
		return s.extend(e, time.Duration(run.GetHold()))
	}
	s.untrack(id, e, kind)
	if s.behavior.IgnoresAfterEnded && s.ended {
		s.released = append(s.released, e)
		return pb.SettleStatus_SETTLE_STATUS_DONE, nil
	}
	if s.behavior.Effect != nil {
		kind = s.behavior.Effect(kind)
	}
	if s.behavior.InGroup {
		return s.applyInGroup(e, kind)
	}
	var err error
	switch kind {
	case pb.VerdictKind_VERDICT_KIND_ACK:
		if older := s.unsettledIDs(); s.behavior.AcksInOrderOnly && len(older) > 0 && older[0] < id {
			s.released = append(s.released, e)
			return pb.SettleStatus_SETTLE_STATUS_DONE, nil
		}
		err = s.q.remove(s.ackTarget(id, e))
		s.ackNext(id)
	case pb.VerdictKind_VERDICT_KIND_REJECT:
		err = s.q.remove(e)
	case pb.VerdictKind_VERDICT_KIND_REQUEUE:
		delay := time.Duration(run.GetDelay())
		if delay >= maxDelay {
			s.released = append(s.released, e)
			return unsupportedResult("a delay has to be below " + maxDelay.String())
		}
		switch {
		case s.behavior.NoDelay:
			delay = 0
		case s.behavior.DelayFactor > 0:
			delay *= s.behavior.DelayFactor
		}
		if limit := s.behavior.DiscardsAfter; limit > 0 && e.deliveryCount >= limit {
			err = s.q.remove(e)
			break
		}
		if s.behavior.SameCount {
			e.deliveryCount--
		}
		if s.behavior.LazyRequeue && s.leaseDuration > 0 {
			time.AfterFunc(s.leaseDuration, func() { s.requeueLate(e) })
			return pb.SettleStatus_SETTLE_STATUS_DONE, nil
		}
		err = s.q.requeue(e, delay)
	case pb.VerdictKind_VERDICT_KIND_RELEASE:
		s.released = append(s.released, e)
	default:
		if s.behavior.AcksUnknown {
			_ = s.q.remove(e)
			return unsupportedResult("there is no such verdict")
		}
		s.released = append(s.released, e)
		return unsupportedResult("there is no such verdict")
	}
	if err != nil {
		s.released = append(s.released, e)
		if errors.Is(err, errClosed) {
			return pb.SettleStatus_SETTLE_STATUS_FAILED, fault(closed, "settle: the endpoint is closed")
		}
		return pb.SettleStatus_SETTLE_STATUS_FAILED, transientFault(unavailable, "settle: write the journal: %v", err)
	}
	return pb.SettleStatus_SETTLE_STATUS_DONE, nil
}

// ackTarget returns the message that an ack removes. That is e, except under the
// AcksCancelledStream defect.
func (s *subscription) ackTarget(id uint64, e *entry) *entry {
	if entries, ok := s.p.cancelledDeliveries.Load(s.q.name); ok && s.behavior.AcksCancelledStream {
		if old := entries.(map[uint64]*entry)[id]; old != nil {
			return old
		}
	}
	return e
}

// untrack removes a delivery from the unsettled set and returns its credit.
func (s *subscription) untrack(id uint64, e *entry, kind pb.VerdictKind) {
	delete(s.unsettled, id)
	if kind == pb.VerdictKind_VERDICT_KIND_RELEASE && s.behavior.ReleaseKeepsCredit {
		return
	}
	s.messagesInFlight--
	s.bytesInFlight -= e.size
}

func (s *subscription) ackNext(id uint64) {
	if !s.behavior.AcksNext {
		return
	}
	for _, other := range s.unsettledIDs() {
		if other > id {
			_ = s.q.remove(s.unsettled[other])
			s.untrack(other, s.unsettled[other], pb.VerdictKind_VERDICT_KIND_ACK)
			return
		}
	}
}

func unsupportedResult(why string) (pb.SettleStatus, *pb.Fault) {
	return pb.SettleStatus_SETTLE_STATUS_UNSUPPORTED, fault(unsupported, "settle: %s", why)
}
