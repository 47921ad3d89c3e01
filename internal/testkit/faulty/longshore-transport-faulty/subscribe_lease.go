// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxHold is the exclusive upper limit on the lease duration in the setting "hold".
const maxHold = time.Hour

// leaseDuration returns how long a delivery may stay unsettled. Zero means unlimited.
func (p *plugin) leaseDuration() time.Duration {
	d, _ := time.ParseDuration(p.settings.leaseDuration) // Configure validated it; an empty string gives 0
	return d
}

// startLease starts the lease of a delivery. The caller holds the queue's lock.
func (s *subscription) startLease(id uint64, e *entry) {
	hold := s.leaseDuration
	if hold == 0 || s.behavior.ActualHold < 0 {
		return
	}
	if s.behavior.ActualHold > 0 {
		hold = s.behavior.ActualHold
	}
	e.leaseEnd = time.Now().Add(hold)
	time.AfterFunc(hold, func() { s.expire(id, e) })
}

// extend renews e's lease for the given duration, counted from now. The caller holds
// the queue's lock.
func (s *subscription) extend(e *entry, hold time.Duration) (pb.SettleStatus, *pb.Fault) {
	switch {
	case s.leaseDuration == 0:
		return unsupportedResult("a queue has no holds")
	case hold >= s.leaseDuration && !s.behavior.AcceptsAnyHold:
		return unsupportedResult("a hold has to be below " + s.leaseDuration.String())
	case !s.behavior.IgnoresExtend:
		e.leaseEnd = time.Now().Add(max(hold, 0))
	}
	return pb.SettleStatus_SETTLE_STATUS_DONE, nil
}

func (s *subscription) expire(id uint64, e *entry) {
	s.q.mu.Lock()
	defer s.q.mu.Unlock()
	if s.finished || s.unsettled[id] != e {
		return
	}
	if left := time.Until(e.leaseEnd); left > 0 {
		time.AfterFunc(left, func() { s.expire(id, e) })
		return
	}
	delete(s.unsettled, id)
	s.messagesInFlight--
	s.bytesInFlight -= e.size
	void := &pb.Void{First: id, Count: 1, Returns: true}
	if s.behavior.Void != nil {
		void = s.behavior.Void(void)
	}
	if void != nil {
		s.queueVoid(void)
	}
	_ = s.q.requeue(e, 0)
}

// requeueLate performs the requeue that the LazyRequeue defect postponed.
func (s *subscription) requeueLate(e *entry) {
	s.q.mu.Lock()
	defer s.q.mu.Unlock()
	_ = s.q.requeue(e, 0)
}
