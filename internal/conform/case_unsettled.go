// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
)

func unsettledCases() []Case {
	return append([]Case{
		{
			ID: "unsettled/after-kill", Section: sectionCapabilities,
			Claim:   "After SIGKILL, unsettled and released messages are redelivered or lost as the profile declares.",
			Fix:     "Ack at the source only after the host's ACK, and make the profile's unsettled field match what the source does after a crash.",
			Applies: ifSubscribes, Needs: needs(needFeed, needTimelyRedelivery), Run: unsettledAfterKill,
		},
		{
			ID: "unsettled/after-close", Section: sectionCapabilities,
			Claim:   "After a graceful shutdown, exactly the unsettled and released messages are redelivered, if the profile declares redelivery.",
			Fix:     "Flush acks on shutdown and ack nothing else. Make the profile's unsettled field match what the source does.",
			Applies: ifSubscribes, Needs: needs(needFeed, needTimelyRedelivery), Run: unsettledAfterClose,
		},
		{
			ID: "unsettled/after-cancel", Section: sectionStreams,
			Claim:   "Canceling a stream settles nothing: messages are redelivered or lost as the profile declares, and the subscription can be reopened.",
			Fix:     "When a stream is canceled, drop its deliveries without acking them, and give the next stream fresh state.",
			Applies: ifSubscribes, Needs: needs(needFeed, needTimelyRedelivery), Run: unsettledAfterCancel,
		},
		{
			ID: "unsettled/settled-stay-gone", Section: sectionVerdicts,
			Claim:   "After a restart, unacked messages are redelivered and acked messages are not.",
			Fix:     "Send every ack to the source before a graceful shutdown ends, and resume from the unacked messages.",
			Applies: applies(ifSubscribes, ifAnyProfile("ack support", canAck)), Needs: needs(needFeed, needTimelyRedelivery), Run: unsettledSettledStayGone,
		},
		{
			ID: "unsettled/count-after-restart", Section: sectionCapabilities,
			Claim:   "A native delivery count starts at 1 and rises across requeues, restarts and kills. Deliveries with no verdict at a graceful shutdown count only with overcounts.",
			Fix:     fixAttempt,
			Applies: applies(ifSubscribes, ifAnyProfile("a delivery count and redelivery", func(c core.Capabilities) bool { return countsDeliveries(c) && redelivers(c) })),
			Needs:   needs(needFeed, needTimelyRedelivery), Run: unsettledCount,
		},
	}, slices.Concat(unsettledVoidCases(), secondConsumerCases(), durableCases())...)
}

// needTimelyRedelivery skips the case if every profile redelivers only after a lease
// longer than Subject.MaxHold.
func needTimelyRedelivery(info *PluginInfo) string {
	if info.Any(func(c core.Capabilities) bool { return c.Unsettled != core.UnsettledOnTimeout }) {
		return ""
	}
	return needShortLease(hasLease)(info)
}

// fates groups deliveries by what must happen to them after a restart.
type fates struct {
	settled     []*Delivery // acked with the result DONE
	redelivered []*Delivery // must be redelivered
	lost        []*Delivery // must not be redelivered
	unchecked   []*Delivery // not checked: already void, or the lease is too long to wait out
}

const noRedeliveryReason = "they were acked, or their profile declares that unsettled messages are lost"

// forbiddenKeys returns the keys of the messages that must not be redelivered.
func (fate *fates) forbiddenKeys() []string {
	return slices.Concat(keysOf(fate.settled), keysOf(fate.lost))
}

// feedAndAckSome feeds n messages and calls ackSome on their deliveries.
func (s *Sub) feedAndAckSome(n int) *fates {
	ms := s.t.messagesWithHeaders(n)
	s.t.FeedMessages(s.p, ms)
	return s.ackSome(s.awaitKeys(Keys(ms)))
}

// releaseHalf releases every second unsettled delivery, which must not change its fate.
func (s *Sub) releaseHalf(fate *fates) {
	for _, ds := range [][]*Delivery{fate.redelivered, fate.lost} {
		for i, d := range ds {
			if i%2 == 0 {
				s.expectResult(d, frame.VerdictRun{Kind: core.VerdictRelease}, frame.SettleDone)
			}
		}
	}
}

// ackSome acks every third delivery, or the first third if acks are cumulative. It
// returns the fates of all deliveries.
func (s *Sub) ackSome(ds []*Delivery) *fates {
	fate := &fates{}
	sorted := slices.Clone(ds)
	sortByID(sorted)
	for i, d := range sorted {
		switch {
		case acksCumulative(d.Caps) && i < len(ds)/3, acksSingle(d.Caps) && i%3 == 1:
			if len(s.expectDone(core.VerdictAck, d)) == 0 {
				fate.unchecked = append(fate.unchecked, d) // already void
			} else {
				fate.settled = append(fate.settled, d)
			}
		default:
			fate.addUnsettled(s.t, d)
		}
	}
	return fate
}

// addUnsettled records the fate of an unsettled delivery, according to its profile.
func (fate *fates) addUnsettled(t *Trial, d *Delivery) {
	switch {
	case !redelivers(d.Caps):
		fate.lost = append(fate.lost, d)
	case d.Caps.Unsettled == core.UnsettledOnTimeout && !t.canAwaitExpiry(d.Caps):
		fate.unchecked = append(fate.unchecked, d)
	default:
		fate.redelivered = append(fate.redelivered, d)
	}
}

// unsettledAfterKill tolerates redelivery of acked messages, because the kill may stop
// an ack from reaching the source.
func unsettledAfterKill(t *Trial) {
	p, s := t.startSubscribed()
	fate := s.feedAndAckSome(9)
	s.releaseHalf(fate)
	p.Kill()
	_, s = t.startSubscribed()
	again := s.expectRedelivery(fate.redelivered, keysOf(fate.lost), noRedeliveryReason)
	s.checkRedeliveries(fate.redelivered, again, causeKill)
	s.noteLostAcks(fate)
	s.expectAbsent(keysOf(fate.lost), noRedeliveryReason)
	s.shutDown()
}

// noteLostAcks adds a note if acked messages were redelivered after a kill.
func (s *Sub) noteLostAcks(fate *fates) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, d := range s.received {
		if slices.ContainsFunc(fate.settled, func(o *Delivery) bool { return o.Key == d.Key }) {
			n++
		}
	}
	if n > 0 {
		s.t.Notef("%d of %d messages whose ACK returned DONE were redelivered after SIGKILL", n, len(fate.settled))
	}
}

func unsettledAfterClose(t *Trial) {
	p, s := t.startSubscribed()
	fate := s.feedAndAckSome(9)
	s.releaseHalf(fate)
	s.End()
	p.Close()
	_, s = t.startSubscribed()
	again := s.expectRedelivery(fate.redelivered, fate.forbiddenKeys(), noRedeliveryReason)
	s.checkRedeliveries(fate.redelivered, again, causeShutdown)
	s.expectAbsent(fate.forbiddenKeys(), noRedeliveryReason)
	s.shutDown()
}

// unsettledAfterCancel first waits for redeliveries in the same process, and then in a
// new one. Some sources redeliver only when the connection closes at process exit.
func unsettledAfterCancel(t *Trial) {
	p, s := t.startSubscribed()
	fate := s.feedAndAckSome(9)
	s.releaseHalf(fate)
	s.Cancel()
	s = p.resubscribe()
	limit := 2 * t.Subject.Quiet
	for _, d := range fate.redelivered {
		if d.Caps.Unsettled == core.UnsettledOnTimeout {
			limit = t.redeliveryTimeout(fate.redelivered)
		}
	}
	redelivered, more := s.awaitRedelivery(fate.redelivered, limit)
	s.forbidKeys(more, fate.forbiddenKeys(), noRedeliveryReason)
	s.dismiss(more...)
	s.checkRedeliveredOnce(fate.redelivered, more)
	s.checkRedeliveries(fate.redelivered, redelivered, causeOther)
	if len(missingKeys(fate.redelivered, redelivered)) == 0 {
		s.expectAbsent(fate.forbiddenKeys(), noRedeliveryReason)
		s.checkAcksOnNewStream(fate, redelivered)
		return
	}
	t.Notef("unsettled messages of a canceled stream are redelivered when the process exits")
	for i, d := range redelivered {
		if d == nil {
			redelivered[i] = fate.redelivered[i]
		}
	}
	s.End()
	p.Close()
	_, s = t.startSubscribed()
	again := s.expectRedelivery(redelivered, fate.forbiddenKeys(), noRedeliveryReason)
	s.checkRedeliveries(redelivered, again, causeShutdown)
	s.expectAbsent(fate.forbiddenKeys(), noRedeliveryReason)
	s.shutDown()
}

// checkAcksOnNewStream acks all redeliveries but the last, then restarts to see which
// messages were settled. The new stream reuses the old stream's ids, so a plugin that
// confuses them acks the wrong messages.
func (s *Sub) checkAcksOnNewStream(fate *fates, redelivered []*Delivery) {
	next := &fates{}
	redelivered = slices.Clone(redelivered)
	sortByID(redelivered)
	for i, d := range redelivered {
		switch {
		case i == len(redelivered)-1 || !canAck(d.Caps):
			next.addUnsettled(s.t, d)
		case len(s.expectDone(core.VerdictAck, d)) == 1:
			next.settled = append(next.settled, d)
		}
	}
	s.End()
	s.p.Close()
	_, s = s.t.startSubscribed()
	forbidden := slices.Concat(fate.forbiddenKeys(), next.forbiddenKeys())
	s.expectRedelivery(next.redelivered, forbidden, noRedeliveryReason)
	s.expectAbsent(forbidden, noRedeliveryReason)
	s.shutDown()
}

// resubscribe subscribes after a canceled stream. It retries on CONFLICT, because the
// plugin may not have noticed the cancellation yet.
func (p *Process) resubscribe() *Sub {
	for until := time.Now().Add(p.t.Subject.Wait); ; {
		s, err := p.open(p.t.registration())
		if err == nil {
			s.Credit(windowMessages, windowBytes)
			return s
		}
		if link.AsFault(err).Code != core.FaultConflict || time.Now().After(until) {
			p.t.Fatalf("the subscription could not be reopened after a canceled stream: %v", err)
		}
		sleep(p.t.Ctx, 10*time.Millisecond)
	}
}

// unsettledSettledStayGone restarts the plugin gracefully and then by a kill. It acks
// some messages before each restart.
func unsettledSettledStayGone(t *Trial) {
	p, s := t.startSubscribed()
	fate := s.feedAndAckSome(12)
	s.End()
	p.Close()

	p, s = t.startSubscribed()
	again := nonNil(s.expectRedelivery(fate.redelivered, fate.forbiddenKeys(), noRedeliveryReason))
	next := s.ackSome(again)
	p.Kill()

	_, s = t.startSubscribed()
	s.expectRedelivery(next.redelivered, fate.forbiddenKeys(), noRedeliveryReason)
	s.noteLostAcks(next)
	s.expectAbsent(fate.forbiddenKeys(), noRedeliveryReason)
	s.shutDown()
}

// unsettledCount checks the delivery count after a requeue, a graceful restart and a
// kill.
func unsettledCount(t *Trial) {
	p, s := t.startSubscribed()
	ds := t.requireProfile(s.feedAndTake(6), "a delivery count", func(c core.Capabilities) bool {
		return countsDeliveries(c) && redelivers(c) && (c.Unsettled != core.UnsettledOnTimeout || t.canAwaitExpiry(c))
	})
	for _, d := range ds {
		if d.Attempt != 1 {
			t.failf(fixAttempt, "the first delivery of message %s has attempt %d instead of 1", d.Key, d.Attempt)
		}
	}
	var requeued []*Delivery
	for _, d := range ds {
		if canRequeue(d.Caps) {
			requeued = append(requeued, d)
		}
	}
	next := func(old []*Delivery, cause redeliveryCause) []*Delivery {
		again := s.expectRedelivery(old, nil, "")
		s.checkRedeliveries(old, again, cause)
		return nonNil(again)
	}
	if len(requeued) == len(ds) {
		ds = next(s.expectDone(core.VerdictRequeue, requeued...), causeRequeue)
	}
	s.End()
	uncounted := map[string]uint32{} // attempts that the shutdown must not raise, by key
	for _, d := range ds {
		if !d.Caps.Overcounts && !s.mayBeStale(d) {
			uncounted[d.Key] = d.Attempt
		}
	}
	p.Close()
	p, s = t.startSubscribed()
	ds = next(ds, causeShutdown)
	for _, d := range ds {
		if before, ok := uncounted[d.Key]; ok && d.Attempt > before {
			t.failf(fixOvercounts, "a graceful shutdown raised the attempt from %d to %d for deliveries that had no verdict, but the profile does not declare overcounts", before, d.Attempt)
		}
	}
	p.Kill()
	_, s = t.startSubscribed()
	next(ds, causeKill)
	s.shutDown()
}
