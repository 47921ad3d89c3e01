// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func unsettledVoidCases() []Case {
	return []Case{
		{
			ID: "unsettled/after-timeout", Section: sectionVoid,
			Claim:   "A delivery is voided when its lease expires, not before, and is then redelivered if the profile declares it.",
			Fix:     "Declare the real lease as max_hold. Send a void when it expires, with returns set if the message will be redelivered.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("a max_hold", hasLease)), Needs: allNeeds(needFeed, needShortLease(hasLease)), Run: caseVoidOnLeaseExpiry,
		},
		{
			ID: "unsettled/void", Section: sectionVoid,
			Claim:   "Voided deliveries free their credit, get STALE for later verdicts, and are redelivered only if the void's returns field is set.",
			Fix:     "When voiding a delivery, forget it and free its credit. Set returns only if the source will redeliver it.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("ack support", canAck), ifCanVoid),
			Needs:   allNeeds(needFeed, needVoidTrigger), Proxied: true, Disconnects: true, Run: caseVoidFreesCredit,
		},
		{
			ID: "unsettled/disconnect", Section: sectionVoid,
			Claim:   "After a reconnect, deliveries are voided before they are redelivered, and the subscription continues.",
			Fix:     "When the connection drops, void the unsettled deliveries, with returns set if the profile declares redelivery. Then reconnect and resubscribe. With ON_REBALANCE, deliveries may stay valid instead, and their acks must still reach the source.",
			Applies: allConditions(ifSubscribes, ifHasBroker), Needs: allNeeds(needFeed, needDisconnect), Proxied: true, Disconnects: true, Run: caseVoidOnDisconnect,
		},
	}
}

// ifCanVoid excludes a plugin that has neither leases nor a connection to lose.
func ifCanVoid(info *PluginInfo) string {
	if info.Any(hasLease) {
		return ""
	}
	return ifHasBroker(info)
}

// needVoidTrigger skips the case unless the suite can cause a void, by a disconnect or a short lease.
func needVoidTrigger(info *PluginInfo) string {
	if needDisconnect(info) == "" || needShortLease(hasLease)(info) == "" {
		return ""
	}
	return "a way to drop the plugin's connection (--broker or --disconnect), or a lease within --max-hold"
}

// caseVoidOnLeaseExpiry lets the leases of a full window expire.
func caseVoidOnLeaseExpiry(t *Trial) {
	const window = 4
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(window, defaultWindowBytes)
	fed := time.Now() // no lease starts before this time
	all := s.feedAndTake(window)
	ds := t.requireProfile(all, "a max_hold", t.canAwaitExpiry)
	for _, d := range all {
		if !t.canAwaitExpiry(d.Caps) {
			s.Finish(d)
		}
	}
	s.awaitVoid(ds, t.longestLease(ds)+t.Subject.Late)
	for _, d := range ds {
		hold := d.Caps.MaxHold
		s.mu.Lock()
		void, when, returns := d.void, d.voidTime, d.willRedeliver
		s.mu.Unlock()
		switch {
		case !void:
			t.Errorf("delivery %d was not voided within %v of the end of its lease of %v", d.ID, t.Subject.Late, hold)
		case when.Before(fed.Add(hold - clockTolerance)):
			t.Errorf("delivery %d was voided %v after its message was sent, but max_hold is %v", d.ID, when.Sub(fed).Round(time.Millisecond), hold)
		case !returns && d.Caps.Unsettled == core.UnsettledOnTimeout:
			t.Errorf("the void of delivery %d does not set returns, but the profile declares redelivery on timeout", d.ID)
		}
	}
	s.checkRedeliveries(ds, s.checkRedeliveryAfterVoid(ds), causeOther)
	s.shutDown()
}

func (t *Trial) longestLease(ds []*Delivery) time.Duration {
	var hold time.Duration
	for _, d := range ds {
		hold = max(hold, d.Caps.MaxHold)
	}
	return hold
}

func (s *Sub) awaitVoid(ds []*Delivery, timeout time.Duration) {
	s.waitUpTo(timeout, func() bool {
		for _, d := range ds {
			if !d.void {
				return s.streamDone
			}
		}
		return true
	})
}

// checkRedeliveryAfterVoid checks that a voided delivery is redelivered if and only if
// its void had the "returns" flag set. The result has one entry for each input
// delivery: its redelivery, or nil.
func (s *Sub) checkRedeliveryAfterVoid(ds []*Delivery) []*Delivery {
	var returning, lost []*Delivery
	for _, d := range ds {
		s.mu.Lock()
		void, returns := d.void, d.willRedeliver
		s.mu.Unlock()
		switch {
		case !void:
			continue
		case returns:
			returning = append(returning, d)
		default:
			lost = append(lost, d)
		}
		if r := s.SettleOne(frame.VerdictRun{First: d.ID, Kind: core.VerdictRelease}); r.Status != frame.SettleStale {
			s.t.Errorf("RELEASE of delivery %d, which is void, returned %s instead of STALE", d.ID, statusName(r.Status))
		}
	}
	const why = "their void did not set returns"
	redeliveries := s.expectRedelivery(returning, keysOf(lost), why)
	s.checkVoidedFirst(returning, redeliveries)
	inOrder := make([]*Delivery, len(ds))
	for i, d := range ds {
		for k, b := range returning {
			if b == d {
				inOrder[i] = redeliveries[k]
			}
		}
	}
	if len(lost) > 0 {
		s.forbidKeys(s.TakeAfter(s.t.Subject.Quiet), keysOf(lost), why)
	}
	return inOrder
}

// checkVoidedFirst checks that each delivery was voided before its message was
// redelivered.
func (s *Sub) checkVoidedFirst(original, redeliveries []*Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, d := range redeliveries {
		if d != nil && (!original[i].void || original[i].lastIDAtVoid >= d.ID) {
			s.t.failf(fixVoidFirst, "message %s was redelivered as delivery %d before its delivery %d was voided", d.Key, d.ID, original[i].ID)
		}
	}
}

// caseVoidFreesCredit fills the window and gets its deliveries voided, by a disconnect
// if possible or else by lease expiry. The whole window must then be free again.
func caseVoidFreesCredit(t *Trial) {
	const window = 6
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(window, defaultWindowBytes)
	ds := t.requireProfile(s.feedAndTake(window), "ack support", canAck)
	s.provokeVoid(ds)
	void := 0
	for _, d := range ds {
		if s.isVoid(d) {
			void++
		}
	}
	if void == 0 {
		t.Skipf("no delivery was voided by a disconnect or lease expiry")
	}
	redeliveries := s.checkRedeliveryAfterVoid(ds)
	for i, d := range redeliveries {
		switch {
		case d != nil:
			s.expectSettles(d)
		case !s.isVoid(ds[i]):
			s.ackDuringOutage(ds[i])
		}
	}
	// The whole window is free again.
	s.finishAll()
	s.Finish(s.awaitKeys(t.feedAfterDisconnect(p, window))...)
	s.shutDown()
}

// provokeVoid disconnects the plugin, or else lets the leases expire, and waits for ds to be voided.
func (s *Sub) provokeVoid(ds []*Delivery) {
	switch t := s.t; {
	case needDisconnect(t.Info) != "":
		s.awaitVoid(ds, t.longestLease(ds)+t.Subject.Late)
	case !t.Info.All(survivesReconnect):
		t.disconnect(s.p)
		s.awaitVoid(ds, t.Subject.Wait)
	case t.proxy != nil: // deliveries survive a reconnect, so keep the network down until the group session expires
		t.proxy.Cut()
		s.awaitVoid(ds, scaleByLoad(t.Subject.Late))
		t.proxy.Restore()
	default:
		t.disconnect(s.p)
		s.awaitVoid(ds, t.Subject.Quiet)
	}
}

// ackDuringOutage acks d during a disconnect or rebalance, and reports whether the
// result is DONE. It also allows STALE, because d may be voided first, and FAILED with a
// transient fault.
func (s *Sub) ackDuringOutage(d *Delivery) bool {
	if s.isVoid(d) {
		return false
	}
	r := s.SettleOne(frame.VerdictRun{First: d.ID, Kind: core.VerdictAck})
	transient := r.Status == frame.SettleFailed && r.Fault != nil && r.Fault.Transient
	if r.Status != frame.SettleDone && r.Status != frame.SettleStale && !transient {
		s.t.failf(fixOutage, "ACK of delivery %d during a disconnect or rebalance returned %s instead of DONE, STALE or a transient FAILED%s", d.ID, statusName(r.Status), faultSuffix(r.Fault))
	}
	return r.Status == frame.SettleDone
}

// expectSettles checks that a delivery that was not voided can be settled.
func (s *Sub) expectSettles(d *Delivery) {
	s.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
}

// feedAfterDisconnect feeds n messages and returns their keys. It retries publishes
// while the plugin reconnects.
func (t *Trial) feedAfterDisconnect(p *Process, n int) []string {
	ms := t.Messages(t.feedTarget(), n, 0)
	if t.Subject.Inject != nil {
		t.FeedMessages(p, ms)
		return Keys(ms)
	}
	p.Publisher().publishUntilConfirmed(ms, "a disconnect")
	return Keys(ms)
}

// caseVoidOnDisconnect drops the connection while some deliveries are acked and others
// are unsettled. Acked messages may be redelivered, because DONE does not promise that
// the ack has reached the source.
func caseVoidOnDisconnect(t *Trial) {
	p, s := t.startSubscribed()
	expected := s.feedAndAckSome(9)
	t.disconnect(p)
	if t.Info.All(survivesReconnect) {
		s.checkDeliveriesAfterReconnect(expected.redelivered)
		return
	}
	var mustVoid []*Delivery // the disconnect must void these
	for _, d := range expected.redelivered {
		if d.Caps.Unsettled != core.UnsettledOnTimeout && !survivesReconnect(d.Caps) {
			mustVoid = append(mustVoid, d)
		}
	}
	for _, d := range expected.lost {
		if canAck(d.Caps) {
			mustVoid = append(mustVoid, d)
		}
	}
	s.awaitVoid(mustVoid, t.Subject.Wait)
	for _, d := range mustVoid {
		s.mu.Lock()
		void, returns := d.void, d.willRedeliver
		s.mu.Unlock()
		switch want := redelivers(d.Caps); {
		case !void:
			t.Errorf("delivery %d was not voided within %v of the disconnect; check that the connection was dropped", d.ID, t.Subject.Wait)
		case returns != want:
			t.Errorf("the void of delivery %d has %s, which contradicts its profile", d.ID, map[bool]string{true: "returns=true", false: "returns=false"}[returns])
		}
	}
	s.checkRedeliveries(mustVoid, s.checkRedeliveryAfterVoid(mustVoid), causeOther)
	var leased []*Delivery // leased deliveries whose ack after the disconnect did not return DONE
	for _, d := range expected.redelivered {
		if d.Caps.Unsettled == core.UnsettledOnTimeout && !s.ackDuringOutage(d) {
			leased = append(leased, d)
		}
	}
	s.checkRedeliveries(leased, s.expectRedelivery(leased, keysOf(expected.lost), noRedeliveryReason), causeOther)
	s.Finish(s.awaitKeys(t.feedAfterDisconnect(p, 3))...)
	s.forbidKeys(s.TakeAfter(t.Subject.Quiet), keysOf(expected.lost), noRedeliveryReason)
	s.shutDown()
}

// checkDeliveriesAfterReconnect checks deliveries whose profile lets them stay valid
// across a disconnect. They must be in id order. Each must either stay valid, or be
// voided and then redelivered. Once messages flow again, acks must reach the source.
func (s *Sub) checkDeliveriesAfterReconnect(ds []*Delivery) {
	t := s.t
	// This ack may fail, which releases its delivery. Use the last delivery, because an
	// earlier released one would block the cumulative acks of those after it.
	s.ackDuringOutage(ds[len(ds)-1])
	_, more := s.TakeKeys(t.feedAfterDisconnect(s.p, 3))
	more = append(more, s.TakeAfter(t.Subject.Quiet)...)
	var acked []*Delivery
	for _, original := range ds[:len(ds)-1] {
		isRedelivery := func(d *Delivery) bool { return d.Key == original.Key }
		if s.isVoid(original) && !slices.ContainsFunc(more, isRedelivery) {
			first, others := s.TakeKeys([]string{original.Key})
			more = append(append(more, others...), first[original.Key])
		}
		d := original
		if i := slices.IndexFunc(more, isRedelivery); i >= 0 {
			d = more[i]
			s.checkVoidedFirst([]*Delivery{original}, []*Delivery{d})
			s.checkUnchanged(original, d)
		}
		acked = append(acked, s.expectDone(core.VerdictAck, d)...)
	}
	s.shutDown()
	keys := keysOf(slices.DeleteFunc(acked, s.isVoid))
	_, s = t.startSubscribed()
	s.expectAbsent(keys, "they were acked after the reconnect and before a graceful restart")
	s.shutDown()
}
