// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
)

func recoveryCases() []Case {
	applies := allConditions(ifSubscribes, ifAllRedeliver)
	needs := allNeeds(needFeed, needTimelyRedelivery)
	return []Case{
		{
			ID: "unsettled/outage", Section: sectionVoid,
			Claim:   "After an outage, the subscription gets the messages that were sent meanwhile, and loses none that were unsettled.",
			Fix:     "After a reconnect, continue at the position that the broker has stored. Apply a start position only to a new group.",
			Applies: allConditions(applies, ifHasBroker), Needs: allNeeds(needs, needBroker, needSecondFeeder), Proxied: true, Run: caseMessagesSentDuringOutage,
		},
		{
			ID: "unsettled/small-window", Section: sectionCredit,
			Claim:   "After SIGKILL, every unsettled message is redelivered, even if they do not fit in one window.",
			Fix:     "Keep a dead consumer's messages at the broker until all of them have been acked.",
			Applies: applies, Needs: needs, Run: caseRedeliveryThroughSmallWindow,
		},
		{
			ID: "unsettled/late-ack", Section: sectionVoid,
			Claim:   "An ACK for a voided delivery removes no other message.",
			Fix:     "Answer STALE, unless the source can ack that one message by its identity.",
			Applies: allConditions(applies, ifCanVoid), Needs: allNeeds(needs, needVoidTrigger), Proxied: true, Disconnects: true, Run: caseLateAck,
		},
	}
}

func ifAllRedeliver(info *PluginInfo) string {
	if !info.All(redelivers) {
		return "a profile does not redeliver unsettled messages"
	}
	return ""
}

// needSecondFeeder skips the case unless the suite can send messages while the plugin is disconnected.
func needSecondFeeder(info *PluginInfo) string {
	hasSession := func(c core.Capabilities) bool { return c.Unsettled == core.UnsettledOnResume }
	if info.Subject.Inject == nil && (info.Any(hasSession) || info.Publishing.Retains == core.RetainProcess) {
		return "an injector (--inject), because a second process cannot publish while the first is away"
	}
	return ""
}

func caseMessagesSentDuringOutage(t *Trial) {
	p, s := t.startSubscribed()
	unsettled := s.feedAndTake(3)
	t.proxy.Cut()
	sent := t.feedPastProxy(5)
	// Prolong the outage. A client library may hide a short one, and leave the plugin's own recovery untested.
	backoff.Sleep(t.Ctx, t.Subject.Quiet)
	if t.Info.Describe.GetLinkStates() {
		p.waitUpTo(t.statsTimeout(), func() bool { return p.connectionDrops() > 0 })
	}
	t.proxy.Restore()

	// Ack nothing here, so that the next process shows whether the broker kept the unsettled messages.
	if lost := s.awaitAll(sent, t.redeliveryTimeout(unsettled), func(*Delivery) {}); len(lost) > 0 {
		t.Fatalf("%d of %d messages that were sent during the outage did not arrive after it: %s%s", len(lost), len(sent), abbreviate(lost), s.stateSuffix())
	}
	s.End()
	p.Close()
	_, s = t.startSubscribed()
	s.expectAllAgain(unsettled, "an outage")
}

// feedPastProxy is like Feed, but publishes through another plugin process that bypasses the proxy.
func (t *Trial) feedPastProxy(n int) []string {
	if t.Subject.Inject != nil {
		return t.Feed(nil, n)
	}
	// Use a separate trial, because it has no proxy and has its own resume state.
	direct := newTrial(t.Ctx, t.Subject, t.options, t.ID)
	direct.Info, direct.Settings, direct.Options, direct.SendOptions = t.Info, t.Settings, t.Options, t.SendOptions
	ms := t.Messages(t.Destination(), n, 0)
	direct.runBody(func() {
		p := direct.StartConnected()
		direct.FeedMessages(p, ms)
		p.Close()
	})
	if direct.Failed() {
		t.Notef("%s", direct.failures[0])
		t.Skipf("a second process could not publish during the outage; use --inject")
	}
	return Keys(ms)
}

// expectAllAgain acks deliveries until every message of ds has been redelivered, and then shuts down.
func (s *Sub) expectAllAgain(ds []*Delivery, event string) {
	if lost := s.awaitAll(keysOf(ds), s.t.redeliveryTimeout(ds), func(d *Delivery) { s.Finish(d) }); len(lost) > 0 {
		s.t.Fatalf("%d of %d unsettled messages were not redelivered after %s: %s%s", len(lost), len(ds), event, abbreviate(lost), s.stateSuffix())
	}
	s.shutDown()
}

func caseRedeliveryThroughSmallWindow(t *Trial) {
	p, s := t.startSubscribed()
	ds := s.feedAndTake(6)
	p.Kill()
	s = t.StartConnected().Open(t.registration())
	s.Credit(1, defaultWindowBytes)
	s.expectAllAgain(ds, "a kill")
}

// caseLateAck acks a void delivery. It picks the oldest, so that a cumulative ack covers no other message.
func caseLateAck(t *Trial) {
	p, s := t.startSubscribed()
	ds := s.feedAndTake(4)
	sortByID(ds)
	s.provokeVoid(ds)
	if !s.isVoid(ds[0]) {
		t.Skipf("no delivery was voided by a disconnect or lease expiry")
	}
	s.awaitDelivery(t.redeliveryTimeout(ds)) // a redelivery shows that the plugin has reconnected
	t.Notef("the ACK returned %s", statusName(s.SettleStatus(ds[0], core.VerdictAck)))
	s.End()
	p.Close()
	_, s = t.startSubscribed()
	s.expectAllAgain(ds[1:], "a late ACK of another")
}
