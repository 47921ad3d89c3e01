// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"math"
	"time"
)

// A broker's count includes deliveries that a restart or a lost connection ended. This file keeps
// those from costing a message its attempts.

// overcountAllowance is how far over the attempt limit such deliveries may push a count. Beyond it
// the message is the likelier cause: it crashes the host, or outlasts an undeclared ack timeout.
const overcountAllowance = 20

// mayBeOvercounted reports whether restarts and lost connections could explain the broker's count.
// The source's last delivery never qualifies, because one more would lose the message.
func (s *Settlement) mayBeOvercounted(count uint32) bool {
	limit := s.decision.Source.MaxDeliveries
	return uint64(count) <= uint64(s.e.o.Policy.MaxAttempts)+overcountAllowance && (limit == 0 || count < limit)
}

// correctCount lowers the broker's count, so that a message is over the limit only if this run has
// made its last attempt. Without a journal, the count must also stop a message that crashes the host.
func (s *Settlement) correctCount() {
	e, d, c := s.e, &s.Delivery, &s.decision.Source
	if e.o.Crashes == nil && (!c.Overcounts || !s.mayBeOvercounted(s.deliveries)) {
		return
	}
	// With local retries the journal counts failures. The broker's count then matters only for a
	// handler that keeps missing a fixed ack timeout, since its results are void.
	local := e.o.Policy.Local
	if limit := e.o.Policy.MaxAttempts; limit > 0 && d.Attempt.Native >= limit && (!local || c.MaxHold > 0 && !c.Extend) {
		if _, made := e.history.lastAttempts.get(s.identity()); made && d.Attempt.Native > limit {
			return
		}
		d.Attempt.Native, s.lastAttempt = limit, true
	}
	if local {
		d.Attempt.Native = 1
	}
}

// noteLastAttempt remembers that the message has had its last attempt, in case the broker redelivers
// it. A success whose ack is lost is no attempt, nor is a failure that the journal would count.
func (s *Settlement) noteLastAttempt(failed bool) {
	if !s.lastAttempt {
		return
	}
	c := &s.decision.Source
	timedOut := c.MaxHold > 0 && !c.Extend && time.Since(s.Delivery.Received) >= UsableHold(c)
	if timedOut || !s.e.o.Policy.Local && (failed || !s.mayBeOvercounted(s.deliveries+1)) {
		s.e.history.lastAttempts.update(s.identity(), increment)
	}
}

func (s *Settlement) identity() []byte {
	if len(s.Delivery.Identity) > 0 {
		return s.Delivery.Identity
	}
	return []byte(s.Delivery.ID())
}

func saturate(n uint64) uint32 { return uint32(min(n, math.MaxUint32)) }
