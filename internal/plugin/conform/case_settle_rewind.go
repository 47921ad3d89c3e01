// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func rewindCase() Case {
	return Case{
		ID: "settle/rewind", Section: sectionCapabilities,
		Claim:   "A rewinding requeue voids only the later deliveries in its scope and redelivers them in order.",
		Fix:     "On REQUEUE, void the later unsettled deliveries of that scope with returns set, and redeliver them in order. Otherwise do not declare rewinds.",
		Applies: allConditions(ifSubscribes, ifAnyProfile("a rewinding requeue", rewinds)), Needs: needFeed, Run: caseRewindingRequeue,
	}
}

// caseRewindingRequeue fills the window and leaves more messages waiting. It acks the
// third delivery of a scope and then requeues the second. The later unsettled
// deliveries of that scope must be voided and redelivered in order.
func caseRewindingRequeue(t *Trial) {
	const window, messages = 8, 12
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(window, defaultWindowBytes)
	fed := time.Now() // no lease starts before this time
	keys := t.Feed(p, messages)
	index := map[string]int{}
	for i, k := range keys {
		index[k] = i
	}
	ds := s.takeWithKeys(index, window)
	scope, others := t.largestRewindScope(ds)
	if len(scope) < 4 {
		t.Skipf("only %d of %d messages arrived in one scope with a profile whose requeue rewinds", len(scope), len(ds))
	}
	requeued, acked, later := scope[1], scope[2], scope[3:]
	others = append(others, scope[0])
	limit := t.Subject.Wait
	if hold := requeued.Caps.MaxHold; hold > 0 {
		if time.Since(fed) > hold/4 {
			t.Skipf("this machine was too slow for a lease of %v", hold)
		}
		limit = min(limit, hold/2)
	}
	s.Credit(0, 0) // pause, or the ack's credit would let the plugin deliver a waiting message
	s.Barrier()
	settled := s.expectDone(core.VerdictAck, acked)
	if !s.expectResult(requeued, frame.VerdictRun{Kind: core.VerdictRequeue}, frame.SettleDone) {
		s.shutDown()
		return
	}
	s.awaitVoid(later, limit)
	s.checkRewindVoids(requeued, later, others, limit)
	settled = append(settled, s.expectDone(core.VerdictAck, others...)...)
	s.Credit(window, defaultWindowBytes)

	byKey := s.ackInOrder(requeued, index, settled)
	original := append([]*Delivery{requeued}, later...)
	arrived := make([]*Delivery, len(original))
	for i, d := range original {
		arrived[i] = byKey[d.Key]
	}
	s.checkRedeliveries(original[:1], arrived[:1], causeRequeue)
	s.checkRedeliveries(later, arrived[1:], causeOther)
	s.checkVoidedFirst(later, arrived[1:])
	s.expectAbsent(keysOf(settled), "their ACK returned DONE")
	s.shutDown()
}

// takeWithKeys returns the next n deliveries whose keys are in the index map. It dismisses any others.
func (s *Sub) takeWithKeys(index map[string]int, n int) []*Delivery {
	var ds []*Delivery
	for len(ds) < n {
		d := s.Next()
		if _, own := index[d.Key]; own {
			ds = append(ds, d)
		} else {
			s.dismissUnexpected([]*Delivery{d})
		}
	}
	return ds
}

// largestRewindScope finds the scope with the most deliveries whose profile rewinds on
// requeue. It returns those deliveries, and all the others.
func (t *Trial) largestRewindScope(ds []*Delivery) (scope, others []*Delivery) {
	n, largest := map[string]int{}, ""
	for _, d := range ds {
		if d.Caps.Rewinds {
			n[d.Scope]++
			if n[d.Scope] > n[largest] {
				largest = d.Scope
			}
		}
	}
	for _, d := range ds {
		if d.Caps.Rewinds && d.Scope == largest {
			scope = append(scope, d)
		} else {
			others = append(others, d)
		}
	}
	return scope, others
}

// checkRewindVoids checks that the requeue voided the later deliveries and none of the
// others.
func (s *Sub) checkRewindVoids(requeued *Delivery, later, others []*Delivery, limit time.Duration) {
	for _, d := range later {
		s.mu.Lock()
		void, returns := d.void, d.willRedeliver
		s.mu.Unlock()
		switch {
		case !void:
			s.t.Errorf("delivery %d was not voided within %v of the REQUEUE of delivery %d, which precedes it in its scope",
				d.ID, limit, requeued.ID)
		case !returns:
			s.t.Errorf("the void of delivery %d does not set returns; deliveries after a rewinding REQUEUE must be redelivered", d.ID)
		}
	}
	for _, d := range others {
		if s.isVoid(d) {
			s.t.Errorf("delivery %d was voided by the REQUEUE of delivery %d, but does not follow it in the same scope", d.ID, requeued.ID)
		}
	}
}

// replaceRewound waits for the redelivery of each delivery that a rewind voided. It
// returns those redeliveries together with the deliveries that are still valid.
func (s *Sub) replaceRewound(ds []*Delivery) []*Delivery {
	var valid, original []*Delivery
	for _, d := range ds {
		if d.Caps.Rewinds && s.isVoid(d) {
			original = append(original, d)
		} else {
			valid = append(valid, d)
		}
	}
	redeliveries := s.expectRedelivery(original, nil, "")
	s.checkRedeliveries(original, redeliveries, causeOther)
	return append(valid, nonNil(redeliveries)...)
}

// ackInOrder takes and acks every message that is not yet settled, and returns the
// deliveries by key. Messages in the same scope as the requeued delivery must arrive in
// publish order. The index maps each key to its publish position.
func (s *Sub) ackInOrder(requeued *Delivery, index map[string]int, settled []*Delivery) map[string]*Delivery {
	byKey, missing := map[string]*Delivery{}, map[string]bool{}
	for k := range index {
		missing[k] = true
	}
	for _, d := range settled {
		delete(missing, d.Key)
	}
	var last *Delivery
	for len(missing) > 0 && s.awaitDelivery(s.t.Subject.Wait) {
		d := s.Next()
		if !missing[d.Key] {
			s.dismissUnexpected([]*Delivery{d})
			continue
		}
		delete(missing, d.Key)
		byKey[d.Key] = d
		if d.Scope == requeued.Scope {
			if last != nil && index[last.Key] > index[d.Key] {
				s.t.Errorf("message %d arrived after message %d of its scope once message %d was requeued; redeliveries must keep their order",
					index[d.Key]+1, index[last.Key]+1, index[requeued.Key]+1)
			}
			last = d
		}
		s.expectSettles(d)
	}
	for k := range missing {
		s.t.failf(s.t.withCaseFix(fixIfManyMiss), "message %d did not arrive within %v%s", index[k]+1, s.t.Subject.Wait, s.stateSuffix())
	}
	return byKey
}
