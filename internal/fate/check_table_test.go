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

// checkRows has a test for each row of testdata/rows.tsv that describes a startup check.
var checkRows = map[string]func(t *testing.T){
	"S-GEN-60": func(t *testing.T) {
		for name, p := range policies {
			wantRefusal(t, name, fate.Check(p.policy, caps("A", ""), fate.Route{}, p.dead, p.declared), "RetryTo")
		}
	},
	"S-GEN-62": func(t *testing.T) {
		for k := range outcometable.Kinds() {
			wantRefusal(t, k, fate.Check(fate.Policy{}, caps(k, outcometable.Kinds()[k].Address), open, fate.Route{}, fate.Declared{Cap: true}), "MaxAttempts")
		}
	},
	"S-GEN-64": func(t *testing.T) {
		for _, k := range []string{"B", "C"} {
			p := fate.Policy{MaxAttempts: 3, DeadLetter: true, RetryTo: true}
			f := wantRefusal(t, k, fate.Check(p, caps(k, "own"), open, open, fate.Declared{Cap: true, RetryTo: true, DeadLetter: true}), "RetryTo")
			for _, w := range []string{"MaxAttempts", "DeadLetterTo"} {
				if !strings.Contains(f.String(), w) {
					t.Errorf("kind %s: %q does not name %s", k, f, w)
				}
			}
		}
	},
	"S-GEN-92": func(t *testing.T) {
		for _, k := range []string{"M", "U"} {
			wantWarning(t, k, fate.Check(fate.Policy{}, caps(k, "own"), open, fate.Route{}, fate.Declared{}), "MaxAttempts")
			wantWarning(t, k, fate.Check(fate.Policy{RetryTo: true}, caps(k, "own"), open, fate.Route{}, fate.Declared{RetryTo: true}), "MaxAttempts")
		}
		wantWarning(t, "K", fate.Check(fate.Policy{RetryTo: true}, caps("K", ""), open, fate.Route{}, fate.Declared{RetryTo: true}), "MaxAttempts")
		wantNothing(t, "T", fate.Check(fate.Policy{}, caps("T", "own"), open, fate.Route{}, fate.Declared{}))
		for name, p := range policies {
			if p.policy.Empty() {
				continue
			}
			for _, k := range []string{"M", "U", "K"} {
				wantNothing(t, k+" "+name, fate.Check(p.policy, caps(k, outcometable.Kinds()[k].Address), open, p.dead, p.declared))
			}
		}
	},
	"S-ZMQ-15": noAddress("U"),
	"S-ZMQ-27": noAddress("U"),
	"S-ZMQ-29": noAddress("U"),
	"S-STD-02": noAddress("U"),
	"S-MQT-17": noAddress("M"),
	"S-PUL-19": func(t *testing.T) {
		// This covers Pulsar's shared subscriptions, which count deliveries. For the other types,
		// the transport itself refuses RetryTo.
		found := fate.Check(fate.Policy{RetryTo: true}, caps("B", ""), open, fate.Route{}, fate.Declared{RetryTo: true})
		wantRefusal(t, "Shared", found, "RetryTo")
	},
	"S-PUL-37": func(t *testing.T) {
		s := outcometable.Kinds()["B"]
		s.MaxDelay, s.MaxHold, s.Unsettled = 10*time.Second, 10*time.Second, core.UnsettledOnTimeout
		check := func(longest time.Duration) []core.Finding {
			return fate.Check(fate.Policy{Backoff: true}, []core.Capabilities{s}, fate.Route{}, fate.Route{}, fate.Declared{LongestBackoff: longest})
		}
		f := wantRefusal(t, "10s", check(10*time.Second), "Backoff")
		if !strings.Contains(f.String(), "MaxDelay 10s") {
			t.Errorf("%q does not name the limit", f)
		}
		wantRefusal(t, "1m", check(time.Minute), "Backoff")
		wantNothing(t, "just below", check(10*time.Second-1))
	},
}

// partialCheckRows tests the startup checks of the rows that describe both a check and a plan.
var partialCheckRows = map[string]func(t *testing.T){"S-MQT-41": noAddress("M")}

var open = fate.Route{To: core.Destination{Endpoint: "other", Name: "x"}, State: fate.RouteOpen, Caps: outcometable.DefaultPublishing()}

type declaredPolicy struct {
	policy   fate.Policy
	dead     fate.Route
	declared fate.Declared
}

// policies are retry policies that set no destination for retry copies.
var policies = map[string]declaredPolicy{
	"nothing":     {},
	"cap":         {fate.Policy{MaxAttempts: 3}, fate.Route{}, fate.Declared{Cap: true}},
	"dead letter": {fate.Policy{DeadLetter: true}, open, fate.Declared{DeadLetter: true}},
	"both":        {fate.Policy{MaxAttempts: 3, DeadLetter: true}, open, fate.Declared{Cap: true, DeadLetter: true}},
	"backoff":     {fate.Policy{Backoff: true}, fate.Route{}, fate.Declared{LongestBackoff: time.Second}},
}

func caps(kind, address string) []core.Capabilities {
	c := outcometable.Kinds()[kind]
	c.Address = address
	return []core.Capabilities{c}
}

// noAddress returns the test for a source that has no address and no retry destination.
func noAddress(kind string) func(t *testing.T) {
	return func(t *testing.T) {
		for name, p := range policies {
			wantRefusal(t, name, fate.Check(p.policy, caps(kind, ""), fate.Route{}, p.dead, p.declared), "RetryTo")
		}
	}
}

func find(found []core.Finding, warning bool, option string) (core.Finding, bool) {
	for _, f := range found {
		if f.Warning == warning && f.Option == option {
			return f, true
		}
	}
	return core.Finding{}, false
}

func wantRefusal(t *testing.T, name string, found []core.Finding, option string) core.Finding {
	t.Helper()
	f, ok := find(found, false, option)
	if !ok {
		t.Errorf("%s: no refusal of %s in %v", name, option, found)
	}
	if ok && (f.Message == "" || f.Fix == "") {
		t.Errorf("%s: %+v lacks its message or its fix", name, f)
	}
	return f
}

func wantWarning(t *testing.T, name string, found []core.Finding, option string) {
	t.Helper()
	if _, ok := find(found, true, option); !ok {
		t.Errorf("%s: no warning about %s in %v", name, option, found)
	}
	for _, f := range found {
		if !f.Warning {
			t.Errorf("%s: got an error, want only warnings: %v", name, f)
		}
	}
}

func wantNothing(t *testing.T, name string, found []core.Finding) {
	t.Helper()
	if len(found) > 0 {
		t.Errorf("%s: found %v, want nothing", name, found)
	}
}
