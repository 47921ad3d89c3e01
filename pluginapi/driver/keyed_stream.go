// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// transitShare sets a safety margin: up to 1/transitShare of a lease may have passed at the broker before Put.
const transitShare = 10

// cancelTime is how long the host gets to cancel a void delivery's handler before another replica gets the key.
const cancelTime = time.Second

var errLeaseEnding = &core.Fault{Code: core.FaultUnavailable, Message: "a lease was not extended in time", Transient: true}

// keyedStream keeps key order on a broker that locks a key for as long as its messages are leased.
// A valid lease proves ownership of the key. A host that was frozen therefore learns which leases have
// expired before it starts any prefetched message.
type keyedStream struct{ leasedStream }

// ConfirmOwnership returns the time until the earliest lease can expire. It does not contact the broker.
func (s keyedStream) ConfirmOwnership(context.Context) (time.Duration, error) {
	s.buffer.mu.Lock()
	defer s.buffer.mu.Unlock()
	l := &s.buffer.ledger
	if l.hasVoids() {
		return 0, errTakenBack
	}
	now, validFor := time.Now(), l.sureTime()
	for lease := range l.leases {
		for _, e := range lease.entries {
			if e.lease == lease && e.inWork() {
				validFor = min(validFor, lease.sureUntil.Sub(now))
			}
		}
	}
	if validFor <= 0 {
		return 0, errLeaseEnding
	}
	return validFor, nil
}

// sureTime returns the guaranteed remaining time of a new delivery's lease.
func (l *ledger) sureTime() time.Duration { return l.leaseTime - l.leaseTime/transitShare }

// linkKeys links each new delivery to the previous unsettled one of its key.
func (l *ledger) linkKeys(deliveries []pluginapi.Delivery) {
	for i := range deliveries {
		e := deliveries[i].Handle.(*entry)
		e.key = deliveries[i].Message.Headers.Value("partition-key")
		if e.key == "" || e.lease == nil {
			continue
		}
		if previous := l.newest[e.key]; previous != nil {
			previous.nextOfKey = e
		}
		l.newest[e.key] = e
	}
}

// expireFollowers voids the later deliveries of e's key. Their leases can outlast e's lease, so they
// would otherwise run before e is redelivered.
func (l *ledger) expireFollowers(e *entry) {
	for next := e.nextOfKey; next != nil; next = next.nextOfKey {
		if next.lease != nil && !next.released {
			if time.Now().Before(next.lease.sureUntil) {
				l.onOrphan(next)
			}
			l.expireEntry(next) // expireEntry calls expireFollowers for the remaining deliveries
			return
		}
	}
}

// refundOrphan requeues a void delivery without costing an attempt, so that its lease does not block its key.
// buf.mu is held.
func (buf *receiveBuffer) refundOrphan(e *entry) {
	if buf.caps.Refunds && buf.caps.Requeue == core.RequeueDelayed {
		v := refund(e.handle)
		v.Delay = min(cancelTime, buf.caps.MaxHold/transitShare)
		buf.queueAck(unsentAck{verdict: v, revokes: buf.ledger.revokes})
	}
}

// stillOwns reports whether e's lease is certainly still valid. If it is not, stillOwns voids e.
func (l *ledger) stillOwns(e *entry) bool {
	if e.lease != nil && time.Now().After(e.lease.sureUntil) {
		l.expireEntry(e)
	}
	return e.lease != nil
}

// withholdAcks removes acks that could break key order from s.verdicts. It marks an ack as stale if its lease
// may have ended, and queues it if its key has an earlier unsent ack. vs holds the SDK's original verdicts.
func (s *stream) withholdAcks(vs []pluginapi.Verdict) {
	buf := s.buffer
	buf.mu.Lock()
	defer buf.mu.Unlock()
	kept := 0
	for i, v := range s.verdicts {
		index := s.indexes[i]
		switch e := vs[index].Handle.(*entry); {
		case isFinal(v.Kind) && !buf.ledger.stillOwns(e):
			s.results[index].Status = pluginapi.ResultStale
		case isFinal(v.Kind) && buf.ledger.acks.hasUnsent(e.key):
			buf.queueAck(buf.ledger.deferAck(e, v))
		default:
			s.verdicts[kept], s.indexes[kept] = v, index
			kept++
		}
	}
	clear(s.verdicts[kept:])
	s.verdicts, s.indexes = s.verdicts[:kept], s.indexes[:kept]
}
