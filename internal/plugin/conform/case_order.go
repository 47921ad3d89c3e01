// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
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
		{
			ID: "order/second-consumer", Section: sectionStreams,
			Claim:   "With orders_keys, a second consumer gets no later message of a key while an earlier one is unacked.",
			Fix:     "Declare orders_keys only if the broker locks a key while one of its messages is unacked.",
			Applies: allConditions(ifSubscribes, ifOrdersKeys), Needs: needs, KeepsOrder: true, Run: caseKeyOrderAcrossConsumers,
		},
	}
}

// caseKeyOrderAcrossOutage drops one ack in flight, and sends another during the outage. If both are
// lost while later acks succeed, the broker redelivers the two older messages out of order.
func caseKeyOrderAcrossOutage(t *Trial) {
	const quietPeriods = 6 // by default, longer than a plugin waits before it reports an outage
	k := t.startKey()
	outage := quietPeriods * t.Subject.Quiet
	if k.lease > 0 {
		outage = min(outage, k.lease/6) // keep the outage short: expired leases would redeliver everything and hide a lost ack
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

	// A message whose ack was lost is redelivered when its lease expires, or after the plugin restarts.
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
	case reordered && !t.Info.OrdersKeys:
		t.Skipf("the broker reordered the key's messages")
	default:
		t.Errorf("a message was delivered after newer ones of its key: a host would have handled %v", k.handled)
	}
}

// caseKeyOrderAcrossRestart shuts down with one message interrupted and others not started. Late or unordered
// redeliveries normally skip the case instead of failing it, because the protocol allows them.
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
	case !slices.IsSorted(k.handled) && t.Info.OrdersKeys:
		t.Errorf("the profile declares orders_keys, but a host would have handled %v", k.handled)
	case waited:
		t.Skipf("unfinished messages were not redelivered before their lease of %v expired; hand them back at shutdown", k.lease)
	case !slices.IsSorted(k.handled):
		t.Skipf("the broker reordered the key's messages")
	}
}

// caseKeyOrderAcrossConsumers fills one consumer's window with a key's oldest message. A broker that
// does not lock the key then delivers the key's next message to another consumer.
func caseKeyOrderAcrossConsumers(t *Trial) {
	first := t.StartConnected()
	k := &keyHandler{t: t, sub: first.Open(t.registration())}
	k.sub.Credit(1, defaultWindowBytes)
	k.feed(1)
	if oldest := k.next(); oldest.Caps.Unsettled == core.UnsettledOnTimeout {
		k.lease = oldest.Caps.MaxHold
	}
	k.feed(3)
	_, other := t.startSecondConsumer(0)
	other.awaitDelivery(t.Subject.Quiet)
	k.sub.End()
	first.Close()

	k.sub = other
	k.handleAll()
	k.sub.shutDown()
	if k.handled[0] != 0 {
		t.Errorf("a second consumer got later messages of a key before its oldest: a host would have handled %v", k.handled)
	}
}

func ifOrdersKeys(info *PluginInfo) string {
	if !info.OrdersKeys {
		return "the plugin does not declare orders_keys"
	}
	return ""
}

// ordersKeysOnRequest reports whether every profile of a subscription with KeepOrder has OrdersKeys.
// A plugin may lock keys only for such subscriptions.
func (p *Process) ordersKeysOnRequest() bool {
	r := p.t.registration()
	r.KeepOrder = true
	ctx, cancel := p.t.stepContext()
	defer cancel()
	response, err := p.link.Inspect(ctx, &transportpb.InspectRequest{Registrations: []*transportpb.Registration{r}})
	if err != nil || len(response.GetRegistrations()) != 1 {
		return false // the next Inspect reports the failure
	}
	profiles := response.GetRegistrations()[0].GetProfiles()
	return len(profiles) > 0 && !slices.ContainsFunc(profiles, func(c *transportpb.Capabilities) bool { return !c.GetOrdersKeys() })
}
