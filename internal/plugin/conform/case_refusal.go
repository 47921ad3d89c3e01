// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"

	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Switch is a hook that turns a failure of the broker on or off.
type Switch func(ctx context.Context, at Place, on bool) error

// refusalCases returns cases that run alone, because their hooks may affect the whole broker.
func refusalCases() []Case {
	return []Case{
		{
			ID: "publish/denied", Section: sectionPublishing,
			Claim:   "While the broker denies publishes, no message is lost or blamed. Publishing resumes afterwards.",
			Fix:     "Refuse a message with DENIED if the client lacks a permission. Use INVALID only if the message itself is wrong.",
			Applies: ifStoresAtBroker, Needs: needDeny, Exclusive: true, ReadsBacklog: true,
			Run: func(t *Trial) { casePublishWhileRefused(t, t.Subject.Deny, "while the broker denied publishes") },
		},
		{
			ID: "publish/full", Section: sectionPublishing,
			Claim:   "While the broker is full, no message is lost or blamed. Publishing resumes afterwards.",
			Fix:     "Refuse a message with EXHAUSTED if the broker has no room. Use TOO_LARGE only if it would never fit.",
			Applies: ifStoresAtBroker, Needs: needFill, Exclusive: true, ReadsBacklog: true,
			Run: func(t *Trial) { casePublishWhileRefused(t, t.Subject.Fill, "while the broker was full") },
		},
		{
			ID: "stats/problem", Section: sectionSupervision,
			Claim:   "A subscription that reports a problem keeps trying, and clears the problem once it can read again.",
			Fix:     "After a read has been refused, try again. Send stats without a problem when it succeeds.",
			Applies: allConditions(ifSubscribes, ifHasBroker), Needs: allNeeds(needFeed, needDeny), Exclusive: true, Run: caseProblemClears,
		},
	}
}

func needDeny(info *PluginInfo) string {
	if info.Subject.Deny == nil {
		return "a way to revoke the plugin's permissions (--deny)"
	}
	return ""
}

func needFill(info *PluginInfo) string {
	if info.Subject.Fill == nil {
		return "a way to make the broker full (--fill)"
	}
	return ""
}

// during turns a broker failure on, calls f, and turns the failure off. It does so even if f ends the
// case or the run is interrupted.
func (t *Trial) during(failure Switch, name string, f func()) {
	turn := func(parent context.Context, on bool) error {
		ctx, cancel := context.WithTimeout(parent, t.Subject.Wait)
		defer cancel()
		return t.callHook(ctx, func() error { return failure(ctx, t.place(nil, name), on) })
	}
	defer func() {
		if err := turn(context.WithoutCancel(t.Ctx), false); err != nil {
			t.abortf(fixTestSetup, "could not end the broker's failure: %v", err)
		}
	}()
	if err := turn(t.Ctx, true); err != nil {
		t.abortf(fixTestSetup, "could not make the broker fail: %v", err)
	}
	f()
}

// casePublishWhileRefused publishes while the broker refuses messages. The plugin may fail the
// messages, or keep them until the broker accepts them again.
func casePublishWhileRefused(t *Trial, failure Switch, when string) {
	c := t.externalCollector()
	p := t.StartConnected()
	pub := p.Publisher()
	sent := pub.publishBatch()
	pub.awaitConfirmed(sent)
	var unaffected bool
	t.during(failure, t.Destination(), func() {
		sent = append(sent, pub.publishBatch()...)
		unaffected = len(keysOfConfirmed(pub.answeredWithin(t.Subject.Late, sent))) == len(sent)
	})
	pub.Await(sent)
	t.checkHostWouldWait(sent, when)
	after := t.Messages(t.Destination(), 1, 0)
	pub.publishUntilConfirmed(after, "the broker accepted messages again")
	p.Close()
	t.expectArrival(c, append(keysOfConfirmed(sent), Keys(after)...), "was published around a refusal")
	if unaffected {
		t.Skipf("every message was stored %s; make the hook take effect on open connections before it returns", when)
	}
}

func caseProblemClears(t *Trial) {
	p := t.StartConnected()
	s := p.Subscribe()
	s.Finish(s.feedAndTake(1)...)
	s.Barrier()
	t.during(t.Subject.Deny, t.Subscription(), func() {
		if !p.awaitStats(t.statsTimeout(), func(stats *transportpb.SubscriptionStats) bool { return stats.GetProblem() != "" }) {
			t.Skipf("the subscription reported no problem; make --deny refuse reads too")
		}
	})
	if !p.awaitStats(t.Subject.Wait, func(stats *transportpb.SubscriptionStats) bool { return stats.GetProblem() == "" }) {
		t.Fatalf("the subscription still reports a problem %v after its permission was restored", t.Subject.Wait)
	}
	s.awaitKeys(t.feedAfterDisconnect(p, 1))
	s.shutDown()
}
