// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// clockTolerance is how early an event may appear to be, because the suite and the
// transport read different clocks.
const clockTolerance = time.Millisecond

// testHeaderPrefix starts the name of each header that a case adds to its messages.
const testHeaderPrefix = "conform-"

// startSubscribed starts a plugin process and subscribes. Cases call it before they
// send messages, because some transports drop messages that have no subscriber.
func (t *Trial) startSubscribed() (*Process, *Sub) {
	p := t.StartConnected()
	return p, p.Subscribe()
}

// ownsKey reports whether this trial created the message with that key.
func (t *Trial) ownsKey(key string) bool {
	return strings.HasPrefix(key, keyPrefix+t.ID+":")
}

// feedAndTake feeds n messages and returns the first delivery of each, in the order
// sent.
func (s *Sub) feedAndTake(n int) []*Delivery { return s.awaitKeys(s.t.Feed(s.p, n)) }

// awaitKeys returns the first delivery of each key, in the order of keys. It dismisses
// other deliveries immediately so that they cannot fill the window. A missing message
// ends the case.
func (s *Sub) awaitKeys(keys []string) []*Delivery {
	index := map[string]int{}
	for i, k := range keys {
		index[k] = i
	}
	ds := make([]*Delivery, len(keys))
	s.mustAwaitAll(keys, func(d *Delivery) {
		if i, ok := index[d.Key]; ok && ds[i] == nil {
			ds[i] = d
		} else {
			s.dismissUnexpected([]*Delivery{d})
		}
	})
	return ds
}

// awaitAll calls the callback take for each delivery until every key has arrived, and returns the missing
// keys. Only a new key restarts the timeout, so endless redeliveries cannot prolong the wait.
func (s *Sub) awaitAll(keys []string, timeout time.Duration, take func(*Delivery)) (lost []string) {
	missing := map[string]bool{}
	for _, k := range keys {
		missing[k] = true
	}
	until := time.Now().Add(timeout)
	for len(missing) > 0 && time.Now().Before(until) && s.awaitDelivery(time.Until(until)) {
		d := s.Next()
		if missing[d.Key] {
			delete(missing, d.Key)
			until = time.Now().Add(timeout)
		}
		take(d)
	}
	return slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !missing[k] })
}

// mustAwaitAll calls awaitAll with Subject.Wait as the timeout. A missing message ends the case.
func (s *Sub) mustAwaitAll(keys []string, take func(*Delivery)) {
	if lost := s.awaitAll(keys, s.t.Subject.Wait, take); len(lost) > 0 {
		s.t.abortf(s.t.withCaseFix(fixIfManyMiss), "%d of %d messages did not arrive within %v: %s%s", len(lost), len(keys), s.t.Subject.Wait, abbreviate(lost), s.stateSuffix())
	}
}

// dismissUnexpected dismisses deliveries that the case was not waiting for. It adds a
// note to the result for each redelivery that the profile does not explain.
func (s *Sub) dismissUnexpected(ds []*Delivery) {
	for _, d := range ds {
		if s.t.ownsKey(d.Key) && !acksCumulative(d.Caps) && !hasLease(d.Caps) && !rewinds(d.Caps) { // these profiles can redeliver legitimately
			s.t.Notef("message %s was redelivered unexpectedly", d.Key)
		}
	}
	s.dismiss(ds...)
}

// dismiss settles deliveries that the case does not need, to return their credit. It
// normally acks them. If a message may have been redelivered because its lease expired,
// dismiss releases it instead, because the case may need it to stay unacked.
func (s *Sub) dismiss(ds ...*Delivery) {
	for _, d := range ds {
		if s.mayBeExpiryRedelivery(d) {
			s.Settle(frame.VerdictRun{First: d.ID, Kind: core.VerdictRelease})
		} else {
			s.Finish(d)
		}
	}
}

// mayBeExpiryRedelivery reports whether d may be a redelivery caused by an expired
// lease.
func (s *Sub) mayBeExpiryRedelivery(d *Delivery) bool {
	return hasLease(d.Caps) && slices.ContainsFunc(s.deliveries(), func(original *Delivery) bool {
		return original.ID < d.ID && original.Key == d.Key && s.mayBeStale(original)
	})
}

// requireProfile returns the deliveries whose profile satisfies f. If there are none,
// it skips the case.
func (t *Trial) requireProfile(ds []*Delivery, capabilityName string, f func(c core.Capabilities) bool) []*Delivery {
	var matching []*Delivery
	for _, d := range ds {
		if f(d.Caps) {
			matching = append(matching, d)
		}
	}
	if len(matching) == 0 {
		t.Skipf("none of %d messages arrived with a profile that has %s", len(ds), capabilityName)
	}
	return matching
}

func not(f func(c core.Capabilities) bool) func(c core.Capabilities) bool {
	return func(c core.Capabilities) bool { return !f(c) }
}

func (s *Sub) isVoid(d *Delivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return d.void
}

// mayBeStale reports whether a verdict for d may legitimately return STALE. That is so
// if d was voided. It is also so if d's lease may have expired, because a plugin sends
// no void for a delivery whose verdict is already in flight.
func (s *Sub) mayBeStale(d *Delivery) bool { return s.isVoid(d) || d.mayHaveExpired() }

// mayHaveExpired reports whether d's lease may be over. The lease began at an unknown
// time before d arrived, so this is true once half of max_hold has passed since
// arrival.
func (d *Delivery) mayHaveExpired() bool {
	return hasLease(d.Caps) && time.Since(d.At) > d.Caps.MaxHold/2
}

// expectResult sends a verdict for d and reports whether it gets the wanted status. Any
// other status fails the case, unless a lease expiry or rewind voided d first. For a
// voided delivery, STALE is allowed, and so is DONE for an ack.
func (s *Sub) expectResult(d *Delivery, run frame.VerdictRun, want frame.SettleStatus) bool {
	run.First, run.Count = d.ID, 1
	r := s.SettleOne(run)
	if r.Status == want {
		return true
	}
	if r.Status == frame.SettleStale && s.mayBeStale(d) || r.Status == frame.SettleDone && run.Kind == core.VerdictAck && s.isVoid(d) {
		s.t.Notef("a delivery was voided before its %s took effect", verdictName(&run))
		return false
	}
	s.t.Errorf("%s of delivery %d returned %s instead of %s%s", verdictName(&run), d.ID, statusName(r.Status), statusName(want), faultSuffix(r.Fault))
	return false
}

// expectDone sends the verdict for each delivery in turn and returns the deliveries
// whose result was DONE.
func (s *Sub) expectDone(kind core.VerdictKind, ds ...*Delivery) []*Delivery {
	var accepted []*Delivery
	for _, d := range ds {
		if s.expectResult(d, frame.VerdictRun{Kind: kind}, frame.SettleDone) {
			accepted = append(accepted, d)
		}
	}
	return accepted
}

// settleUntilDone sends a verdict for d. If the lease has expired, it repeats the verdict for the redelivery.
func (s *Sub) settleUntilDone(d *Delivery, run frame.VerdictRun) {
	for !s.expectResult(d, run, frame.SettleDone) && !s.t.Failed() {
		d = s.awaitKeys([]string{d.Key})[0]
	}
}

// faultSuffix formats f for the end of a failure message. It returns "" for nil.
func faultSuffix(f *core.Fault) string {
	if f == nil {
		return ""
	}
	return ": " + f.Error()
}

// verdictName formats a verdict as the protocol spells it.
func verdictName(r *frame.VerdictRun) string {
	name, known := transportpb.VerdictKind_name[int32(r.Kind)]
	switch {
	case !known:
		return fmt.Sprintf("a verdict of kind %d", r.Kind)
	case r.Delay > 0:
		return fmt.Sprintf("%s (delay %v)", strings.TrimPrefix(name, "VERDICT_KIND_"), r.Delay)
	case r.Hold > 0:
		return fmt.Sprintf("%s (hold %v)", strings.TrimPrefix(name, "VERDICT_KIND_"), r.Hold)
	default:
		return strings.TrimPrefix(name, "VERDICT_KIND_")
	}
}

// expectAbsent checks that no message with one of the keys is redelivered. It sends a
// new sentinel message, waits for it, and then watches for Subject.Quiet. The reason
// appears in the failure message.
func (s *Sub) expectAbsent(keys []string, reason string) {
	sentinel := s.t.Feed(s.p, 1)
	first, more := s.TakeKeys(sentinel)
	more = append(more, s.TakeAfter(s.t.Subject.Quiet)...)
	s.forbidKeys(more, keys, reason)
	s.dismiss(first[sentinel[0]])
	s.dismiss(more...)
}

// forbidKeys fails the case if a delivery has one of the keys, unless that message was acked or
// rejected after its lease may have expired.
func (s *Sub) forbidKeys(ds []*Delivery, keys []string, reason string) {
	seen := s.t.withoutLateRemovals(deliveredKeys(ds, keys), len(keys))
	if len(seen) > 0 {
		s.t.Errorf("%d of %d messages were delivered when they should not have been: %s; %s", len(seen), len(keys), abbreviate(seen), reason)
	}
}

// deliveredKeys returns the subset of keys that occur in ds.
func deliveredKeys(ds []*Delivery, keys []string) []string {
	var seen []string
	for _, d := range ds {
		if slices.Contains(keys, d.Key) && !slices.Contains(seen, d.Key) {
			seen = append(seen, d.Key)
		}
	}
	return seen
}

// recordLateRemoval remembers an ACK or REJECT that returned DONE when its lease may have been
// over. DONE only means that the verdict was sent, so the broker may deliver the message again.
// The caller holds s.mu.
func (s *Sub) recordLateRemoval(v *verdict) {
	removes := v.kind == core.VerdictAck || v.kind == core.VerdictReject
	if !removes || v.result.Status != frame.SettleDone {
		return
	}
	if d := s.deliveryByID(v.id); d != nil && d.mayHaveExpired() {
		s.t.lateRemovals.Store(d.Key, true)
	}
}

// withoutLateRemovals returns the redelivered keys, except those acked or rejected after their lease may
// have expired. It skips the case if all the messages under test were redelivered for that reason.
func (t *Trial) withoutLateRemovals(redelivered []string, watched int) []string {
	unexplained := slices.DeleteFunc(slices.Clone(redelivered), func(key string) bool {
		_, late := t.lateRemovals.Load(key)
		return late
	})
	switch explained := len(redelivered) - len(unexplained); explained {
	case 0:
	case watched:
		t.Skipf("every message returned, but each verdict took over half of max_hold; use a longer lease or a faster broker")
	default:
		t.Notef("%d of %d messages returned after a verdict that took over half of max_hold", explained, watched)
	}
	return unexplained
}
