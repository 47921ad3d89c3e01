// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

func TestLocalRetryPlans(t *testing.T) {
	kinds := outcometable.Kinds()
	timeout := core.Capabilities{Ack: core.AckSingle, MaxHold: 30 * time.Second, Unsettled: core.UnsettledOnTimeout}
	extended := timeout
	extended.Extend = true
	always, chosen := fate.Policy{MaxAttempts: 3, Local: true}, fate.Policy{MaxAttempts: 3}
	for name, tt := range map[string]struct {
		p               fate.Policy
		source          core.Capabilities
		attempt         fate.Attempt
		after           time.Duration
		stored, inPlace string
	}{
		"at once":                               {always, kinds["M"], fate.Attempt{}, 0, "STORE(local,1,0s); ACK", "REDELIVER(0s)"},
		"after a delay":                         {always, kinds["M"], fate.Attempt{Copies: 1}, time.Minute, "STORE(local,2,1m); ACK", "REDELIVER(1m)"},
		"without acks":                          {always, kinds["U"], fate.Attempt{}, time.Minute, "STORE(local,1,1m); RELEASE", "REDELIVER(1m)"},
		"at the limit":                          {always, kinds["M"], fate.Attempt{Copies: 2}, 0, "WARN(L-CAP-RJ); ACK", "WARN(L-CAP-RJ); ACK"},
		"without a limit":                       {fate.Policy{Local: true}, kinds["M"], fate.Attempt{}, 0, "STORE(local,1,1s); ACK", "REDELIVER(1s)"},
		"instead of a requeue":                  {always, kinds["C"], fate.Attempt{Native: 2}, 0, "STORE(local,2,0s); ACK", "REDELIVER(0s)"},
		"beyond the ack timeout":                {always, timeout, fate.Attempt{}, time.Minute, "STORE(local,1,1m); ACK", "WARN(L-DELAY); REDELIVER(1m)"},
		"with an extended lease":                {always, extended, fate.Attempt{}, time.Minute, "STORE(local,1,1m); ACK", "REDELIVER(1m)"},
		"automatic, instead of a copy":          {chosen, kinds["M"], fate.Attempt{}, 0, "STORE(local,1,0s); ACK", "REDELIVER(0s)"},
		"automatic, but the source can requeue": {chosen, kinds["C"], fate.Attempt{Native: 1}, 0, "REQUEUE", "REQUEUE"},
	} {
		t.Run(name, func(t *testing.T) {
			for route, want := range map[fate.Route]string{localStored: tt.stored, localInPlace: tt.inPlace} {
				c := fate.Case{
					Source: tt.source, Retry: route, Attempt: tt.attempt, Floor: time.Second, Journal: route.Store,
					Outcome: core.Outcome{Kind: core.OutcomeRetry},
				}
				if tt.after > 0 {
					c.Outcome = core.Outcome{Kind: core.OutcomeRetryAfter, After: tt.after}
				}
				var plan fate.Plan
				fate.BuildPlan(&tt.p, &c, &plan)
				path := plan.Path(func(fate.Step) fate.Result { return fate.ResultDone }, nil)
				if got := path.Text(fate.Names{Retry: "local"}); got != want {
					t.Errorf("stored %t: got %s, want %s", route.Store, got, want)
				}
			}
		})
	}
}

// A waiting local retry is lost only if neither the journal nor the source has it.
func TestLocalRetryGuarantees(t *testing.T) {
	for _, source := range validSets() {
		for _, route := range []fate.Route{localStored, localInPlace} {
			table := fate.Explain(fate.Policy{MaxAttempts: 3, Backoff: true, Local: true}, []core.Capabilities{source}, route, fate.Route{},
				fate.Declared{LongestBackoff: time.Second, Journal: route.Store})
			waits := 0
			for _, g := range table.Profiles[0].Guarantees {
				if g.Stage != core.StageRetryWaiting || g.Crash != core.PartyHost {
					continue
				}
				waits++
				if want := !route.Store && source.Unsettled == core.UnsettledLost; g.MayLose != want {
					t.Fatalf("stored %t on %v: got %+v, want may lose %t", route.Store, source, g, want)
				}
			}
			if waits != 1 {
				t.Fatalf("stored %t on %v: no guarantee for waiting retries", route.Store, source)
			}
		}
	}
}

func TestExplainDistinguishesStoredRetriesFromDeadLetters(t *testing.T) {
	table := fate.Explain(fate.Policy{MaxAttempts: 3, Local: true}, []core.Capabilities{outcometable.Kinds()["M"]}, localStored, fate.Route{},
		fate.Declared{Journal: true})
	if got := table.Summary(); !strings.Contains(got, "store in the journal, ack, run again") || strings.Contains(got, "dead letter") {
		t.Errorf("got:\n%s", got)
	}
}

func TestExplainNamesTheRisksOfCopies(t *testing.T) {
	const multiply, drops, limited, undelayed = "multiply", "overflows", "rate limited", "have no delay"
	route := func(retains core.Retention, drops, returns bool) fate.Route {
		r := open
		r.Caps.Retains, r.Drops, r.Returns = retains, drops, returns
		return r
	}
	thrice, backoff := fate.Policy{MaxAttempts: 3}, fate.Policy{MaxAttempts: 3, Backoff: true}
	for name, tt := range map[string]struct {
		p       fate.Policy
		retry   fate.Route
		journal bool
		want    []string
	}{
		"a log":                    {backoff, route(core.RetainTransport, false, false), true, []string{multiply}},
		"a broker, no journal":     {backoff, route(core.RetainTransport, true, false), false, []string{multiply}},
		"read elsewhere":           {backoff, route(core.RetainTransport, true, false), true, []string{multiply, drops, limited}},
		"read here":                {backoff, route(core.RetainTransport, true, true), true, []string{multiply}},
		"read here, no backoff":    {thrice, route(core.RetainTransport, true, true), true, []string{multiply, undelayed}},
		"read by only one process": {backoff, route(core.RetainProcess, false, false), true, nil},
		"no retries":               {fate.Policy{}, route(core.RetainTransport, true, true), true, nil},
		"local retries":            {fate.Policy{MaxAttempts: 3, Local: true}, localStored, true, nil},
	} {
		t.Run(name, func(t *testing.T) {
			table := fate.Explain(tt.p, []core.Capabilities{outcometable.Kinds()["M"]}, tt.retry, fate.Route{},
				fate.Declared{LongestBackoff: time.Second, Journal: tt.journal})
			text := table.Profiles[0].Overview.Copies
			var got []string
			for _, words := range []string{multiply, drops, limited, undelayed} {
				if strings.Contains(text, words) {
					got = append(got, words)
				}
			}
			fix := strings.Contains(text, "retry: local") && strings.Contains(text, "LocalRetries")
			if strings.Join(got, ",") != strings.Join(tt.want, ",") || fix != (tt.want != nil) {
				t.Errorf("got %q, want %q and their fix", text, tt.want)
			}
		})
	}
}
