// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	resendInterval = time.Second
	// maxResends limits how often a failing ack is resent while connected. With OrdersKeys, an ack is
	// instead resent until its lease ends.
	maxResends = 10
	// minRemembered is the minimum number of recent acks to remember. It covers several prefetch windows.
	minRemembered = 1 << 14
)

// lostAcks resends and remembers acks and rejects that may have been lost. Otherwise a finished message
// would run again, after later messages of its key. Only sources with leases need this, because their
// handles outlive a session. Other sources redeliver the later messages too.
//
// If the source orders keys, an ack is resent only until its lease ends. After that, another replica may
// have repeated an older message of the key, so the later messages must run again.
//
// Refunds are resent too, because a lost refund costs its message an attempt and its place in the order.
//
// The receiveBuffer's mutex guards all fields.
type lostAcks struct {
	unsent []unsentAck // acks to send, oldest first; bounded, because nothing is fetched during an outage
	// recent and older hold the acks that may not have arrived, by Delivery.Identity.
	recent, older map[string]pluginapi.Verdict
	forgetful     bool // do not remember acks; see NeverAckUnseen
}

type unsentAck struct {
	verdict pluginapi.Verdict // the verdict to send, with the handle that was passed to Put
	entry   *entry            // the delivery's entry; nil unless entry.acking is true
	failed  bool              // an earlier send returned an error, but may have reached the broker
	resends int
	counted time.Time // when the resends counter was last incremented
	revokes int       // value of ledger.revokes when queued; a later revoke invalidates the handle
}

// NeverAckUnseen passes every redelivery to the host. By default, the driver acks a redelivery itself if the
// host has finished the message and only the ack was lost. Use NeverAckUnseen if the broker can deliberately
// refuse an ack to make a message run again. OrdersKeys implies it. Call it before Poll.
func (s *Subscription) NeverAckUnseen() { s.neverAckUnseen = true }

func isFinal(kind core.VerdictKind) bool {
	return kind == core.VerdictAck || kind == core.VerdictReject
}

// worthResending reports whether a verdict that failed with err may succeed later.
func worthResending(err error) bool {
	return err != nil && !errors.Is(err, ErrStale) && (!isRefusal(err) || toFault(err).Transient)
}

func (a *lostAcks) remember(identity string, v pluginapi.Verdict) {
	if identity == "" || a.forgetful {
		return
	}
	if a.recent == nil || len(a.recent) == minRemembered {
		a.recent, a.older = make(map[string]pluginapi.Verdict), a.recent
	}
	v.Handle = nil
	a.recent[identity] = v
}

// recall returns the remembered ack of an earlier delivery of the same message, if there is one.
func (a *lostAcks) recall(d *pluginapi.Delivery) (v pluginapi.Verdict, ok bool) {
	if d.Attempt == 1 { // a first delivery with a known identity means the source was rewound or recreated
		delete(a.recent, string(d.Identity))
		delete(a.older, string(d.Identity))
		return v, false
	}
	if v, ok = a.recent[string(d.Identity)]; !ok {
		v, ok = a.older[string(d.Identity)]
	}
	v.Handle = d.Handle
	return v, ok
}

// hasUnsent reports whether an ack for a message with this key is waiting to be sent.
func (a *lostAcks) hasUnsent(key string) bool {
	return key != "" && slices.ContainsFunc(a.unsent, func(u unsentAck) bool { return u.entry != nil && u.entry.key == key })
}

// deferAck records that e's ack will be sent later, and returns the item to queue. v must hold e.handle.
func (l *ledger) deferAck(e *entry, v pluginapi.Verdict) unsentAck {
	a := unsentAck{verdict: v, revokes: l.revokes}
	if v.Refund {
		return a
	}
	l.acks.remember(e.identity, v)
	if l.ordersKeys {
		a.entry, e.acking = e, true
	}
	return a
}

// ackLater queues e's ack to be resent after it has failed. v must hold e.handle.
func (buf *receiveBuffer) ackLater(e *entry, v pluginapi.Verdict, cause error) {
	buf.mu.Lock()
	first := len(buf.ledger.acks.unsent) == 0
	if !buf.ledger.revoked(e) {
		a := buf.ledger.deferAck(e, v)
		a.failed = true
		buf.queueAck(a)
	}
	buf.mu.Unlock()
	if first {
		buf.log.Warn("acks did not reach the broker, and will be sent again", "error", cause)
	}
}

// queueAck queues an ack for resendAcks. buf.mu is held.
func (buf *receiveBuffer) queueAck(a unsentAck) {
	buf.ledger.acks.unsent = append(buf.ledger.acks.unsent, a)
	monitor.Signal(buf.toResend)
}

// appendUnfinished buffers deliveries, but acks those whose message the host has already finished.
// buf.mu is held.
func (buf *receiveBuffer) appendUnfinished(deliveries []pluginapi.Delivery) {
	if buf.ledger.acks.recent == nil {
		buf.next.Deliveries = append(buf.next.Deliveries, deliveries...)
		return
	}
	for i := range deliveries {
		if v, finished := buf.ledger.acks.recall(&deliveries[i]); finished {
			buf.queueAck(unsentAck{verdict: v, revokes: buf.ledger.revokes})
		} else {
			buf.next.Deliveries = append(buf.next.Deliveries, deliveries[i])
		}
	}
}

// keepResending sends the unsent acks until Read's context ends.
func (s *Subscription) keepResending() {
	for again := true; again; again = backoff.Sleep(s.ctx, resendInterval) {
		select {
		case <-s.reader.buffer.toResend:
			s.flushAcks(s.ctx)
		case <-s.ctx.Done():
		}
	}
}

func (s *Subscription) flushAcks(ctx context.Context) {
	buf := s.reader.buffer
	buf.settling.Lock()
	defer buf.settling.Unlock()
	buf.resendAcks(ctx, s.session)
}

// resendAcks tries each unsent ack once. buf.settling is held.
func (buf *receiveBuffer) resendAcks(ctx context.Context, session *session) {
	buf.sendAcks(ctx, session, buf.takeUnsent())
}

// sendAcks sends acks from the front of the queue, and puts back those that may succeed later.
func (buf *receiveBuffer) sendAcks(ctx context.Context, session *session, acks []unsentAck) {
	if len(acks) == 0 {
		return
	}
	verdicts := make([]pluginapi.Verdict, len(acks))
	for i, a := range acks {
		verdicts[i] = a.verdict
	}
	errs := make([]error, len(acks))
	callSettle(ctx, session, verdicts, func(i int, err error) { errs[i] = err })
	if abandoned := buf.recordResends(acks, errs); len(abandoned) > 0 {
		buf.log.Warn("acks failed; expect duplicates", "count", len(abandoned), "error", abandoned[0])
	}
}

// recordResends applies the results of sendAcks, and returns the errors of the acks that will not be resent.
func (buf *receiveBuffer) recordResends(acks []unsentAck, errs []error) (abandoned []error) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	l := &buf.ledger
	var left []unsentAck
	for i, a := range acks {
		if time.Since(a.counted) >= resendInterval { // every Settle call resends too, so count at most one resend per interval
			a.resends++
			a.counted = time.Now()
		}
		// No other consumer can settle a leased message, so ErrStale on a resend means that an earlier send
		// arrived. ErrStale on a refund also counts as success, because the broker already has the message back.
		arrived := errs[i] == nil || (a.verdict.Refund || a.entry != nil && a.failed) && errors.Is(errs[i], ErrStale)
		switch {
		case arrived && a.entry != nil:
			l.finish(a.entry)
		case arrived:
		case worthResending(errs[i]) && (a.resends < maxResends || a.entry != nil):
			a.failed = true
			left = append(left, a)
		default:
			abandoned = append(abandoned, errs[i])
			if a.entry != nil && a.entry.lease != nil {
				l.expireEntry(a.entry)
				monitor.Signal(buf.toReceive)
			}
		}
	}
	if len(left) > 0 {
		l.acks.unsent = append(left, l.acks.unsent...)
		monitor.Signal(buf.toResend)
	}
	return abandoned
}

func (buf *receiveBuffer) takeUnsent() []unsentAck {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	return buf.takeUnsentLocked()
}

// takeUnsentLocked empties the queue, and returns the acks that may still be sent.
func (buf *receiveBuffer) takeUnsentLocked() []unsentAck {
	l := &buf.ledger
	acks := slices.DeleteFunc(l.acks.unsent, func(a unsentAck) bool { return a.revokes != l.revokes })
	l.acks.unsent = nil
	queued := len(acks)
	acks = slices.DeleteFunc(acks, func(a unsentAck) bool { return a.entry != nil && !l.stillOwns(a.entry) })
	if dropped := queued - len(acks); dropped > 0 {
		buf.log.Warn("acks were not sent within their leases; their messages run again, to keep key order", "count", dropped)
		monitor.Signal(buf.toReceive)
	}
	return acks
}
