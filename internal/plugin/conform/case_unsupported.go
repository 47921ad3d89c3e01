// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func unsupportedCases() []Case {
	return append([]Case{
		{
			ID: "honesty/ack", Section: sectionVerdicts,
			Claim:   "Without ack support, ACK returns UNSUPPORTED and releases the delivery.",
			Fix:     "Answer ACK with UNSUPPORTED and release the delivery, or declare ack in the profile.",
			Applies: allConditions(ifSubscribes, ifAnyProfileLacks("ack support", canAck)), Needs: needFeed,
			Run: func(t *Trial) {
				t.expectUnsupported("no ack", not(canAck), frame.VerdictRun{Kind: core.VerdictAck})
			},
		},
		{
			ID: "honesty/requeue", Section: sectionVerdicts,
			Claim:   "Without requeue support, REQUEUE returns UNSUPPORTED and releases the delivery.",
			Fix:     "Answer REQUEUE with UNSUPPORTED and release the delivery, or declare requeue in the profile.",
			Applies: allConditions(ifSubscribes, ifAnyProfileLacks("requeue support", canRequeue)), Needs: needFeed,
			Run: func(t *Trial) {
				t.expectUnsupported("no requeue", not(canRequeue), frame.VerdictRun{Kind: core.VerdictRequeue}, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: time.Second})
			},
		},
		{
			ID: "honesty/delay", Section: sectionVerdicts,
			Claim:   "Without delay support, a delayed REQUEUE returns UNSUPPORTED and requeues nothing.",
			Fix:     "Answer a REQUEUE that has a delay with UNSUPPORTED, or declare requeue as DELAYED.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("immediate-only requeue", requeuesOnlyImmediately)), Needs: needFeed,
			Run: func(t *Trial) {
				t.expectUnsupported("immediate-only requeue", requeuesOnlyImmediately, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: time.Millisecond}, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: time.Hour})
			},
		},
		{
			ID: "honesty/max-delay", Section: sectionVerdicts,
			Claim:   "REQUEUE returns UNSUPPORTED for a delay of max_delay or more, and DONE just below it.",
			Fix:     "Accept only delays strictly below max_delay. Answer others with UNSUPPORTED and release the delivery.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("a max_delay", hasMaxDelay)), Needs: needFeed, Run: caseRequeueDelayLimit,
		},
		{
			ID: "honesty/reject", Section: sectionVerdicts,
			Claim:   "Without reject support, REJECT returns UNSUPPORTED and releases the delivery.",
			Fix:     "Answer REJECT with UNSUPPORTED and release the delivery, or declare reject in the profile.",
			Applies: allConditions(ifSubscribes, ifAnyProfileLacks("reject support", canReject)), Needs: needFeed,
			Run: func(t *Trial) {
				t.expectUnsupported("no reject", not(canReject), frame.VerdictRun{Kind: core.VerdictReject, Reason: "not wanted"})
			},
		},
		{
			ID: "honesty/extend", Section: sectionVerdicts,
			Claim:   "Without extend support, EXTEND returns UNSUPPORTED, and the delivery stays unsettled and keeps its credit.",
			Fix:     "Answer EXTEND with UNSUPPORTED and leave the delivery unsettled, or declare extend in the profile.",
			Applies: allConditions(ifSubscribes, ifAnyProfileLacks("an extendable lease", canExtend)), Needs: needFeed, Run: caseUnsupportedExtend,
		},
		{
			ID: "honesty/max-hold", Section: sectionVerdicts,
			Claim:   "EXTEND by max_hold or more returns UNSUPPORTED, and the delivery stays unsettled and keeps its credit.",
			Fix:     "Answer EXTEND with UNSUPPORTED unless hold is strictly below max_hold, and leave the delivery unsettled.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("an extendable lease", canExtend)), Needs: needFeed, Run: caseExtendLimit,
		},
		{
			ID: "honesty/unknown-verdict", Section: sectionVerdicts,
			Claim:   "An unknown verdict kind returns UNSUPPORTED and releases the delivery.",
			Fix:     "Add a default branch for verdict kinds that answers UNSUPPORTED and releases the delivery.",
			Applies: ifSubscribes, Needs: needFeed,
			Run: func(t *Trial) {
				everyProfile := func(core.Capabilities) bool { return true }
				t.expectUnsupported("any", everyProfile, frame.VerdictRun{Kind: 99}, frame.VerdictRun{Kind: core.VerdictUnspecified}, frame.VerdictRun{Kind: math.MaxUint8})
			},
		},
		{
			ID: "honesty/forgets", Section: sectionCredit,
			Claim:   "An UNSUPPORTED verdict acts as RELEASE: the source is not notified, and the message is redelivered or lost as the profile declares.",
			Fix:     "After an unsupported verdict, forget the delivery without acking or requeuing it at the source.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseUnsupportedVerdictReleases,
		},
	}, unsupportedCallCases()...)
}

func requeuesOnlyImmediately(c core.Capabilities) bool { return c.Requeue == core.RequeueNow }
func hasMaxDelay(c core.Capabilities) bool             { return canDelay(c) && c.MaxDelay > 0 }

// expectUnsupported sends each verdict for a delivery whose profile does not support
// it. The matches function selects such profiles. The plugin must answer UNSUPPORTED
// and release the delivery. The window is 1, so the next message arrives only if the
// credit was returned.
func (t *Trial) expectUnsupported(capabilityName string, matches func(c core.Capabilities) bool, runs ...frame.VerdictRun) {
	const tries = 4 // attempts to get a delivery with a matching profile
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(1, defaultWindowBytes)
	tried := 0
	for _, run := range runs {
		for range tries {
			d := s.awaitKeys(t.Feed(p, 1))[0]
			if !matches(d.Caps) {
				s.Finish(d)
				continue
			}
			tried++
			if s.expectResult(d, run, frame.SettleUnsupported) {
				s.expectReleased(d, &run)
			}
			break
		}
	}
	if tried == 0 {
		t.Skipf("no message arrived with a profile that has %s", capabilityName)
	}
	s.expectNextDelivery("a verdict returned UNSUPPORTED, which frees its credit")
	s.shutDown()
}

// expectReleased checks that further verdicts for d return STALE. The parameter run is
// the verdict that released d, and appears in the failure message.
func (s *Sub) expectReleased(d *Delivery, run *frame.VerdictRun) {
	for _, kind := range []core.VerdictKind{core.VerdictRelease, core.VerdictAck} {
		if r := s.SettleOne(frame.VerdictRun{First: d.ID, Kind: kind}); r.Status != frame.SettleStale && !s.isVoid(d) {
			s.t.Errorf("%v of delivery %d, already released by %s, returned %s instead of STALE", kind, d.ID, verdictName(run), statusName(r.Status))
		}
	}
}

// expectNextDelivery feeds one message and checks that it arrives. The reason says why
// the window should have room, and appears in the failure message.
func (s *Sub) expectNextDelivery(reason string) {
	keys := s.t.Feed(s.p, 1)
	if !s.awaitDelivery(s.t.Subject.Wait) {
		s.t.Fatalf("no message arrived within %v although %s%s", s.t.Subject.Wait, reason, s.stateSuffix())
	}
	if d := s.Next(); d.Key != keys[0] {
		s.dismiss(d)
		s.awaitKeys(keys)
	}
}

// caseRequeueDelayLimit checks that delays of max_delay or more are refused. If
// max_delay is at most an hour, it also checks that a slightly shorter delay is
// accepted, without waiting for the redelivery.
func caseRequeueDelayLimit(t *Trial) {
	const longest = time.Hour
	_, s := t.startSubscribed()
	ds := t.requireProfile(s.feedAndTake(8), "a max_delay", hasMaxDelay)
	for i, d := range ds {
		limit := d.Caps.MaxDelay
		if i == len(ds)-1 && limit <= longest && limit > 1 {
			s.expectResult(d, frame.VerdictRun{Kind: core.VerdictRequeue, Delay: limit - 1}, frame.SettleDone)
			continue
		}
		beyond := []time.Duration{limit, min(limit, math.MaxInt64-1) + 1, math.MaxInt64}
		run := frame.VerdictRun{Kind: core.VerdictRequeue, Delay: beyond[i%len(beyond)]}
		if s.expectResult(d, run, frame.SettleUnsupported) {
			s.expectReleased(d, &run)
		}
	}
	s.expectNextDelivery("verdicts returned UNSUPPORTED, which frees their credit")
	s.shutDown()
}

// caseUnsupportedExtend checks that a delivery still fills a window of 1 after an
// unsupported EXTEND, and can still be settled.
func caseUnsupportedExtend(t *Trial) {
	const tries = 4
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(1, defaultWindowBytes)
	var d *Delivery
	for range tries {
		d = s.awaitKeys(t.Feed(p, 1))[0]
		if !canExtend(d.Caps) {
			break
		}
		s.Finish(d)
		d = nil
	}
	if d == nil {
		t.Skipf("no message arrived with a profile that lacks extend")
	}
	s.expectResult(d, frame.VerdictRun{Kind: core.VerdictExtend, Hold: time.Second}, frame.SettleUnsupported)
	if t.keepsMessagesWithoutCredit(d.Caps) {
		keys := t.Feed(p, 1)
		if more := s.TakeAfter(t.Subject.Quiet / 2); len(more) > 0 && !s.isVoid(d) {
			t.Errorf("a delivery arrived in a window of 1 after an UNSUPPORTED EXTEND, which must not return credit")
			s.Finish(more...)
		}
		s.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
		if !t.Failed() {
			s.awaitKeys(keys)
		}
	} else {
		s.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
	}
	s.shutDown()
}

func caseExtendLimit(t *Trial) {
	_, s := t.startSubscribed()
	ds := t.requireProfile(s.awaitKeys(t.Feed(s.p, 4)), "an extendable lease", canExtend)
	for _, d := range ds {
		for _, hold := range []time.Duration{d.Caps.MaxHold, 2 * d.Caps.MaxHold} {
			s.expectResult(d, frame.VerdictRun{Kind: core.VerdictExtend, Hold: hold}, frame.SettleUnsupported)
		}
		s.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
	}
	s.shutDown()
}

// keepsMessagesWithoutCredit reports whether a source with this profile keeps new
// messages while the window is full, instead of dropping them.
func (t *Trial) keepsMessagesWithoutCredit(c core.Capabilities) bool {
	return canAck(c) && redelivers(c)
}

// caseUnsupportedVerdictReleases sends only unsupported verdicts, then restarts the
// plugin to check that the messages stayed unsettled.
func caseUnsupportedVerdictReleases(t *Trial) {
	p, s := t.startSubscribed()
	ds := s.feedAndTake(6)
	expected := &restartExpectation{}
	noLease := true // stays true if no profile has a lease, whose expiry could cause a redelivery
	for i, d := range ds {
		run := frame.VerdictRun{Kind: 99}
		if i%2 == 1 && !canReject(d.Caps) {
			run = frame.VerdictRun{Kind: core.VerdictReject}
		}
		if !s.expectResult(d, run, frame.SettleUnsupported) {
			continue
		}
		noLease = noLease && !hasLease(d.Caps)
		expected.addUnsettled(t, d)
	}
	if noLease {
		s.expectAbsent(keysOf(ds), "an UNSUPPORTED verdict must not requeue the message")
	}
	s.End()
	p.Close()
	_, s = t.startSubscribed()
	s.expectRedelivery(expected.redelivered, keysOf(expected.lost), noRedeliveryReason)
	s.expectAbsent(keysOf(expected.lost), noRedeliveryReason)
	s.shutDown()
}
