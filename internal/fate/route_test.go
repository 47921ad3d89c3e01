// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
)

// TestSummaryNamesTheRetryMechanism covers the remaining routes: nacks, and copies without a journal.
func TestWhenRetriesAreLocal(t *testing.T) {
	type sets = []core.Capabilities
	acks := core.Capabilities{Ack: core.AckSingle}
	nacks := core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueNow}
	counts := core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative}
	capped, discards, addressed, fansOut := counts, counts, acks, acks
	capped.MaxDelay, discards.MaxDeliveries, addressed.Address, fansOut.FansOut = time.Hour, 20, "own", true
	limit, redirected := fate.Policy{MaxAttempts: 3}, fate.Policy{MaxAttempts: 3, RetryTo: true}
	service, journal := fate.Declared{PreferLocal: true}, fate.Declared{Journal: true}

	requested := fate.Choice{Kind: core.RetryLocal, NoCopies: true, NoNacks: true, Requested: true}
	always := fate.Choice{Kind: core.RetryLocal, NoCopies: true, NoNacks: true}
	forCopies := fate.Choice{Kind: core.RetryLocal, NoCopies: true}
	nack, republish := fate.Choice{Kind: core.RetryNack}, fate.Choice{Kind: core.RetryCopy}
	for name, tt := range map[string]struct {
		policy   fate.Policy
		profiles sets
		declared fate.Declared
		want     fate.Choice
		reason   string
	}{
		"LocalRetries":                  {limit, sets{counts}, fate.Declared{LocalRetries: true}, requested, "asks for"},
		"KeepOrder":                     {limit, sets{counts}, fate.Declared{KeepOrder: true}, requested, "in order"},
		"service, capable broker":       {limit, sets{counts}, service, nack, "can requeue"},
		"service, limited delay":        {limit, sets{capped}, service, requested, "limits the delay"},
		"service, one weak set":         {limit, sets{counts, nacks}, service, requested, "does not count"},
		"service, unknown source":       {limit, nil, service, requested, "no nack"},
		"service with RetryTo":          {redirected, sets{acks}, service, republish, "no nack"},
		"delivery limit":                {fate.Policy{}, sets{discards}, fate.Declared{}, always, "delivery limit"},
		"delivery and attempt limit":    {limit, sets{discards}, fate.Declared{}, nack, "can requeue"},
		"fan-out":                       {fate.Policy{}, sets{fansOut}, fate.Declared{}, always, "other consumer groups"},
		"fan-out with RetryTo":          {redirected, sets{fansOut}, fate.Declared{}, republish, "no nack"},
		"shared journal":                {limit, sets{addressed}, fate.Declared{SharedJournal: true}, always, "replicas"},
		"journal, address on any set":   {limit, sets{acks, addressed}, journal, republish, "no nack"},
		"journal, no address":           {limit, sets{nacks}, journal, forCopies, "no address"},
		"journal, no address, no limit": {fate.Policy{}, sets{nacks}, journal, fate.Choice{Kind: core.RetryNack, NoCopies: true}, "can requeue"},
		"journal, no address, replies": {
			limit, sets{acks}, fate.Declared{Journal: true, Reply: open}, fate.Choice{Kind: core.RetryNone}, "copies cannot be used",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := fate.ChooseRoute(tt.policy, tt.profiles, tt.declared)
			tt.want.Reason = got.Reason
			if got != tt.want || !strings.Contains(got.Reason, tt.reason) {
				t.Errorf("got %+v, want %+v with %q in the reason", got, tt.want, tt.reason)
			}
		})
	}
}

func TestPlansTakeTheChosenRoute(t *testing.T) {
	sets, policies := validSets(), everyPolicy()
	rapid.Check(t, func(t *rapid.T) {
		draw := func(label string) bool { return rapid.IntRange(0, 2).Draw(t, label) == 0 }
		source := rapid.SampledFrom(sets).Draw(t, "source")
		source.FansOut, source.Address = draw("fans out"), "own"
		p := rapid.SampledFrom(policies).Draw(t, "policy")
		d := fate.Declared{PreferLocal: draw("service"), SharedJournal: draw("shared"), Journal: draw("journal")}
		if p.Backoff {
			d.LongestBackoff = rapid.SampledFrom([]time.Duration{time.Second, time.Minute}).Draw(t, "backoff")
		}
		choice, retry := fate.ChooseRoute(p, []core.Capabilities{source}, d), open
		p.Local = choice.NoNacks
		if choice.NoCopies {
			retry = localStored
		}
		if got := fate.RouteOfFirstPlan(p, source, retry, deadRoute, d); got != choice.Kind {
			t.Errorf("got %s, want %+v", got, choice)
		}
	})
}
