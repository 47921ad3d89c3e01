// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func secondConsumerCases() []Case {
	return []Case{{
		ID: "unsettled/living", Section: sectionCapabilities,
		Claim:   "A running plugin's unsettled deliveries go to no other consumer unless it voids them.",
		Fix:     "Do not hand a running consumer's messages to another one. If the broker does so, as in a rebalance, void those deliveries before giving up their scope.",
		Applies: allConditions(ifSubscribes, ifAnyProfile("acks and redelivery", redelivers)),
		Needs:   needFeed, Run: caseNoDeliveryToSecondConsumer,
	}}
}

// secondConnectTimeout limits Connect in a second process, because a source that allows
// only one consumer may block the call rather than reject it. It is extended on a busy
// machine.
const secondConnectTimeout = 2 * time.Second

// mayRebalance reports whether a second consumer may take over scopes from the first.
func mayRebalance(c core.Capabilities) bool { return acksCumulative(c) || survivesReconnect(c) }

// caseNoDeliveryToSecondConsumer subscribes in a second process while the first has
// unsettled deliveries.
func caseNoDeliveryToSecondConsumer(t *Trial) {
	p, s := t.startSubscribed()
	rebalances := t.Info.Any(mayRebalance)
	ms := t.Messages(t.feedTarget(), 6, 0)
	if rebalances {
		ms = t.messagesAcrossScopes()
	}
	start := time.Now()
	t.FeedMessages(p, ms)
	ds := t.requireProfile(s.awaitKeys(Keys(ms)), "acks and redelivery", redelivers)
	stopAnswering := s.startAnsweringHandovers()
	defer stopAnswering()
	second, other := t.startSecondConsumer(t.Subject.Quiet)
	watchTime, rebalanceTime := t.Subject.Quiet, t.Subject.Late
	for _, d := range ds {
		left := d.Caps.MaxHold/2 - time.Since(start)
		if hasLease(d.Caps) {
			watchTime, rebalanceTime = min(watchTime, left), min(rebalanceTime, left-t.Subject.Quiet)
		}
	}
	if watchTime <= 0 {
		t.Skipf("max_hold expires before a second process can read")
	}
	if rebalances && !other.awaitDelivery(rebalanceTime) {
		t.Notef("the second process received nothing, so voids at a rebalance were not tested; use several partitions, or raise --late")
	}
	taken := map[string]bool{}
	more := other.TakeAfter(watchTime)
	for _, d := range more {
		taken[d.Key] = true
	}
	handedOver := map[*Delivery]bool{}
	for _, reply := range stopAnswering() {
		for _, d := range reply.deliveries {
			handedOver[d] = true
		}
	}
	voided := 0
	for _, d := range ds {
		switch {
		case handedOver[d]: // it is settled, and unsettled/handover checks what follows
		case !taken[d.Key] && mayRebalance(d.Caps):
			s.ackDuringOutage(d)
		case !taken[d.Key]:
			s.expectResult(d, frame.VerdictRun{Kind: core.VerdictAck}, frame.SettleDone)
		case s.waitUpTo(t.Subject.Quiet, func() bool { return d.void }):
			voided++
		default:
			t.Fatalf("message %s was delivered to a second process while unsettled in the first, which did not void it", d.Key)
		}
	}
	if voided > 0 && !rebalances {
		t.Notef("a second process received %d of the first one's %d deliveries, and the first voided them: "+
			"two services with these settings take messages from each other", voided, len(ds))
	}
	other.dismiss(more...)
	other.Barrier()
	other.HalfClose()
	second.Close()
	s.shutDown()
}

// messagesAcrossScopes creates messages with different partition keys, so that any
// partition that a rebalance moves is likely to contain one of them.
func (t *Trial) messagesAcrossScopes() []core.Message {
	ms := t.Messages(t.feedTarget(), 32, 0)
	for i := range ms {
		t.setPartitionKey(&ms[i], fmt.Sprint("key-", i))
	}
	return ms
}

// startSecondConsumer starts another plugin process on the same subscription. The case
// does not apply if the source allows only one process. Its Connect gets extraTime on
// top of the usual timeout.
func (t *Trial) startSecondConsumer(extraTime time.Duration) (*Process, *Sub) {
	p := t.StartConfigured()
	p.Inspect(t.InspectRequest())
	ctx, cancel := context.WithTimeout(t.Ctx, min(scaleByLoad(secondConnectTimeout), t.Subject.Wait)+extraTime)
	defer cancel()
	if _, err := p.link.Connect(ctx, &transportpb.ConnectRequest{}); err != nil {
		t.Notef("%v", err)
		t.NotApplicablef("a second process cannot connect at the same time")
	}
	s, err := p.open(t.registration())
	if err != nil {
		t.Notef("%v", err)
		t.NotApplicablef("a second process cannot subscribe at the same time")
	}
	s.Credit(defaultWindowMessages, defaultWindowBytes)
	return p, s
}
