// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// lateReleaseTime is how long the host's last releases may take to arrive after a handover has timed out.
const lateReleaseTime = 500 * time.Millisecond

// refundEarlier implements HandOver for a Read that has not called Poll yet. It returns the deliveries of
// earlier Reads to the broker, so that the first fetch gets them again in their order.
func (s *Subscription) refundEarlier(ctx context.Context, scopes []string) error {
	buf := s.reader.buffer
	// Other replicas could fetch a message whose lease ends during the wait, which would cost it an attempt.
	buf.update(buf.refundLapsed)
	if buf.caps.Extend {
		s.reader.extendAll(s.ctx)
	}
	buf.update(func() {
		for _, e := range buf.ledger.leased() {
			e.extended = false
		}
	})
	err := buf.handOver(ctx, s, scopes)
	if err != nil {
		backoff.Sleep(s.ctx, lateReleaseTime)
	}
	if s.session.ctx.Err() != nil { // the next Read starts over
		return err
	}
	buf.settling.Lock()
	buf.update(func() { buf.refundUnkept(scopes) })
	buf.settling.Unlock()
	// Use the session's context, so that the refunds are sent even if the subscription is closing.
	s.flushAcks(s.session.ctx)
	for buf.hasUnsentAcks() && backoff.Sleep(s.ctx, resendInterval) {
		s.flushAcks(s.ctx)
	}
	return err
}

// refundLapsed queues refunds for the deliveries whose leases have ended since the last fetch. buf.mu is held.
func (buf *receiveBuffer) refundLapsed() {
	for _, handle := range buf.ledger.lapsed {
		buf.queueAck(unsentAck{verdict: refund(handle), revokes: buf.ledger.revokes})
	}
	buf.ledger.lapsed = nil
}

// refundUnkept voids the scopes' deliveries and queues their refunds. It skips those that the host keeps
// for a running handler, which it shows by extending their leases. buf.mu is held.
func (buf *receiveBuffer) refundUnkept(scopes []string) {
	l := &buf.ledger
	// Go backward, because voiding a delivery delays the refunds of its key's later ones; see expireFollowers.
	for _, e := range slices.Backward(l.leased()) {
		if e.acking || e.extended && !e.released || !slices.Contains(scopes, e.scope.name) {
			continue
		}
		if e.key != "" { // expireEntry adds the others
			l.lapsed = append(l.lapsed, e.handle)
		}
		l.expireEntry(e)
	}
	buf.refundLapsed()
}

func (buf *receiveBuffer) hasUnsentAcks() bool {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	return len(buf.ledger.acks.unsent) > 0
}
