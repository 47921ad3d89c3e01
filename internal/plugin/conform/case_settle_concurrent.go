// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func concurrencyCases() []Case {
	return []Case{
		{
			ID: "settle/beside", Section: sectionStreams,
			Claim:   "Two subscriptions have independent messages, ids and windows; a paused or ended one does not block the other.",
			Fix:     "Keep delivery ids, credit and queues separately for each subscription.",
			Applies: ifSubscribes, Needs: allNeeds(needFeed, needSecondName), Run: caseIndependentSubscriptions,
			Names: secondNames,
		},
		{
			ID: "settle/burst", Section: sectionDeliveries,
			Claim:   "Each message in a burst of thousands is delivered exactly once.",
			Fix:     "Check that full buffers and frame boundaries neither drop nor repeat a message.",
			Applies: ifSubscribes, Needs: needFeed, Run: caseBurstDeliveredOnce,
		},
	}
}

// needSecondName requires a subscription name from which a second, different name can
// be derived.
func needSecondName(info *PluginInfo) string {
	name := func(word string) string { return Place{}.expander(word)(info.Subject.Subscription) }
	if name("1") == name("2") {
		return "a subscription name containing " + CasePlaceholder + ", to create two subscriptions"
	}
	return ""
}

// secondSubscription names an additional subscription and its destination.
type secondSubscription struct {
	t                 *Trial
	name, destination string
}

func (t *Trial) newSecondSubscription() *secondSubscription {
	fill := Place{Dir: t.Dir}.expander(t.ID + "-beside")
	return &secondSubscription{t: t, name: fill(t.Subject.Subscription), destination: fill(t.Subject.Destination)}
}

func secondNames(t *Trial) []string {
	second := t.newSecondSubscription()
	return []string{second.name, second.destination}
}

func (s *secondSubscription) registration() *transportpb.Registration {
	return newRegistration(1, s.name, s.t.Options)
}

// inspect calls Inspect for both subscriptions. It skips the case if the plugin rejects
// the second one or if they compete for messages.
func (s *secondSubscription) inspect(p *Process) {
	req := s.t.InspectRequest()
	req.Registrations = append(req.Registrations, s.registration())
	if len(req.GetDestinations()) > 0 {
		req.Destinations = append(req.Destinations, &transportpb.Target{
			Name: s.destination, Purpose: transportpb.Purpose_PURPOSE_APPLICATION, Options: s.t.SendOptions,
		})
	}
	in := p.Inspect(req)
	for _, r := range in.GetRegistrations() {
		if f := blockingFault(r.GetFindings()); f != nil {
			s.t.NotApplicablef("the plugin refuses a second subscription on one endpoint")
		}
		if len(r.GetShares()) > 0 {
			s.t.NotApplicablef("two subscriptions compete for the same messages")
		}
	}
	if f := blockingFault(in.GetFindings()); f != nil {
		s.t.NotApplicablef("the plugin refuses two subscriptions together: %v", f)
	}
	if s.t.Subject.Inject != nil {
		return
	}
	for i, d := range in.GetDestinations() {
		if !slices.Equal(d.GetReturnsTo(), []uint32{uint32(i)}) {
			s.t.Skipf("messages published to %s do not reach exactly one of the two subscriptions", req.GetDestinations()[i].GetName())
		}
	}
}

func (s *secondSubscription) feed(p *Process, n int) []string {
	t := s.t
	if t.Subject.Inject == nil {
		ms := t.Messages(s.destination, n, 0)
		t.FeedMessages(p, ms)
		return Keys(ms)
	}
	ms := t.Messages(s.name, n, 0)
	ctx, cancel := t.stepContext()
	defer cancel()
	if err := t.inject(ctx, t.place(p, s.name), ms); err != nil {
		t.Skipf("the injector cannot reach a second subscription, %s: %v", s.name, err)
	}
	return Keys(ms)
}

// caseIndependentSubscriptions checks that one subscription does not affect another.
// The second receives messages while the first is paused. The case then acks the second
// subscription's deliveries, whose ids also exist in the first, and ends the second.
// The first must still work and keep its unsettled deliveries.
func caseIndependentSubscriptions(t *Trial) {
	const n = 6
	second := t.newSecondSubscription()
	p := t.StartConfigured()
	second.inspect(p)
	p.Connect()
	first := p.Open(t.registration())
	other, err := p.open(second.registration())
	if err != nil {
		t.Fatalf("Inspect accepted a second subscription, but it cannot be opened alongside the first: %v", err)
	}
	retains := t.Info.All(redelivers)
	other.Credit(defaultWindowMessages, defaultWindowBytes)
	if retains {
		first.Credit(0, defaultWindowBytes)
	} else {
		first.Credit(defaultWindowMessages, defaultWindowBytes)
	}
	firstKeys := t.Feed(p, n)
	otherKeys := second.feed(p, n)
	ds := other.awaitKeys(otherKeys)
	first.Credit(defaultWindowMessages, defaultWindowBytes)
	unsettled := first.awaitKeys(firstKeys)
	sortByID(ds)
	for _, d := range ds {
		other.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
	}
	for _, s := range []*Sub{first, other} {
		keys := firstKeys
		if s == first {
			keys = otherKeys
		}
		if misrouted := deliveredKeys(s.deliveries(), keys); len(misrouted) > 0 {
			t.Errorf("%d of %d messages were delivered although they belong to the other subscription: %s", len(misrouted), len(keys), abbreviate(misrouted))
		}
	}
	other.End()
	more := first.feedAndTake(n) // the first subscription still works
	first.dismiss(more...)
	if retains && redeliversSoon(t.Info) && !t.Failed() {
		first.End()
		p.Close()
		_, s := t.startSubscribed()
		s.expectRedelivery(unsettled, nil, "")
		s.shutDown()
		return
	}
	for _, d := range unsettled {
		first.expectResult(d, frame.VerdictRun{Kind: finalVerdict(d.Caps)}, frame.SettleDone)
	}
	first.shutDown()
}

// caseBurstDeliveredOnce settles deliveries as they arrive and counts losses and
// duplicates.
func caseBurstDeliveredOnce(t *Trial) {
	const messages = 2000
	p := t.StartConnected()
	s := p.Subscribe()
	wait := t.feedAsync(p, t.Messages(t.feedTarget(), messages, 0))
	seen := map[string]int{}
	for len(seen) < messages && s.awaitDelivery(t.Subject.Wait) {
		ds := s.takeQueued()
		for _, d := range ds {
			if t.ownsKey(d.Key) {
				seen[d.Key]++
			}
		}
		s.Finish(ds...)
	}
	keys := wait()
	var lost []string
	duplicates := 0
	for _, k := range keys {
		if seen[k] == 0 {
			lost = append(lost, k)
		}
		duplicates += max(seen[k]-1, 0)
	}
	if len(lost) > 0 {
		t.Errorf("%d of %d messages did not arrive within %v: %s%s", len(lost), len(keys), t.Subject.Wait, abbreviate(lost), s.stateSuffix())
	}
	if duplicates > 0 {
		t.reportDuplicate("got %d duplicate deliveries of %d messages that were each sent once", duplicates, len(keys))
	}
	t.Notef("%d messages sent, %d settled, %d missing; %d duplicate deliveries", len(keys), len(seen), len(lost), duplicates)
	s.Barrier()
	s.End()
	p.Close()
}
