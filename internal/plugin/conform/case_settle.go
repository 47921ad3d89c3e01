// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func settleCases() []Case {
	return append([]Case{
		{
			ID: "settle/ack", Section: sectionVerdicts,
			Claim:   "ACK returns DONE and settles only its own delivery, which is not redelivered.",
			Fix:     "On ACK, ack exactly that message at the source, and answer DONE if want_result is set.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("ack support", canAck)), Needs: needFeed, Run: caseAckSettlesOneDelivery,
		},
		{
			ID: "settle/random-order", Section: sectionVerdicts,
			Claim:   "Deliveries can be acked in any order and are not redelivered, even after a restart.",
			Fix:     "Track acks for each delivery, so that an ack is kept even while earlier deliveries are unsettled.",
			Applies: allConditions(ifSubscribes, ifAnyProfile("ack support", canAck)), Needs: needFeed, Run: caseAcksInRandomOrder,
		},
		{
			ID: "settle/parallel", Section: sectionCredit,
			Claim:   "A full window is delivered without waiting for verdicts.",
			Fix:     "Keep delivering until the window is full, without waiting for verdicts.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseDeliversFullWindow,
		},
		{
			ID: "settle/twice-stale", Section: sectionVerdicts,
			Claim:   "A second verdict for a delivery is STALE, whatever the first one was.",
			Fix:     "Forget a delivery once it is settled, and answer later verdicts for its id with STALE.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseSecondVerdictIsStale,
		},
		{
			ID: "settle/unknown-stale", Section: sectionVerdicts,
			Claim:   "Verdicts for ids that were never sent are STALE and do not harm the stream.",
			Fix:     fixUnknownID,
			Applies: ifSubscribes, Needs: needFeed, Run: caseUnknownIDIsStale,
		},
		{
			ID: "settle/while-idle", Section: sectionVerdicts,
			Claim:   "Verdicts are applied while the source is idle, the window is full, or the window is 0.",
			Fix:     "Handle verdicts on a thread that never waits for messages or credit.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseVerdictsWhileIdle,
		},
		{
			ID: "settle/results-in-order", Section: sectionVerdicts,
			Claim:   "Batches of verdicts apply in order, using each delivery's profile, and results keep that order.",
			Fix:     "Apply each run to its ids one by one, treat a count of 0 as 1, and send the results in the same order.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseResultsInVerdictOrder,
		},
		{
			ID: "settle/results-unasked", Section: sectionVerdicts,
			Claim:   "Results other than DONE are always sent; DONE is sent only on request.",
			Fix:     "Send every result other than DONE, even if want_result is not set.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseUnrequestedResults,
		},
		{
			ID: "settle/unread", Section: sectionStreams,
			Claim: "The plugin keeps reading verdicts while the host is not reading.",
			Fix:   fixKeepReading,
			Applies: allConditions(ifSubscribes, func(info *PluginInfo) string {
				if !info.All(redelivers) {
					return "messages that are not read immediately may be lost"
				}
				return ""
			}),
			Needs: needFeed, Run: caseVerdictsWhileHostNotReading,
		},
	}, append(append(requeueCases(), settleOrderCases()...), concurrencyCases()...)...)
}

// caseAckSettlesOneDelivery acks deliveries one at a time. If an ack also settles a
// later delivery, that delivery's own ack returns STALE.
func caseAckSettlesOneDelivery(t *Trial) {
	_, s := t.startSubscribed()
	ds := t.requireProfile(s.feedAndTake(8), "ack support", canAck)
	done := s.expectDone(core.VerdictAck, ds...)
	s.expectAbsent(keysOf(done), "their ACK returned DONE")
	s.shutDown()
}

func caseAcksInRandomOrder(t *Trial) {
	const messages = 60
	_, s := t.startSubscribed()
	ds := s.feedAndTake(messages)
	shuffled := append([]*Delivery(nil), ds...)
	order := rand.New(rand.NewPCG(4, messages)) //nolint:gosec // the same order in every run
	order.Shuffle(len(shuffled), func(i, k int) { shuffled[i], shuffled[k] = shuffled[k], shuffled[i] })
	var runs []frame.VerdictRun
	var acked []*Delivery
	for _, d := range shuffled {
		if canAck(d.Caps) {
			runs = append(runs, frame.VerdictRun{First: d.ID, Kind: core.VerdictAck})
			acked = append(acked, d)
		}
	}
	var settled []string
	for i, r := range s.SettleAndWait(runs...) {
		d := acked[i]
		switch {
		case r.Status == frame.SettleDone:
			settled = append(settled, d.Key)
		case r.Status == frame.SettleStale && s.mayBeStale(d):
		default:
			t.Errorf("ACK of delivery %d, number %d of %d in random order, returned %s instead of DONE%s", d.ID, i+1, len(runs), statusName(r.Status), faultSuffix(r.Fault))
		}
	}
	s.shutDown()
	_, s = t.startSubscribed()
	s.expectAbsent(settled, "they were acked in random order before a graceful restart")
	s.shutDown()
}

func caseDeliversFullWindow(t *Trial) {
	const window = 64
	p := t.StartConnected()
	s := p.Open(t.registration())
	s.Credit(window, defaultWindowBytes)
	keys := t.Feed(p, window)
	ds := s.awaitKeys(keys)
	if len(ds) == window {
		s.finishAll()
		s.awaitKeys(t.Feed(p, window)) // the whole window must be free again
	}
	s.shutDown()
}

func caseSecondVerdictIsStale(t *Trial) {
	_, s := t.startSubscribed()
	kinds := []core.VerdictKind{core.VerdictAck, core.VerdictRequeue, core.VerdictReject, core.VerdictRelease}
	for i, d := range s.feedAndTake(2 * len(kinds)) {
		first := kinds[i%len(kinds)]
		if !allowsVerdict(d.Caps, first) {
			first = core.VerdictRelease
		}
		if !s.expectResult(d, frame.VerdictRun{Kind: first}, frame.SettleDone) {
			continue
		}
		for _, second := range []core.VerdictKind{core.VerdictAck, core.VerdictRelease, core.VerdictRequeue} {
			r := s.SettleOne(frame.VerdictRun{First: d.ID, Kind: second})
			if r.Status != frame.SettleStale {
				t.Errorf("%v of delivery %d after an earlier %v had settled it returned %s instead of STALE", second, d.ID, first, statusName(r.Status))
			}
		}
	}
	s.shutDown()
}

// allowsVerdict reports whether a profile supports a verdict without a delay.
func allowsVerdict(c core.Capabilities, kind core.VerdictKind) bool {
	switch kind {
	case core.VerdictAck:
		return canAck(c)
	case core.VerdictRequeue:
		return canRequeue(c)
	case core.VerdictReject:
		return canReject(c)
	case core.VerdictExtend:
		return canExtend(c)
	default:
		return kind == core.VerdictRelease
	}
}

func caseUnknownIDIsStale(t *Trial) {
	p, s := t.startSubscribed()
	expectStale := func(when string, ids ...uint64) {
		for _, id := range ids {
			for _, kind := range []core.VerdictKind{core.VerdictAck, core.VerdictRelease, core.VerdictRequeue, core.VerdictReject, core.VerdictExtend} {
				run := frame.VerdictRun{First: id, Kind: kind}
				if kind == core.VerdictExtend {
					run.Hold = time.Second
				}
				if r := s.SettleOne(run); r.Status != frame.SettleStale {
					t.Errorf("%s of delivery %d, which was never sent, returned %s instead of STALE (%s)", verdictName(&run), id, statusName(r.Status), when)
				}
			}
		}
	}
	expectStale("before the first delivery", 0, 1, 2, 1000, 1<<62)
	d := s.feedAndTake(1)[0]
	expectStale("with one delivery unsettled", 0, 1000, 1<<62)
	s.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
	s.awaitKeys(t.Feed(p, 1))
	s.shutDown()
}

// finalVerdict returns ACK if the profile supports it, or else RELEASE.
func finalVerdict(c core.Capabilities) core.VerdictKind {
	if canAck(c) {
		return core.VerdictAck
	}
	return core.VerdictRelease
}

// caseVerdictsWhileIdle checks that results arrive promptly while the plugin is waiting
// for messages or credit.
func caseVerdictsWhileIdle(t *Trial) {
	p := t.StartConnected()
	s := p.Open(t.registration())
	maxLatency := t.Subject.Wait / 4
	settle := func(d *Delivery, when string) {
		start := time.Now()
		s.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
		if took := time.Since(start); took > maxLatency {
			t.Errorf("a verdict's result took %v %s, want at most %v", took.Round(time.Millisecond), when, maxLatency)
		}
	}
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	ds := s.feedAndTake(3)
	s.Barrier()
	s.dismissUnexpected(s.TakeAfter(t.Subject.Quiet / 5)) // let the plugin become idle
	for _, d := range ds {
		settle(d, "while there was nothing to receive")
	}
	s.Credit(1, defaultWindowBytes)
	s.Barrier()
	d := s.feedAndTake(1)[0]
	s.dismissUnexpected(s.TakeAfter(t.Subject.Quiet / 5))
	settle(d, "while the window was full")
	d = s.feedAndTake(1)[0]
	s.Credit(0, 0)
	s.Barrier()
	s.dismissUnexpected(s.TakeAfter(t.Subject.Quiet / 5))
	settle(d, "while the window was 0")
	s.Barrier()
	s.End()
	p.Close()
}

// caseResultsInVerdictOrder sends verdicts for id ranges that mix unsettled, already
// settled and unknown ids, and checks the result for each id.
func caseResultsInVerdictOrder(t *Trial) {
	const unknownID, many = 1 << 40, 2000
	_, s := t.startSubscribed()
	ds := s.feedAndTake(12)
	s.mu.Lock()
	last := uint64(len(s.received))
	s.mu.Unlock()
	byID := map[uint64]*Delivery{}
	for _, d := range ds {
		byID[d.ID] = d
	}
	settled := map[uint64]bool{}
	runs := []frame.VerdictRun{
		{First: 11, Count: many, Kind: core.VerdictAck}, // only the first ids of this range exist
		{First: 1, Count: 3, Kind: core.VerdictAck},
		{First: 0, Kind: core.VerdictRelease},
		{First: 4, Count: 2, Kind: core.VerdictRelease},
		{First: 1, Count: 6, Kind: core.VerdictAck}, // only the last id is still unsettled
		{First: unknownID, Count: many, Kind: core.VerdictRequeue},
		{First: 7, Count: 2, Kind: core.VerdictReject, Reason: "not wanted"},
		{First: 8, Count: 0, Kind: core.VerdictRelease}, // a count of 0 means 1
		{First: 9, Count: 2, Kind: core.VerdictRequeue},
	}
	var want []frame.SettleStatus
	var labels []string
	for _, r := range runs {
		for id := r.First; id < r.First+max(r.Count, 1); id++ {
			labels = append(labels, fmt.Sprintf("%v of delivery %d", r.Kind, id))
			d := byID[id]
			switch {
			case id == 0 || id > last || settled[id]:
				want = append(want, frame.SettleStale)
				continue
			case d == nil: // an unexpected delivery, already dismissed
				want = append(want, frame.SettleStale)
				continue
			case allowsVerdict(d.Caps, r.Kind):
				want = append(want, frame.SettleDone)
			default:
				want = append(want, frame.SettleUnsupported)
			}
			settled[id] = true
		}
	}
	got := s.SettleAndWait(runs...)
	for i := range got {
		if got[i].Status == want[i] {
			continue
		}
		id := s.verdictID(i, len(got))
		if d := byID[id]; d != nil && got[i].Status == frame.SettleStale && s.mayBeStale(d) {
			continue
		}
		t.Errorf("%s returned %s instead of %s%s", labels[i], statusName(got[i].Status), statusName(want[i]), faultSuffix(got[i].Fault))
	}
	s.shutDown()
}

// verdictID returns the delivery id of verdict i among the last n sent.
func (s *Sub) verdictID(i, n int) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.verdicts[len(s.verdicts)-n+i].id
}

// caseUnrequestedResults sends verdicts without want_result, and uses a barrier to wait
// for their results.
func caseUnrequestedResults(t *Trial) {
	_, s := t.startSubscribed()
	ds := s.feedAndTake(3)
	s.expectResult(ds[0], frame.VerdictRun{Kind: finalVerdict(ds[0].Caps)}, frame.SettleDone)
	unrequested := s.Settle(
		frame.VerdictRun{First: ds[0].ID, Kind: core.VerdictRelease},
		frame.VerdictRun{First: 1 << 40, Kind: core.VerdictAck},
		frame.VerdictRun{First: ds[1].ID, Kind: 99},
		frame.VerdictRun{First: ds[2].ID, Kind: finalVerdict(ds[2].Caps)}, // Sub fails the case if DONE arrives for this one
	)
	s.Barrier()
	var got []frame.SettleStatus
	s.mu.Lock()
	for _, v := range unrequested {
		got = append(got, v.result.Status)
	}
	s.mu.Unlock()
	for i, want := range []frame.SettleStatus{frame.SettleStale, frame.SettleStale, frame.SettleUnsupported} {
		switch {
		case got[i] == want, i == 2 && got[i] == frame.SettleStale && s.mayBeStale(ds[1]):
		case got[i] == frame.SettleUnspecified:
			t.Errorf("result %s for delivery %d was not sent; results other than DONE must be sent even without want_result", statusName(want), unrequested[i].id)
		default:
			t.Errorf("a verdict for delivery %d returned %s instead of %s", unrequested[i].id, statusName(got[i]), statusName(want))
		}
	}
	s.shutDown()
}

// caseVerdictsWhileHostNotReading overfills the connection's buffers in both
// directions. A plugin that stops reading while its writes block will deadlock.
func caseVerdictsWhileHostNotReading(t *Trial) {
	const messages, size, frames, runs = 200, 16 << 10, 24, 1000
	p := t.StartConnected()
	s := p.Open(t.registration())
	bytes := size
	if a := t.Info.Publishing; a != nil && a.MaxBytes > 0 {
		bytes = min(bytes, int(a.MaxBytes/2))
	}
	ms := t.Messages(t.feedTarget(), messages, bytes)
	t.FeedMessages(p, ms)
	s.readPause.Lock()
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for range frames {
			rs := make([]frame.VerdictRun, runs)
			for i := range rs {
				rs[i] = frame.VerdictRun{First: 1<<40 + uint64(i), Kind: core.VerdictRelease}
			}
			s.Settle(rs...)
		}
	}()
	timer := time.NewTimer(t.Subject.Wait)
	defer timer.Stop()
	select {
	case <-sent:
		s.readPause.Unlock()
	case <-timer.C:
		s.readPause.Unlock()
		t.Errorf("%d verdicts could not be sent within %v while the host was not reading; blocked writes must not stop the plugin from reading", frames*runs, t.Subject.Wait)
		s.Cancel()
		<-sent
		return
	case <-t.Ctx.Done():
		s.readPause.Unlock()
		s.Cancel()
		<-sent
		return
	}
	s.awaitKeys(Keys(ms))
	s.shutDown()
}
