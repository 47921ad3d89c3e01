// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/backoff"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func orderCases() []Case {
	applies := allConditions(ifSubscribes, ifAnyProfile("acks and redelivery", redelivers))
	needs := allNeeds(needFeed, needTimelyRedelivery)
	return []Case{
		{
			ID: "order/disconnect", Section: sectionVerdicts,
			Claim:   "A key ends on its newest message, even if the connection is cut while its acks are in flight.",
			Fix:     "After a reconnect, resend unconfirmed acks before later ones. If acks do not survive a reconnect, void the later deliveries instead.",
			Applies: allConditions(applies, ifHasBroker), Needs: allNeeds(needs, needBroker),
			KeepsOrder: true, Proxied: true, Run: caseKeyOrderAcrossOutage,
		},
		{
			ID: "order/restart", Section: sectionStreams,
			Claim:   "After a graceful restart, a key's unfinished messages arrive in order, before newer ones, and without waiting for a lease.",
			Fix:     "Before the subscription closes, flush its acks and hand its unfinished messages back to the broker in order.",
			Applies: applies, Needs: needs, KeepsOrder: true, Run: caseKeyOrderAcrossRestart,
		},
	}
}

// caseKeyOrderAcrossOutage loses one ack in flight, and sends another during the outage. If only
// the acks after those take effect, the broker redelivers old messages last.
func caseKeyOrderAcrossOutage(t *Trial) {
	const quietPeriods = 6 // by default, the outage is longer than a plugin hides a reconnect
	k := t.startKey()
	outage := quietPeriods * t.Subject.Quiet
	if k.lease > 0 {
		outage = min(outage, k.lease/6) // expired leases would bring back all messages, and hide a lost ack
	}
	inFlight := k.next()
	t.loseInFlight(func() { k.handle(inFlight) }, outage/2)
	if d := k.nextWithin(0); d != nil {
		k.handle(d)
	}
	backoff.Sleep(t.Ctx, outage)
	t.proxy.Restore()
	t.feedAfterDisconnect(k.sub.p, 1) // waits for the reconnect
	k.handleAll()
	k.sub.Barrier()
	expired := k.leaseMayHaveExpired()
	reordered := !k.endsOnNewest()

	// A message whose ack was lost returns when its lease expires, or else to the next process.
	k.handleFor(k.lease + t.Subject.Quiet)
	k.sub.End()
	k.sub.p.Close()
	_, k.sub = t.startSubscribed()
	k.handleBacklog()
	k.sub.shutDown()

	t.Notef("the key's messages were handled in the order %v", k.handled)
	if expired {
		t.Notef("leases may have expired during the outage, which can hide a lost ack")
	}
	switch {
	case k.endsOnNewest():
	case expired:
		t.Skipf("the lease of %v expired before the plugin had reconnected; configure a longer one", k.lease)
	case reordered && !t.Info.All(ordersKeys):
		t.Skipf("the broker reordered the key's messages")
	default:
		t.Errorf("a message was delivered after newer ones of its key: a host would have handled %v", k.handled)
	}
}

// caseKeyOrderAcrossRestart shuts down with one message interrupted and others not started. The
// protocol allows late and unordered redeliveries, so those normally leave the case unproved.
func caseKeyOrderAcrossRestart(t *Trial) {
	successor := t.StartConfigured() // started early, so that its startup does not use up a lease
	successor.Inspect(t.InspectRequest())
	k := t.startKey()
	interrupted := k.next()
	k.sub.Stop()
	k.feed(1)
	k.sub.Settle(frame.VerdictRun{First: interrupted.ID, Kind: core.VerdictRelease})
	k.sub.HalfClose()
	k.sub.p.Close()

	successor.Connect()
	k.sub = successor.Subscribe()
	k.handleAll()
	waited := k.leaseMayHaveExpired()
	k.sub.shutDown()

	t.Notef("the key's messages were handled in the order %v", k.handled)
	switch {
	case !slices.IsSorted(k.handled) && t.Info.All(ordersKeys):
		t.Errorf("the profile declares orders_keys, but a host would have handled %v", k.handled)
	case waited:
		t.Skipf("unfinished messages were not redelivered before their lease of %v expired; hand them back at shutdown", k.lease)
	case !slices.IsSorted(k.handled):
		t.Skipf("the broker reordered the key's messages")
	}
}
