// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func ownershipCases() []Case {
	return []Case{
		{
			ID: "unsettled/handover", Section: sectionHandover,
			Claim:   "After announcing a handover, a plugin keeps the scopes until the host has settled their deliveries. The next consumer gets the released messages, but not the acked ones.",
			Fix:     "Wait for the host's verdicts or the timeout, commit the acks, and only then let the scopes go.",
			Applies: allConditions(ifSubscribes, ifKeysCanMove),
			Needs:   allNeeds(needFeed, needRebalances), Run: caseHandover,
		},
		{
			ID: "unsettled/ownership", Section: sectionOwnership,
			Claim:   "A plugin that declares confirms_ownership confirms it while healthy, also with a full window and after stop.",
			Fix:     "Answer confirm_ownership with the time for which the source waits for a silent consumer, until the host half-closes.",
			Applies: allConditions(ifSubscribes, ifKeysCanMove), Needs: allNeeds(needFeed, needOwnership), Run: caseConfirmsOwnership,
		},
	}
}

// ifKeysCanMove limits a case to sources that can move a key to another consumer while the first
// consumer still has unacked messages with that key.
func ifKeysCanMove(info *PluginInfo) string {
	shared := func(c core.Capabilities) bool {
		return redelivers(c) && !c.Exclusive && !c.OrdersKeys && !info.OrdersKeys
	}
	if info.ConfirmsOwnership || info.Any(survivesReconnect) {
		return ""
	}
	return allConditions(ifAnyProfile("keys that can move to another consumer", shared), ifHasBroker)(info)
}

func needRebalances(info *PluginInfo) string {
	if !info.Any(survivesReconnect) {
		return "a plugin that hands over partitions at a rebalance"
	}
	return ""
}

func needOwnership(info *PluginInfo) string {
	if !info.ConfirmsOwnership {
		return "a plugin that confirms ownership"
	}
	return ""
}

func caseConfirmsOwnership(t *Trial) {
	const window = 3
	s := t.StartConnected().Open(t.registration())
	s.Credit(window, defaultWindowBytes)
	s.feedAndTake(window)
	s.awaitOwnership("with a full window")
	s.Stop()
	s.awaitOwnership("after stop")
	s.finishAll()
	s.HalfClose()
	s.p.Close()
}

// awaitOwnership repeats ConfirmOwnership until it succeeds. Faults are allowed until the timeout,
// because the consumer's group may still be rebalancing.
func (s *Sub) awaitOwnership(when string) {
	const retryDelay = 200 * time.Millisecond
	for until := time.Now().Add(s.t.Subject.Wait); ; {
		fault := convert.ToFault(s.ConfirmOwnership().GetFault())
		if fault == nil {
			return
		}
		if time.Now().After(until) || !backoff.Sleep(s.t.Ctx, retryDelay) {
			s.t.Fatalf("the plugin did not confirm ownership %s within %v%s", when, s.t.Subject.Wait, faultSuffix(fault))
		}
	}
}

// handoverReply is the suite's answer to a handover.
type handoverReply struct {
	*handover
	sentAt   time.Time
	verdicts []*verdict // one for each of the handover's deliveries
}

// caseHandover subscribes in a second process while the first has unsettled deliveries and a backlog.
func caseHandover(t *Trial) {
	p := t.StartConnected()
	s := p.Subscribe()
	ms := t.messagesAcrossScopes()
	t.FeedMessages(p, ms)
	t.requireProfile(s.awaitKeys(Keys(ms)), "redelivery on rebalance", survivesReconnect)
	s.Credit(0, defaultWindowBytes)
	s.Barrier()
	t.FeedMessages(p, t.messagesAcrossScopes())

	stopAnswering := s.startAnsweringHandovers()
	defer stopAnswering()
	second, other := t.startSecondConsumer(t.Subject.Quiet)
	moved := s.awaitHandover(other)
	if len(moved) > 0 {
		s.awaitMoved(other, moved)
	}
	replies := stopAnswering()
	s.Barrier()
	for _, reply := range replies {
		s.checkHandover(other, reply)
	}
	s.finishAll()
	other.finishAll()
	other.Barrier()
	other.HalfClose()
	second.Close()
	s.shutDown()
	if len(moved) == 0 {
		t.Skipf("the plugin announced no handover when a second process subscribed")
	}
}

// startAnsweringHandovers answers handovers in the background, because a second process may block until
// a handover ends. The result stops that and returns the replies. It may be called again.
func (s *Sub) startAnsweringHandovers() (stop func() []handoverReply) {
	var (
		answering sync.WaitGroup
		replies   []handoverReply
	)
	ctx, cancel := context.WithCancel(s.t.Ctx)
	answering.Go(func() { replies = s.answerHandovers(ctx) })
	return func() []handoverReply {
		cancel()
		answering.Wait()
		return replies
	}
}

// answerHandovers answers each handover like a host with slow handlers, until ctx ends.
// It grants credit, so that a faulty plugin could still deliver from the departing scopes. It then waits
// before it sends the verdicts.
func (s *Sub) answerHandovers(ctx context.Context) []handoverReply {
	var replies []handoverReply
	for {
		var h *handover
		announced := func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			if len(s.handovers) > len(replies) {
				h = s.handovers[len(replies)]
			}
			return h != nil
		}
		if !eventually(ctx, s.nextChange, announced) || ctx.Err() != nil {
			return replies
		}
		s.Credit(defaultWindowMessages, defaultWindowBytes)
		backoff.Sleep(ctx, min(s.t.Subject.Quiet, h.timeout/4))
		reply := handoverReply{handover: h, sentAt: time.Now()}
		if runs := ackFirstHalves(h.deliveries); len(runs) > 0 {
			reply.verdicts = s.Settle(runs...)
		}
		replies = append(replies, reply)
	}
}

// ackFirstHalves returns a verdict for each delivery: an ack for the first half of each
// scope, and a release for the rest.
func ackFirstHalves(ds []*Delivery) []frame.VerdictRun {
	total, seen := map[string]int{}, map[string]int{}
	for _, d := range ds {
		total[d.Scope]++
	}
	runs := make([]frame.VerdictRun, len(ds))
	for i, d := range ds {
		runs[i] = frame.VerdictRun{First: d.ID, Kind: core.VerdictRelease, WantResult: true}
		seen[d.Scope]++
		if seen[d.Scope] <= total[d.Scope]/2 {
			runs[i].Kind = core.VerdictAck
		}
	}
	return runs
}

// awaitHandover waits for a handover and returns its unsettled deliveries. It returns nil if the other
// consumer gets deliveries without a handover, or if no rebalance happens.
func (s *Sub) awaitHandover(other *Sub) []*Delivery {
	more := s.t.poller(min(scaleByLoad(s.t.Subject.Late), s.t.Subject.Wait))
	for {
		tookOver := other.queueLen() > 0
		s.mu.Lock()
		handovers := s.handovers
		s.mu.Unlock()
		for _, h := range handovers {
			if len(h.deliveries) > 0 {
				return h.deliveries
			}
		}
		if tookOver || !more() {
			return nil
		}
	}
}

// awaitMoved waits for the redelivery of the messages in ds that the suite released during a handover.
// Either consumer may get them, because a scope can return to its previous owner.
func (s *Sub) awaitMoved(other *Sub, ds []*Delivery) {
	runs := ackFirstHalves(ds)
	more := s.t.poller(s.t.Subject.Wait)
	for {
		var missing []string
		for i, d := range ds {
			if runs[i].Kind == core.VerdictRelease && s.redeliveryOf(d, other) == nil {
				missing = append(missing, d.Key)
			}
		}
		if len(missing) == 0 {
			backoff.Sleep(s.t.Ctx, s.t.Subject.Quiet) // leave time for wrong redeliveries of acked messages
			return
		}
		if !more() {
			s.t.Errorf("%d messages that were released during a handover were not redelivered within %v: %s%s", len(missing), s.t.Subject.Wait, abbreviate(missing), other.stateSuffix())
			return
		}
	}
}

// redeliveryOf returns a redelivery of d's message, or nil. It searches the other consumer's deliveries first.
func (s *Sub) redeliveryOf(d *Delivery, other *Sub) *Delivery {
	later := slices.DeleteFunc(s.deliveries(), func(own *Delivery) bool { return own.ID <= d.ID })
	for _, again := range slices.Concat(other.deliveries(), later) {
		if again.Key == d.Key {
			return again
		}
	}
	return nil
}

// checkHandover checks that the plugin waited for the reply and committed its acks. Call it
// after the results of the reply's verdicts have arrived.
func (s *Sub) checkHandover(other *Sub, reply handoverReply) {
	t := s.t
	if len(reply.deliveries) > 0 && reply.sentAt.Sub(reply.at) > reply.timeout/2 {
		t.Notef("a handover's timeout of %v was too short to test it", reply.timeout)
		return
	}
	var voided, shared, repeated []string
	for i, d := range reply.deliveries {
		again := s.redeliveryOf(d, other)
		s.mu.Lock()
		v := *reply.verdicts[i]
		voidedEarly := d.void && d.voidTime.Before(reply.sentAt)
		s.mu.Unlock()
		switch status := v.result.Status; {
		case hasLease(d.Caps) && reply.sentAt.Sub(d.At) > d.Caps.MaxHold/2: // its lease may have expired
		case voidedEarly, status == frame.SettleStale:
			voided = append(voided, d.Key)
		case again != nil && again.At.Before(reply.sentAt):
			shared = append(shared, d.Key)
		case status == frame.SettleFailed && v.result.Fault != nil && v.result.Fault.Transient:
		case status != frame.SettleDone:
			t.failf(fixOutage, "a verdict during a handover returned %s instead of DONE or a transient FAILED%s", statusName(status), faultSuffix(v.result.Fault))
		case again != nil && v.kind == core.VerdictAck:
			repeated = append(repeated, d.Key)
		}
	}
	if len(voided) > 0 {
		t.Errorf("%d deliveries were voided during a handover, before their verdicts and its timeout of %v: %s", len(voided), reply.timeout, abbreviate(voided))
	}
	if len(shared) > 0 {
		t.Errorf("%d messages were delivered again during a handover, before their verdicts: %s", len(shared), abbreviate(shared))
	}
	if len(repeated) > 0 {
		t.Errorf("%d messages that were acked during a handover were redelivered: %s", len(repeated), abbreviate(repeated))
	}
}
