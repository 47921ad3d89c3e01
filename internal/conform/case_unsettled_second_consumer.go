// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func secondConsumerCases() []Case {
	return []Case{{
		ID: "unsettled/living", Section: sectionCapabilities,
		Claim: "A running plugin's unsettled deliveries go to no other consumer unless it voids them.",
		Fix:   "Do not hand a running consumer's messages to another one. If the broker does so, void those deliveries.",
		Applies: applies(ifSubscribes, ifAnyProfile("acks and redelivery", func(c core.Capabilities) bool {
			return acksSingle(c) && redelivers(c)
		})),
		Needs: needFeed, Run: unsettledSecondConsumer,
	}}
}

// secondConnectTimeout limits Connect in a second process, because an exclusive source
// may block it rather than reject it. It is scaled by load.
const secondConnectTimeout = 2 * time.Second

// unsettledSecondConsumer subscribes in a second process while the first has unsettled
// deliveries.
func unsettledSecondConsumer(t *Trial) {
	const n = 6
	_, s := t.startSubscribed()
	start := time.Now()
	ds := t.requireProfile(s.feedAndTake(n), "acks and redelivery", func(c core.Capabilities) bool {
		return acksSingle(c) && redelivers(c)
	})
	second, other := t.startSecondConsumer()
	watchTime := t.Subject.Quiet
	for _, d := range ds {
		if left := d.Caps.MaxHold/2 - time.Since(start); hasLease(d.Caps) {
			watchTime = min(watchTime, left)
		}
	}
	if watchTime <= 0 {
		t.Skipf("max_hold expires before a second process can read")
	}
	taken := map[string]bool{}
	more := other.TakeAfter(watchTime)
	for _, d := range more {
		taken[d.Key] = true
	}
	voided := 0
	for _, d := range ds {
		if !taken[d.Key] {
			s.expectResult(d, frame.VerdictRun{Kind: core.VerdictAck}, frame.SettleDone)
			continue
		}
		if !s.waitUpTo(t.Subject.Quiet, func() bool { return d.void }) {
			t.Errorf("message %s was delivered to a second process while unsettled in the first, which did not void it", d.Key)
			continue
		}
		voided++
	}
	if voided > 0 {
		t.Notef("a second process received %d of the first one's %d deliveries, and the first voided them: "+
			"two services with these settings take messages from each other", voided, n)
	}
	other.dismiss(more...)
	other.Barrier()
	other.HalfClose()
	second.Close()
	s.shutDown()
}

// startSecondConsumer starts another plugin process on the same subscription. The case
// does not apply if the source allows only one process.
func (t *Trial) startSecondConsumer() (*Process, *Sub) {
	p := t.StartConfigured()
	p.Inspect(t.InspectRequest())
	ctx, cancel := context.WithTimeout(t.Ctx, min(scaleByLoad(secondConnectTimeout), t.Subject.Wait))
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
	s.Credit(windowMessages, windowBytes)
	return p, s
}
