// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func stopCases() []Case {
	return append([]Case{
		{
			ID: "stop/idle", Section: sectionStreams,
			Claim:   "An idle subscription answers stop, also with drain, with an ended message without a fault, and closes the stream after the host's half-close.",
			Fix:     "On stop, interrupt the pending receive and send an ended message without a fault.",
			Applies: ifSubscribes, Run: caseStopWhileIdle,
		},
		{
			ID: "stop/under-load", Section: sectionStreams,
			Claim:   "Stopping under load loses nothing: messages are settled or redelivered, and no delivery follows the ended message.",
			Fix:     "On stop, send in-flight deliveries before the ended message. Apply every ACK, and ack nothing else.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseStopUnderLoad,
		},
		{
			ID: "stop/verdicts-after", Section: sectionStreams,
			Claim:   "After the ended message, verdicts are still applied and answered until the host half-closes.",
			Fix:     "Keep the consumer open after the ended message, and apply all verdicts before closing the stream.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("ack support", canAck)), Needs: needFeed, Run: caseVerdictsAfterStop,
		},
		{
			ID: "stop/close-settles-nothing", Section: sectionCalls,
			Claim: "Close settles nothing by itself; unsettled messages are redelivered.",
			Fix:   "Do not ack or commit unsettled deliveries when closing. Turn off the client library's auto-commit.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("redelivery of unsettled messages", redelivers), func(info *PluginInfo) string {
				if !redeliversSoon(info) {
					return "unsettled messages are redelivered only after a long lease, or never"
				}
				return ""
			}),
			Needs: needFeed, Run: caseCloseSettlesNothing,
		},
		{
			ID: "stop/close-over-streams", Section: sectionCalls,
			Claim:   "Close sends an ended message on open streams; later verdicts are FAILED and later messages REFUSED, both with CLOSED.",
			Fix:     "On Close, send an ended message but keep the streams open. Answer later verdicts and publishes with a CLOSED fault.",
			Applies: ifSubscribes, Run: caseCloseWithOpenStreams,
		},
		{
			ID: "stop/reopen", Section: sectionCalls,
			Claim:   "A closed subscription can be reopened in the same process and receives new messages.",
			Fix:     "Free a subscription's state when its stream ends, so that it can be opened again.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseReopenSubscription,
		},
	}, cancelCases()...)
}

// caseStopWhileIdle stops an idle subscription at three points: before any credit,
// after credit, and after its deliveries are settled. It then drains one, which may end the input.
func caseStopWhileIdle(t *Trial) {
	p := t.StartConnected()
	checkStop := func(when string, s *Sub, drain bool) {
		s.stop(&transportpb.SubscribeStop{Drain: drain})
		s.mu.Lock()
		fault := convert.ToFault(s.ended.GetFault())
		s.mu.Unlock()
		if fault != nil && fault.Code != core.FaultCanceled {
			t.Errorf("a stop sent %s was answered by an ended message with the fault %v (%v), want no fault", when, fault, fault.Code)
		}
		s.HalfClose()
	}
	checkStop("before any credit", p.Open(t.registration()), false)
	checkStop("with credit and nothing to deliver", p.Subscribe(), false)
	if t.Info.whyCannotFeed() == "" {
		s := p.Subscribe()
		s.Finish(s.feedAndTake(3)...)
		s.Barrier()
		checkStop("after everything was settled", s, false)
	}
	checkStop("with drain", p.Subscribe(), true)
	p.Close()
}

// ledger tracks a case's messages across a restart.
type ledger struct {
	fed        []string
	settled    map[string]bool // keys whose ack returned DONE
	unsettled  []*Delivery     // delivered but not settled
	duplicates int             // deliveries after the first of each message
	delivered  map[string]bool
}

func (l *ledger) record(ds ...*Delivery) {
	for _, d := range ds {
		if l.delivered[d.Key] {
			l.duplicates++
		}
		l.delivered[d.Key] = true
	}
}

// caseStopUnderLoad stops while messages are being published and delivered, then accounts
// for every message in a new process.
func caseStopUnderLoad(t *Trial) {
	const messages, window, early = 200, 50, 40
	l := &ledger{settled: map[string]bool{}, delivered: map[string]bool{}}
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(window, defaultWindowBytes)
	first := t.feedAsync(p, t.Messages(t.feedTarget(), messages, 0))
	second := t.feedAsync(p, t.Messages(t.feedTarget(), messages, 0))
	ds := s.Take(early)
	l.record(ds...)
	t.ackAndRecord(s, l, ds...)
	s.Stop()
	rest := s.takeQueued()
	l.record(rest...)
	if redeliversSoon(t.Info) { // leave the second half unsettled, since cumulative acks cannot skip a message
		l.unsettled = rest[len(rest)/2:]
		rest = rest[:len(rest)/2]
	}
	t.ackAndRecord(s, l, rest...)
	s.HalfClose()
	l.fed = append(first(), second()...)
	p.Close()
	if !t.Info.All(redelivers) {
		t.Notef("%d of %d messages were delivered; the rest may be lost because this transport does not redeliver", len(l.delivered), len(l.fed))
		return
	}
	t.checkLedger(l)
}

// ackAndRecord acks deliveries and records the acks that return DONE. It releases
// deliveries that cannot be acked.
func (t *Trial) ackAndRecord(s *Sub, l *ledger, ds ...*Delivery) {
	if len(ds) == 0 {
		return
	}
	runs := make([]frame.VerdictRun, 0, len(ds))
	for _, d := range ds {
		kind := core.VerdictAck
		if !canAck(d.Caps) {
			kind = core.VerdictRelease
		}
		runs = append(runs, frame.VerdictRun{First: d.ID, Kind: kind})
	}
	for i, r := range s.SettleAndWait(runs...) {
		switch {
		case r.Status == frame.SettleDone && canAck(ds[i].Caps):
			l.settled[ds[i].Key] = true
		case r.Status != frame.SettleDone && !s.isVoid(ds[i]):
			t.Errorf("%s of delivery %d, which was delivered and not settled, returned %s instead of DONE%s", verdictName(&runs[i]), ds[i].ID, statusName(r.Status), faultSuffix(r.Fault))
		}
	}
}

// checkLedger starts a new process and checks that it delivers exactly the messages
// that were not settled.
func (t *Trial) checkLedger(l *ledger) {
	p, s := t.startSubscribed()
	missing := map[string]bool{}
	for _, k := range l.fed {
		if !l.settled[k] {
			missing[k] = true
		}
	}
	outstanding := len(missing)
	seen := map[string]int{}
	note := func(d *Delivery) {
		s.Finish(d) // settle immediately, because the lease may be short
		delete(missing, d.Key)
		seen[d.Key]++
		if seen[d.Key] > 1 {
			l.duplicates++
		}
	}
	for until := time.Now().Add(t.Subject.Wait); len(missing) > 0 && s.awaitDelivery(time.Until(until)); {
		note(s.Next())
	}
	for _, d := range s.TakeAfter(t.Subject.Quiet) {
		note(d)
	}
	if len(missing) > 0 {
		t.Errorf("of %d messages sent, %d were settled and %d should have been delivered after a restart, but %d of those did not arrive within %v: %s%s",
			len(l.fed), len(l.settled), outstanding, len(missing), t.Subject.Wait, abbreviate(slices.Sorted(maps.Keys(missing))), s.stateSuffix())
	}
	var redeliveredKeys []string
	for k := range l.settled {
		if seen[k] > 0 {
			redeliveredKeys = append(redeliveredKeys, k)
		}
	}
	redeliveredKeys = t.withoutLateRemovals(redeliveredKeys, len(l.settled))
	if len(redeliveredKeys) > 0 {
		t.Errorf("%d of %d messages were redelivered after a restart although their ACK returned DONE: %s", len(redeliveredKeys), len(l.settled), abbreviate(redeliveredKeys))
	}
	t.Notef("%d messages sent, %d settled, %d left for the next process (%d of them already delivered once); %d duplicate deliveries", len(l.fed), len(l.settled), outstanding, len(l.unsettled), l.duplicates)
	s.Barrier()
	s.End()
	p.Close()
}

func caseVerdictsAfterStop(t *Trial) {
	const messages, batch = 12, 4
	p, s := t.startSubscribed()
	ds := s.feedAndTake(messages)
	slices.SortFunc(ds, func(l, b *Delivery) int { return int(l.ID) - int(b.ID) })
	s.Stop()
	l := &ledger{settled: map[string]bool{}, delivered: map[string]bool{}}
	for _, d := range ds {
		l.fed = append(l.fed, d.Key)
	}
	t.ackAndRecord(s, l, ds[:batch]...)
	last := make([]frame.VerdictRun, 0, batch)
	for _, d := range ds[batch : 2*batch] {
		last = append(last, frame.VerdictRun{First: d.ID, Kind: core.VerdictAck, WantResult: true})
	}
	sent := s.Settle(last...)
	s.HalfClose() // also checks that all results arrive before the stream ends
	s.mu.Lock()
	for i, v := range sent {
		d := ds[batch+i]
		switch {
		case v.resolved && v.result.Status == frame.SettleDone:
			l.settled[d.Key] = true
		case v.resolved && canAck(d.Caps) && !d.void:
			t.Errorf("an ack right before the half-close returned %s instead of DONE%s", statusName(v.result.Status), faultSuffix(v.result.Fault))
		}
	}
	s.mu.Unlock()
	p.Close()
	if redeliversSoon(t.Info) {
		t.checkLedger(l)
	}
}

// caseCloseSettlesNothing checks that unsettled messages are redelivered after Close.
// One process is closed with its stream still open, and another after the stream has
// ended.
func caseCloseSettlesNothing(t *Trial) {
	const messages = 8
	for _, endFirst := range []bool{false, true} {
		p, s := t.startSubscribed()
		ds := s.feedAndTake(messages)
		if endFirst {
			s.End()
		}
		p.Close()
		p, s = t.startSubscribed()
		redeliveries := s.expectRedelivery(ds, nil, "")
		if t.Failed() {
			return
		}
		s.checkRedeliveries(ds, redeliveries, causeShutdown)
		s.Finish(redeliveries...)
		s.Barrier()
		s.End()
		p.Close()
	}
}

// caseCloseWithOpenStreams calls Close with open streams and then keeps using them.
func caseCloseWithOpenStreams(t *Trial) {
	p := t.StartConnected()
	s := p.Subscribe()
	var unsettled []*Delivery
	if t.Info.whyCannotFeed() == "" {
		unsettled = s.feedAndTake(2)
	}
	var pub *Publisher
	if t.Info.Publishing != nil {
		pub = p.Publisher()
		pub.MustPublish(Outgoing(t.Messages(t.Destination(), 1, 0)...)...)
	}
	p.callClose()
	if !s.waitFor(func() bool { return s.ended != nil || s.streamDone }) {
		t.Fatalf("Close did not send an ended message on an open subscription within %v", t.Subject.Wait)
	}
	expectClosed := func(what string, fault *core.Fault) {
		if fault == nil || fault.Code != core.FaultClosed {
			t.Errorf("%s after Close has fault %v, want CLOSED", what, fault)
		}
	}
	s.mu.Lock()
	streamEnded, err := s.streamDone, s.err
	s.mu.Unlock()
	if streamEnded {
		t.Fatalf("Close ended an open subscription's stream (%v); it must send an ended message and wait for the host's half-close", err)
	}
	for _, d := range unsettled {
		if !canAck(d.Caps) {
			continue
		}
		r := s.SettleOne(frame.VerdictRun{First: d.ID, Kind: core.VerdictAck})
		switch {
		case s.isVoid(d) && r.Status == frame.SettleStale:
		case r.Status != frame.SettleFailed:
			t.Errorf("ACK of delivery %d after Close returned %s instead of FAILED", d.ID, statusName(r.Status))
		default:
			expectClosed("the result of an ACK", r.Fault)
		}
	}
	if pub != nil {
		sent := pub.PublishAndWait(Outgoing(t.Messages(t.Destination(), 1, 0)...)...)[0]
		if r := sent.Receipt; r.Status != frame.ReceiptRefused {
			t.Errorf("a message after Close has the receipt %s instead of REFUSED", receiptName(r.Status))
		} else {
			expectClosed("the receipt of a message", r.Fault)
		}
		pub.HalfClose()
	}
	s.HalfClose()
	p.CloseStdin()
}

func caseReopenSubscription(t *Trial) {
	const rounds, messages = 5, 4
	p := t.StartConnected()
	for range rounds {
		s := p.Subscribe()
		s.Finish(s.feedAndTake(messages)...)
		s.Barrier()
		s.End()
	}
	p.Close()
}
