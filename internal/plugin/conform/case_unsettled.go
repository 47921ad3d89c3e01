// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/link"
)

func unsettledCases() []Case {
	return append([]Case{
		{
			ID: "unsettled/after-kill", Section: sectionCapabilities,
			Claim:   "After SIGKILL, unsettled and released messages are redelivered or lost as the profile declares.",
			Fix:     "Ack at the source only after the host's ACK, and make the profile's unsettled field match what the source does after a crash.",
			Applies: ifSubscribes, Needs: allNeeds(needFeed, needTimelyRedelivery), Run: caseRedeliveryAfterKill,
		},
		{
			ID: "unsettled/after-close", Section: sectionCapabilities,
			Claim:   "After a graceful shutdown, exactly the unsettled and released messages are redelivered, if the profile declares redelivery.",
			Fix:     "Flush acks on shutdown and ack nothing else. Make the profile's unsettled field match what the source does.",
			Applies: ifSubscribes, Needs: allNeeds(needFeed, needTimelyRedelivery), Run: caseRedeliveryAfterClose,
		},
		{
			ID: "unsettled/after-cancel", Section: sectionStreams,
			Claim:   "Canceling a stream settles nothing: messages are redelivered or lost as the profile declares, and the subscription can be reopened.",
			Fix:     "When a stream is canceled, drop its deliveries without acking them, and give the next stream fresh state.",
			Applies: ifSubscribes, Needs: allNeeds(needFeed, needTimelyRedelivery), Run: caseRedeliveryAfterCancel,
		},
		{
			ID: "unsettled/settled-stay-gone", Section: sectionVerdicts,
			Claim:   "After a restart, unacked messages are redelivered and acked messages are not.",
			Fix:     "Send every ack to the source before a graceful shutdown ends, and resume from the unacked messages.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("ack support", canAck)), Needs: allNeeds(needFeed, needTimelyRedelivery), Run: caseAcksSurviveRestart,
		},
		{
			ID: "unsettled/count-after-restart", Section: sectionCapabilities,
			Claim:   "A native delivery count starts at 1 and rises across requeues, restarts and kills. Deliveries with no verdict at a graceful shutdown count only with overcounts.",
			Fix:     fixAttempt,
			Applies: allConditions(ifSubscribes, ifAnyProfile("a delivery count and redelivery", func(c core.Capabilities) bool { return countsDeliveries(c) && redelivers(c) })),
			Needs:   allNeeds(needFeed, needTimelyRedelivery), Run: caseDeliveryCountAcrossRestarts,
		},
	}, slices.Concat(unsettledVoidCases(), recoveryCases(), secondConsumerCases(), ownershipCases(), durableCases())...)
}

// needTimelyRedelivery skips the case if every profile redelivers only after a lease
// longer than Subject.MaxHold.
func needTimelyRedelivery(info *PluginInfo) string {
	if info.Any(func(c core.Capabilities) bool { return c.Unsettled != core.UnsettledOnTimeout }) {
		return ""
	}
	return needShortLease(hasLease)(info)
}

// restartExpectation groups deliveries by what must happen to them after a restart.
type restartExpectation struct {
	settled     []*Delivery // acked with the result DONE
	redelivered []*Delivery // must be redelivered
	lost        []*Delivery // unsettled deliveries that the profile declares lost; must not be redelivered
	unchecked   []*Delivery // deliveries already voided, or with a lease too long to wait for
}

const noRedeliveryReason = "they were acked, or their profile declares that unsettled messages are lost"

// forbiddenKeys returns the keys of the messages that must not be redelivered.
func (e *restartExpectation) forbiddenKeys() []string {
	return slices.Concat(keysOf(e.settled), keysOf(e.lost))
}

// feedAndAckSome feeds n messages and calls ackSome on their deliveries.
func (s *Sub) feedAndAckSome(n int) *restartExpectation {
	ms := s.t.messagesWithHeaders(n)
	s.t.FeedMessages(s.p, ms)
	return s.ackSome(s.awaitKeys(Keys(ms)))
}

// releaseHalf releases every second unsettled delivery. A released message must be
// redelivered or lost just like one that got no verdict.
func (s *Sub) releaseHalf(expected *restartExpectation) {
	for _, ds := range [][]*Delivery{expected.redelivered, expected.lost} {
		for i, d := range ds {
			if i%2 == 0 {
				s.expectResult(d, frame.VerdictRun{Kind: core.VerdictRelease}, frame.SettleDone)
			}
		}
	}
}

// ackSome acks every third delivery, or the first third if acks are cumulative. It
// returns what must happen to each delivery after a restart.
func (s *Sub) ackSome(ds []*Delivery) *restartExpectation {
	expected := &restartExpectation{}
	sorted := slices.Clone(ds)
	sortByID(sorted)
	for i, d := range sorted {
		switch {
		case acksCumulative(d.Caps) && i < len(ds)/3, acksSingle(d.Caps) && i%3 == 1:
			if len(s.expectDone(core.VerdictAck, d)) == 0 {
				expected.unchecked = append(expected.unchecked, d) // already void
			} else {
				expected.settled = append(expected.settled, d)
			}
		default:
			expected.addUnsettled(s.t, d)
		}
	}
	return expected
}

// addUnsettled records whether an unsettled delivery must be redelivered or lost,
// according to its profile.
func (e *restartExpectation) addUnsettled(t *Trial, d *Delivery) {
	switch {
	case !redelivers(d.Caps):
		e.lost = append(e.lost, d)
	case d.Caps.Unsettled == core.UnsettledOnTimeout && !t.canAwaitExpiry(d.Caps):
		e.unchecked = append(e.unchecked, d)
	default:
		e.redelivered = append(e.redelivered, d)
	}
}

// caseRedeliveryAfterKill kills a plugin that has acked and unsettled deliveries. It
// tolerates redelivery of the acked messages, because the kill may stop an ack from
// reaching the source.
func caseRedeliveryAfterKill(t *Trial) {
	p, s := t.startSubscribed()
	expected := s.feedAndAckSome(9)
	s.releaseHalf(expected)
	if len(expected.lost) > 0 {
		// A source without acks may keep its position in the resume state, which a plugin can send late and
		// on another stream. Wait for that state, or the next process would repeat the messages.
		s.waitUpTo(t.Subject.Quiet, func() bool { return false })
		p.Ping()
	}
	p.Kill()
	_, s = t.startSubscribed()
	redeliveries := s.expectRedelivery(expected.redelivered, keysOf(expected.lost), noRedeliveryReason)
	s.checkRedeliveries(expected.redelivered, redeliveries, causeKill)
	s.noteLostAcks(expected)
	s.expectAbsent(keysOf(expected.lost), noRedeliveryReason)
	s.shutDown()
}

// noteLostAcks adds a note if acked messages were redelivered after a kill.
func (s *Sub) noteLostAcks(expected *restartExpectation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, d := range s.received {
		if slices.ContainsFunc(expected.settled, func(o *Delivery) bool { return o.Key == d.Key }) {
			n++
		}
	}
	if n > 0 {
		s.t.Notef("%d of %d messages whose ACK returned DONE were redelivered after SIGKILL", n, len(expected.settled))
	}
}

func caseRedeliveryAfterClose(t *Trial) {
	p, s := t.startSubscribed()
	expected := s.feedAndAckSome(9)
	s.releaseHalf(expected)
	s.End()
	p.Close()
	_, s = t.startSubscribed()
	redeliveries := s.expectRedelivery(expected.redelivered, expected.forbiddenKeys(), noRedeliveryReason)
	s.checkRedeliveries(expected.redelivered, redeliveries, causeShutdown)
	s.expectAbsent(expected.forbiddenKeys(), noRedeliveryReason)
	s.shutDown()
}

// caseRedeliveryAfterCancel cancels a stream that has unsettled deliveries. It waits
// for redeliveries in the same process first, and then in a new one, because some
// sources redeliver only when the connection closes.
func caseRedeliveryAfterCancel(t *Trial) {
	p, s := t.startSubscribed()
	expected := s.feedAndAckSome(9)
	s.releaseHalf(expected)
	s.Cancel()
	s = p.resubscribe()
	limit := 2 * t.Subject.Quiet
	for _, d := range expected.redelivered {
		if d.Caps.Unsettled == core.UnsettledOnTimeout {
			limit = t.redeliveryTimeout(expected.redelivered)
		}
	}
	redelivered, more := s.awaitRedelivery(expected.redelivered, limit)
	s.forbidKeys(more, expected.forbiddenKeys(), noRedeliveryReason)
	s.dismiss(more...)
	s.checkRedeliveredOnce(expected.redelivered, more)
	s.checkRedeliveries(expected.redelivered, redelivered, causeOther)
	if len(missingKeys(expected.redelivered, redelivered)) == 0 {
		s.expectAbsent(expected.forbiddenKeys(), noRedeliveryReason)
		s.checkAcksOnNewStream(expected, redelivered)
		return
	}
	t.Notef("unsettled messages of a canceled stream are redelivered when the process exits")
	for i, d := range redelivered {
		if d == nil {
			redelivered[i] = expected.redelivered[i]
		}
	}
	s.End()
	p.Close()
	_, s = t.startSubscribed()
	redeliveries := s.expectRedelivery(redelivered, expected.forbiddenKeys(), noRedeliveryReason)
	s.checkRedeliveries(redelivered, redeliveries, causeShutdown)
	s.expectAbsent(expected.forbiddenKeys(), noRedeliveryReason)
	s.shutDown()
}

// checkAcksOnNewStream acks all redeliveries but the last, then restarts to see which
// messages were settled. The new stream reuses the old stream's ids, so a plugin that
// confuses them acks the wrong messages.
func (s *Sub) checkAcksOnNewStream(expected *restartExpectation, redelivered []*Delivery) {
	next := &restartExpectation{}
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
	forbidden := slices.Concat(expected.forbiddenKeys(), next.forbiddenKeys())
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
			s.Credit(defaultWindowMessages, defaultWindowBytes)
			return s
		}
		if link.AsFault(err).Code != core.FaultConflict || time.Now().After(until) {
			p.t.Fatalf("the subscription could not be reopened after a canceled stream: %v", err)
		}
		backoff.Sleep(p.t.Ctx, 10*time.Millisecond)
	}
}

// caseAcksSurviveRestart checks that messages acked before a graceful restart are not
// redelivered, even after a later kill.
func caseAcksSurviveRestart(t *Trial) {
	p, s := t.startSubscribed()
	expected := s.feedAndAckSome(12)
	s.End()
	p.Close()

	p, s = t.startSubscribed()
	redeliveries := nonNil(s.expectRedelivery(expected.redelivered, expected.forbiddenKeys(), noRedeliveryReason))
	next := s.ackSome(redeliveries)
	p.Kill()

	_, s = t.startSubscribed()
	s.expectRedelivery(next.redelivered, expected.forbiddenKeys(), noRedeliveryReason)
	s.noteLostAcks(next)
	s.expectAbsent(expected.forbiddenKeys(), noRedeliveryReason)
	s.shutDown()
}

// caseDeliveryCountAcrossRestarts checks the delivery count after a requeue, a graceful
// restart and a kill.
func caseDeliveryCountAcrossRestarts(t *Trial) {
	p, s := t.startSubscribed()
	ds := t.requireProfile(s.feedAndTake(6), "a delivery count", func(c core.Capabilities) bool {
		return countsDeliveries(c) && t.canAwaitRedelivery(c)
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
	next := func(original []*Delivery, cause redeliveryCause) []*Delivery {
		redeliveries := s.expectRedelivery(original, nil, "")
		s.checkRedeliveries(original, redeliveries, cause)
		return nonNil(redeliveries)
	}
	if len(requeued) == len(ds) {
		ds = next(s.expectDone(core.VerdictRequeue, requeued...), causeRequeue)
	}
	s.End()
	uncounted := map[string]uint32{} // by key, the attempt numbers that the shutdown must not increase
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
