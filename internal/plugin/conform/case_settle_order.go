// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
)

func settleOrderCases() []Case {
	return []Case{
		{
			ID: "settle/cumulative", Section: sectionVerdicts,
			Claim:   "A cumulative ACK is deferred until all earlier deliveries of its scope are acked, and settles no other delivery.",
			Fix:     "Answer each ACK with DONE, but commit a scope only up to its first delivery that is not acked. In Go, use pluginapi/driver or pluginapi.Cumulative.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("cumulative acks", acksCumulative)), Needs: needFeed, Run: caseCumulativeAcks,
		},
		{
			ID: "settle/order", Section: sectionCapabilities,
			Claim:   "Messages arrive in the declared order, overall or within each scope.",
			Fix:     "Deliver messages in the order that the source provides them, or declare a weaker order.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("ordered delivery", isOrdered)), Needs: needFeed, Run: caseDeliveryOrder,
		},
		{
			ID: "settle/identity", Section: sectionDeliveries,
			Claim:   "Each message has a unique identity that is stable across redeliveries.",
			Fix:     fixIdentity,
			Applies: ifSubscribes, Needs: needFeed, Run: caseMessageIdentity,
		},
		{
			ID: "settle/caught-up", Section: sectionDeliveries,
			Claim:   "caught_up is sent only when the backlog is empty.",
			Fix:     "Send caught_up each time the last backlog message has been delivered, or never send it.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseCaughtUpAfterBacklog,
		},
		{
			ID: "settle/published-at", Section: sectionDeliveries,
			Claim:   "published_at is the publish time in Unix nanoseconds, or 0.",
			Fix:     "Convert the broker's timestamp to Unix nanoseconds, or leave published_at at 0.",
			Applies: ifSubscribes, Needs: needFeed, Run: casePublishTimestamp,
		},
	}
}

// caseCumulativeAcks acks the first three deliveries of a scope out of order, which
// must commit exactly those three. It then leaves one delivery unacked and acks the
// later ones. The unacked message must be redelivered, both after a kill and after a
// graceful shutdown.
func caseCumulativeAcks(t *Trial) {
	p, s := t.startSubscribed()
	ds, scope := s.feedCumulativeScope()
	acked := keysOf(s.expectDone(core.VerdictAck, scope[2], scope[0], scope[1]))
	unacked := slices.DeleteFunc(ds, func(d *Delivery) bool { return slices.Contains(scope[:3], d) || !redelivers(d.Caps) })
	s.End()
	p.Close()
	p, s = t.startSubscribed()
	s.expectRedelivery(unacked, acked, "they were acked before a graceful restart")

	for _, kill := range []bool{true, false} {
		if t.Failed() || !redelivers(scope[0].Caps) {
			break
		}
		s.finishAll()
		_, scope = s.feedCumulativeScope()
		gap, state := scope[1], "unsettled when the plugin was killed"
		s.expectDone(core.VerdictAck, scope[0])
		if !kill {
			state = "released before a graceful shutdown"
			s.expectDone(core.VerdictRelease, gap)
		}
		s.expectDone(core.VerdictAck, scope[2:]...)
		if kill {
			s.TakeAfter(t.Subject.Quiet) // give the plugin time to commit in the background
			p.Kill()
		} else {
			s.End()
			p.Close()
		}
		p, s = t.startSubscribed()
		limit := t.redeliveryTimeout(scope)
		if redeliveries, _ := s.awaitRedelivery([]*Delivery{gap}, limit); redeliveries[0] == nil {
			t.Errorf("message %s was lost: it was %s, later messages of its scope were acked, and it was not redelivered within %v%s", gap.Key, state, limit, s.stateSuffix())
		}
	}
	s.shutDown()
}

// feedCumulativeScope feeds messages and returns the deliveries whose profile has
// cumulative acks. It also returns the deliveries of the largest scope, oldest first.
// It skips the case if that scope has fewer than three.
func (s *Sub) feedCumulativeScope() (all, largest []*Delivery) {
	all = s.t.requireProfile(s.feedAndTake(12), "cumulative acks", acksCumulative)
	sortByID(all)
	scopes := map[string][]*Delivery{}
	for _, d := range all {
		scopes[d.Scope] = append(scopes[d.Scope], d)
		if len(scopes[d.Scope]) > len(largest) {
			largest = scopes[d.Scope]
		}
	}
	if len(largest) < 3 {
		s.t.Skipf("only %d of %d messages arrived in one scope", len(largest), len(all))
	}
	return all, largest
}

// caseDeliveryOrder feeds more messages than fit in a frame and checks their order,
// ignoring redeliveries. If the transport keeps messages, the case builds a backlog
// before granting credit.
func caseDeliveryOrder(t *Trial) {
	const messages = 300
	p := t.StartConnected()
	s := p.Open(t.registration())
	if !t.Info.All(redelivers) { // this transport may drop messages while there is no credit
		s.Credit(defaultWindowMessages, defaultWindowBytes)
	}
	keys := t.Feed(p, messages)
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	index := map[string]int{}
	for i, k := range keys {
		index[k] = i
	}
	ds := s.awaitKeys(keys)
	byID := make([]*Delivery, len(ds))
	copy(byID, ds)
	sortByID(byID)
	last := map[string]*Delivery{}
	for _, d := range byID {
		scope, within := "", "overall"
		switch d.Caps.Order {
		case core.OrderNone:
			continue
		case core.OrderPerScope:
			scope, within = "scope "+d.Scope, "within scope "+d.Scope
		case core.OrderTotal:
		}
		if before := last[scope]; before != nil && index[before.Key] > index[d.Key] {
			t.Fatalf("message %d of %d arrived after message %d; publish order must be kept %s", index[d.Key]+1, messages, index[before.Key]+1, within)
		}
		last[scope] = d
	}
	s.shutDown()
}

// caseMessageIdentity compares identities across requeues and a restart, and between two
// messages with the same payload.
func caseMessageIdentity(t *Trial) {
	p, s := t.startSubscribed()
	ds := s.feedAndTake(6)
	withIdentity := 0
	for i, d := range ds {
		if len(d.Identity) == 0 {
			continue
		}
		withIdentity++
		for _, other := range ds[:i] {
			if bytes.Equal(d.Identity, other.Identity) && d.Scope == other.Scope {
				t.Errorf("messages %s and %s share the identity %q; identities must be unique", other.Key, d.Key, d.Identity)
			}
		}
	}
	if withIdentity == 0 {
		s.shutDown()
		t.NotApplicablef("no delivery has an identity")
	}
	t.checkEqualPayloads(p, s)
	var requeued, unsettled []*Delivery
	for i, d := range ds {
		switch {
		case i%2 == 0 && canRequeue(d.Caps):
			requeued = append(requeued, d)
		case redelivers(d.Caps) && d.Caps.Unsettled != core.UnsettledOnTimeout:
			unsettled = append(unsettled, d)
		}
	}
	requeued = s.expectDone(core.VerdictRequeue, requeued...)
	redeliveries := s.expectRedelivery(requeued, nil, "")
	s.checkRedeliveries(requeued, redeliveries, causeRequeue)
	s.dismiss(nonNil(redeliveries)...)
	unsettled = s.replaceRewound(unsettled)
	s.End()
	p.Close()
	if len(unsettled) == 0 {
		return
	}
	_, s = t.startSubscribed()
	s.checkRedeliveries(unsettled, s.expectRedelivery(unsettled, nil, ""), causeShutdown)
	s.shutDown()
}

// checkEqualPayloads sends one payload twice and expects two different identities.
func (t *Trial) checkEqualPayloads(p *Process, s *Sub) {
	m := t.Messages(t.feedTarget(), 1, 0)[0]
	t.FeedMessages(p, []core.Message{m, m})
	var arrived []*Delivery
	s.waitUpTo(min(t.Subject.Wait/4, 5*time.Second), func() bool { return len(s.queue) >= 2 || s.streamDone })
	for _, d := range s.TakeAfter(0) {
		if d.Key == keyOf(m.Payload) {
			arrived = append(arrived, d)
		}
	}
	if len(arrived) < 2 {
		t.Notef("got %d of two messages with the same payload", len(arrived))
	} else if a, b := arrived[0], arrived[1]; len(a.Identity) > 0 && bytes.Equal(a.Identity, b.Identity) && a.Scope == b.Scope && !s.isVoid(a) {
		t.Errorf("two messages with the same payload share the identity %q; identities must be unique", a.Identity)
	}
	s.dismiss(arrived...)
}

// caseCaughtUpAfterBacklog feeds more messages than fit in the window, so that a
// premature caught_up is likely to show.
func caseCaughtUpAfterBacklog(t *Trial) {
	const messages = 40
	p := t.StartConnected()
	s := p.Open(t.registration())
	window := uint64(defaultWindowMessages) // without acks, a small window could make the transport drop the backlog
	if t.Info.All(canAck) {
		window = 4
	}
	s.Credit(window, defaultWindowBytes)
	keys := t.Feed(p, messages)
	s.Barrier() // ignore any caught_up sent during feeding
	s.mu.Lock()
	skip := len(s.caughtUp)
	s.mu.Unlock()
	s.mustAwaitAll(keys, func(d *Delivery) { s.Finish(d) })
	s.dismissUnexpected(s.TakeAfter(t.Subject.Quiet))
	s.mu.Lock()
	for _, n := range s.caughtUp[skip:] {
		delivered := map[string]bool{}
		for _, d := range s.received[:n] {
			delivered[d.Key] = true
		}
		missing := 0
		for _, k := range keys {
			if !delivered[k] {
				missing++
			}
		}
		if missing > 0 {
			t.Errorf("caught_up arrived while %d of %d messages had not been delivered; it must follow the whole backlog", missing, messages)
		}
	}
	caughtUps := len(s.caughtUp)
	s.mu.Unlock()
	if caughtUps == 0 {
		t.Notef("the plugin never sent caught_up, which is optional")
		s.shutDown()
		return
	}
	s.awaitKeys(t.Feed(p, 1))
	if !s.waitFor(func() bool { return len(s.caughtUp) > caughtUps }) {
		t.Errorf("caught_up was not repeated within %v of a new delivery; send it each time the backlog empties", t.Subject.Wait)
	}
	s.shutDown()
}

// casePublishTimestamp detects timestamps that are in the wrong unit or far from the
// publish time.
func casePublishTimestamp(t *Trial) {
	const skew = 10 * time.Minute // allowed error of the transport's clock
	p, s := t.startSubscribed()
	before := time.Now().Add(-skew)
	ds := s.awaitKeys(t.Feed(p, 3))
	after := time.Now().Add(skew)
	known := 0
	for _, d := range ds {
		if d.PublishedAt == 0 {
			continue
		}
		known++
		if at := time.Unix(0, d.PublishedAt); at.Before(before) || at.After(after) {
			t.Errorf("published_at of delivery %d is %d (%v); it must be Unix nanoseconds, or 0 if unknown", d.ID, d.PublishedAt, at.UTC())
		}
	}
	s.shutDown()
	if known == 0 {
		t.NotApplicablef("no delivery has published_at")
	}
}
