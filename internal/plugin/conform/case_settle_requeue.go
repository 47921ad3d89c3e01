// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"cmp"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func requeueCases() []Case {
	return []Case{
		{
			ID: "settle/requeue", Section: sectionVerdicts,
			Claim:   "Each REQUEUE redelivers the message unchanged and increments a native delivery count, unless it is a refund.",
			Fix:     "On REQUEUE, have the source redeliver the message immediately, or do not declare requeue.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("requeue support", canRequeue)), Needs: needFeed, Run: caseRequeueRedelivers,
		},
		{
			ID: "settle/requeue-delayed", Section: sectionVerdicts,
			Claim:   "A delayed REQUEUE waits for its delay, survives a restart, returns credit immediately and does not block other messages.",
			Fix:     "On a delayed REQUEUE, free the credit immediately and redeliver when the delay ends. The delay is in nanoseconds.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("a delayed requeue", canDelay)), Needs: needFeed, Run: caseDelayedRequeue,
		},
		{
			ID: "settle/delivery-limit", Section: sectionCapabilities,
			Claim:   "A message that is requeued repeatedly keeps being redelivered, up to max_deliveries if that is declared.",
			Fix:     "Declare the broker's delivery limit as max_deliveries, or turn the limit off.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("requeue support", canRequeue)), Needs: needFeed, Run: caseDeliveryLimit,
		},
		rewindCase(),
		{
			ID: "settle/reject", Section: sectionVerdicts,
			Claim:   "REJECT removes the message permanently, even across a restart.",
			Fix:     "On REJECT, remove the message at the source, or do not declare reject.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("reject support", canReject)), Needs: needFeed, Run: caseRejectIsPermanent,
		},
		{
			ID: "settle/release", Section: sectionVerdicts,
			Claim:   "RELEASE does not notify the source. Once the stream closes, and not before, the message is redelivered or lost as the profile declares.",
			Fix:     "On RELEASE, forget the delivery without acking or requeuing it at the source.",
			Applies: ifSubscribes, Needs: allNeeds(needFeed, needTimelyRedelivery), Run: caseReleaseDoesNotRequeue,
		},
		{
			ID: "settle/extend", Section: sectionVerdicts,
			Claim:   "EXTEND keeps a delivery valid beyond max_hold, without a void or redelivery.",
			Fix:     "On EXTEND, renew the lease at the source and reset the plugin's own expiry timer, or do not declare extend.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("an extendable lease", canExtend)),
			Needs:   allNeeds(needFeed, needShortLease(canExtend)), Run: caseExtendRenewsLease,
		},
	}
}

// needShortLease returns a Case.Needs condition: some profile must satisfy f and have a
// lease of at most Subject.MaxHold.
func needShortLease(f func(c core.Capabilities) bool) func(info *PluginInfo) string {
	return func(info *PluginInfo) string {
		limit := info.Subject.MaxHold
		if info.Any(func(c core.Capabilities) bool { return f(c) && c.MaxHold <= limit }) {
			return ""
		}
		return fmt.Sprintf("a max_hold of at most %v (--max-hold)", limit)
	}
}

// canAwaitExpiry reports whether the profile has a lease, and the lease is short enough
// for a case to wait until it expires.
func (t *Trial) canAwaitExpiry(c core.Capabilities) bool {
	return hasLease(c) && c.MaxHold <= t.Subject.MaxHold
}

// canAwaitRedelivery reports whether a case can wait for an unsettled message to reach a new process.
func (t *Trial) canAwaitRedelivery(c core.Capabilities) bool {
	return redelivers(c) && (c.Unsettled != core.UnsettledOnTimeout || t.canAwaitExpiry(c))
}

func caseRequeueRedelivers(t *Trial) {
	rounds := uint32(3)
	p, s := t.startSubscribed()
	ms := t.messagesWithHeaders(4)
	t.FeedMessages(p, ms)
	ds := t.requireProfile(s.awaitKeys(Keys(ms)), "requeue support", canRequeue)
	soonest, hold := t.Subject.Wait, time.Duration(0)
	for _, d := range ds {
		if limit := d.Caps.MaxDeliveries; limit > 0 {
			rounds = min(rounds, limit-1)
		}
		if countsDeliveries(d.Caps) && !hasLease(d.Caps) && d.Attempt != 1 && !t.Info.SharedNames {
			t.failf(fixAttempt, "the first delivery of message %s has attempt %d instead of 1", d.Key, d.Attempt)
		}
	}
	for range rounds {
		sent := time.Now()
		ds = s.expectDone(core.VerdictRequeue, ds...)
		redeliveries := s.expectRedelivery(ds, nil, "")
		s.checkRedeliveries(ds, redeliveries, causeRequeue)
		ds = nonNil(redeliveries)
		for _, d := range ds {
			soonest, hold = min(soonest, d.At.Sub(sent)), d.Caps.MaxHold
		}
	}
	if hold > 0 && soonest > hold/2 {
		t.Errorf("an immediate REQUEUE took at least %v: messages were redelivered only because max_hold (%v) expired",
			soonest.Round(time.Millisecond), hold)
	}
	done := s.expectDone(core.VerdictAck, s.checkRefunds(ds)...)
	s.expectAbsent(keysOf(done), "their ACK returned DONE")
	s.shutDown()
}

// checkRefunds checks that a requeue with Refund does not raise the attempt count, where the profile allows one.
// It returns ds with each refunded delivery replaced by its redelivery.
func (s *Sub) checkRefunds(ds []*Delivery) (current []*Delivery) {
	var refunded []*Delivery
	for _, d := range ds {
		if !d.Caps.Refunds {
			current = append(current, d)
		} else if s.expectResult(d, frame.VerdictRun{Kind: core.VerdictRequeue, Refund: true}, frame.SettleDone) {
			refunded = append(refunded, d)
		}
	}
	if len(refunded) == 0 {
		return current
	}
	redeliveries := s.expectRedelivery(refunded, nil, "")
	for i, d := range redeliveries {
		if d != nil && d.Attempt != refunded[i].Attempt && !refunded[i].mayHaveExpired() {
			s.t.failf("Leave a refunded delivery out of the count, or do not declare refunds.",
				"message %s was redelivered with attempt %d after a refund of attempt %d", d.Key, d.Attempt, refunded[i].Attempt)
		}
	}
	return append(current, nonNil(redeliveries)...)
}

func caseDeliveryLimit(t *Trial) {
	const (
		deliveriesWithoutLimit = 25  // more than the default delivery limits of common brokers
		maxDeliveries          = 100 // keeps the case short if the declared limit is high
	)
	_, s := t.startSubscribed()
	d := t.requireProfile(s.feedAndTake(len(t.Info.Profiles)), "requeue support", canRequeue)[0]
	declared := d.Caps.MaxDeliveries
	for n := uint32(1); n < min(cmp.Or(declared, deliveriesWithoutLimit), maxDeliveries); n++ {
		s.expectDone(core.VerdictRequeue, d)
		redeliveries, extra := s.awaitRedelivery([]*Delivery{d}, t.Subject.Wait)
		if redeliveries[0] == nil {
			t.Fatalf("message %s was not redelivered within %v after %d deliveries, but max_deliveries is %d%s", d.Key, t.Subject.Wait, n, declared, s.stateSuffix())
		}
		s.dismiss(extra...)
		d = redeliveries[0]
	}
	s.shutDown()
}

func nonNil(ds []*Delivery) []*Delivery {
	var kept []*Delivery
	for _, d := range ds {
		if d != nil {
			kept = append(kept, d)
		}
	}
	return kept
}

// requeueDelays returns two delays to test, within the profile's limits.
func requeueDelays(c core.Capabilities) []time.Duration {
	ds := []time.Duration{300 * time.Millisecond, time.Second}
	limit := c.MaxDelay
	if c.MaxHold > 0 && (limit == 0 || c.MaxHold < limit) {
		limit = c.MaxHold
	}
	if limit > 0 && limit < 2*ds[1] {
		ds = []time.Duration{limit / 6, limit / 3}
	}
	return ds
}

func caseDelayedRequeue(t *Trial) {
	s, restartDelay := t.startBeforeRestart()
	ms := t.messagesWithHeaders(4)
	fed := time.Now()
	t.FeedMessages(s.p, ms)
	ds := t.requireProfile(s.awaitKeys(Keys(ms)), "a delayed requeue", canDelay)
	dueAt := make([]time.Time, len(ds)) // earliest time for each redelivery
	delay, accepted := make([]time.Duration, len(ds)), make([]bool, len(ds))
	for i, d := range ds {
		choice := requeueDelays(d.Caps)
		delay[i] = choice[i%len(choice)]
		dueAt[i] = time.Now().Add(delay[i])
		accepted[i] = s.expectResult(d, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: delay[i]}, frame.SettleDone)
	}
	redeliveries := s.expectRedelivery(ds, nil, "")
	var latest time.Duration
	for i, d := range redeliveries {
		if d == nil || !accepted[i] { // a rewind can void a delivery before its REQUEUE
			continue
		}
		late := d.At.Sub(dueAt[i])
		switch lease := ds[i].Caps.MaxHold; {
		case late < -clockTolerance && lease > 0 && d.At.Sub(fed) >= lease:
			t.Notef("the lease of a delivery ended before the delay of its REQUEUE")
		case late < -clockTolerance:
			t.Errorf("message %s was redelivered too early, %v after a REQUEUE with a delay of %v", d.Key, (delay[i] + late).Round(time.Millisecond), delay[i])
		case late > t.Subject.Late:
			t.Errorf("message %s was redelivered %v after its delay of %v ended, want at most %v (--late)", d.Key, late.Round(time.Millisecond), delay[i], t.Subject.Late)
		default:
			latest = max(latest, late)
		}
	}
	t.Notef("the slowest of %d delayed messages was %v late", len(redeliveries), latest.Round(time.Millisecond))
	s.checkRedeliveries(ds, redeliveries, causeRequeue)
	s.expectDone(core.VerdictAck, nonNil(redeliveries)...)
	if t.Failed() {
		return
	}
	s = s.checkRetrySurvivesRestart(restartDelay)
	t.checkDelayReturnsCredit(s.p, s)
	s.shutDown()
}

// checkDelayReturnsCredit requeues with a long delay in a window of 1 and expects the
// next message to arrive.
func (t *Trial) checkDelayReturnsCredit(p *Process, s *Sub) {
	s.Credit(1, defaultWindowBytes)
	s.Barrier()
	d := s.awaitKeys(t.Feed(p, 1))[0]
	if !canDelay(d.Caps) {
		return
	}
	delay := 3 * t.Subject.Wait
	if limit := d.Caps.MaxDelay; limit > 0 && limit <= delay {
		delay = limit - 1
	}
	if hasLease(d.Caps) {
		delay = min(delay, d.Caps.MaxHold/3)
	}
	if !s.expectResult(d, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: delay}, frame.SettleDone) {
		return
	}
	keys := t.Feed(p, 1)
	if !s.awaitDelivery(t.Subject.Wait) {
		t.Fatalf("no message arrived in a window of 1 during a requeue delay of %v; REQUEUE must return credit immediately", delay)
	}
	if next := s.Next(); next.Key != keys[0] && delay > t.Subject.Wait {
		t.Errorf("a message requeued with a delay of %v arrived before a later, undelayed message; it must wait for its delay", delay)
	}
}

func caseRejectIsPermanent(t *Trial) {
	_, s := t.startSubscribed()
	ds := t.requireProfile(s.feedAndTake(4), "reject support", canReject)
	fed := time.Now()
	var rejected []*Delivery
	for _, d := range ds {
		if s.expectResult(d, frame.VerdictRun{Kind: core.VerdictReject, Reason: "the case does not want it"}, frame.SettleDone) {
			rejected = append(rejected, d)
		}
	}
	keys := keysOf(rejected)
	s.expectAbsent(keys, "their REJECT returned DONE")
	s.shutDown()
	_, s = t.startSubscribed()
	if len(rejected) > 0 {
		// If the reject never reached the source, the message returns when its lease
		// expires.
		if hold := rejected[0].Caps.MaxHold; hold > 0 && hold <= min(t.Subject.MaxHold, maxOptionalLeaseWait) {
			s.sleepUntil(fed.Add(hold))
		}
	}
	s.expectAbsent(keys, "their REJECT returned DONE before a graceful restart")
	s.shutDown()
}

// caseReleaseDoesNotRequeue releases every delivery, and checks for redeliveries before
// and after a graceful restart.
func caseReleaseDoesNotRequeue(t *Trial) {
	p, s := t.startSubscribed()
	fed := time.Now()
	expected := &restartExpectation{}
	var unleased []*Delivery // deliveries without a lease, which must not be redelivered on this stream
	for _, d := range s.feedAndTake(6) {
		run := frame.VerdictRun{Kind: core.VerdictRelease}
		if !s.expectResult(d, run, frame.SettleDone) {
			continue
		}
		s.expectReleased(d, &run)
		if !hasLease(d.Caps) {
			unleased = append(unleased, d)
		}
		expected.addUnsettled(t, d)
	}
	s.expectAbsent(keysOf(unleased), "RELEASE must not requeue the message")
	if t.Failed() {
		return
	}
	s.End()
	p.Close()
	_, s = t.startSubscribed()
	redeliveries := s.expectRedelivery(expected.redelivered, keysOf(expected.lost), noRedeliveryReason)
	s.checkRedeliveries(expected.redelivered, redeliveries, causeOther)
	for i, d := range redeliveries {
		if d == nil || expected.redelivered[i].Caps.Unsettled != core.UnsettledOnTimeout {
			continue
		}
		if hold := d.Caps.MaxHold; d.At.Before(fed.Add(hold - clockTolerance)) {
			t.Notef("a released message was redelivered before its lease of %v ended", hold)
		}
	}
	s.expectAbsent(keysOf(expected.lost), noRedeliveryReason)
	s.shutDown()
}

// maxOptionalLeaseWait is the longest lease whose expiry a case waits for when the
// check is optional.
const maxOptionalLeaseWait = 3 * time.Second

// sleepUntil waits until deadline or the end of the stream. Deliveries keep arriving
// meanwhile.
func (s *Sub) sleepUntil(deadline time.Time) {
	s.waitUpTo(time.Until(deadline), func() bool { return s.streamDone })
}

// caseExtendRenewsLease keeps extending a lease until well past max_hold.
func caseExtendRenewsLease(t *Trial) {
	p, s := t.startSubscribed()
	fed := time.Now()
	ds := t.requireProfile(s.awaitKeys(t.Feed(p, 4)), "an extendable lease", func(c core.Capabilities) bool {
		return c.Extend && t.canAwaitExpiry(c)
	})
	d := ds[0]
	for _, other := range ds[1:] {
		s.Finish(other)
	}
	maxHold := d.Caps.MaxHold
	hold := maxHold - maxHold/8 // an extension must be shorter than max_hold
	last, deadline := fed, fed.Add(maxHold*8/5)
	for time.Now().Before(deadline) {
		sent := time.Now()
		if sent.Sub(last) > hold*4/5 {
			t.Skipf("this machine was too slow to extend a lease of %v in time", maxHold)
		}
		r := s.SettleOne(frame.VerdictRun{First: d.ID, Kind: core.VerdictExtend, Hold: hold})
		if r.Status == frame.SettleStale && time.Since(last) > hold {
			t.Skipf("this machine was too slow to extend a lease of %v in time", maxHold)
		}
		if r.Status != frame.SettleDone {
			t.Fatalf("EXTEND by %v of delivery %d returned %s instead of DONE%s, %v after it was sent; max_hold is %v",
				hold, d.ID, statusName(r.Status), faultSuffix(r.Fault), time.Since(fed).Round(time.Millisecond), maxHold)
		}
		last = sent
		s.sleepUntil(sent.Add(min(maxHold/4, time.Until(deadline))))
	}
	if time.Since(last) > hold*4/5 {
		t.Skipf("this machine was too slow to extend a lease of %v in time", maxHold)
	}
	if s.isVoid(d) {
		t.Errorf("delivery %d was voided although its lease was extended by %v every %v", d.ID, hold, maxHold/4)
	}
	s.forbidKeys(s.TakeAfter(0), []string{d.Key}, "its lease was extended in time")
	s.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
	s.shutDown()
}
