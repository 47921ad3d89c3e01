// SPDX-License-Identifier: Apache-2.0

package conform

import "github.com/longshore-go/longshore/core"

func durableCases() []Case {
	return []Case{{
		ID: "unsettled/durable", Section: sectionCapabilities,
		Claim:   "With durable, unsettled messages survive a broker restart and acked messages are not redelivered.",
		Fix:     "Use a subscription that the broker stores on disk, or do not declare durable.",
		Applies: allConditions(ifSubscribes, ifAnyProfile("durable redelivery", isDurable)),
		Needs: allNeeds(needFeed, needTimelyRedelivery, func(info *PluginInfo) string {
			if info.Subject.Restart == nil {
				return "a way to restart the broker (--restart)"
			}
			return ""
		}),
		Exclusive: true, Run: caseRedeliveryAfterBrokerRestart,
	}}
}

func isDurable(c core.Capabilities) bool { return c.Durable && redelivers(c) }

// caseRedeliveryAfterBrokerRestart restarts the broker and kills the plugin, so that
// the next process receives only messages that the broker stored.
func caseRedeliveryAfterBrokerRestart(t *Trial) {
	p, s := t.startSubscribed()
	expected := s.feedAndAckSome(9)
	s.Barrier()
	ctx, cancel := t.stepContext()
	defer cancel()
	if err := t.callHook(ctx, func() error { return t.Subject.Restart(ctx, t.place(p, t.Subscription())) }); err != nil {
		t.abortf(fixTestSetup, "could not restart the broker: %v", err)
	}
	p.Kill()
	_, s = t.startSubscribed()
	var want []*Delivery
	for _, d := range expected.redelivered {
		if isDurable(d.Caps) {
			want = append(want, d)
		}
	}
	s.checkRedeliveries(want, s.expectRedelivery(want, keysOf(expected.settled), "they were acked before the broker restarted"), causeKill)
	s.shutDown()
}
