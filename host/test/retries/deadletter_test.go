// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// A dead-letter loop fails startup. A dead-letter destination that only matches another subscription's
// wildcard gets a warning.
func TestDeadLetterLoopsAreDetectedAtStartup(t *testing.T) {
	dl := func(name string) []host.Rule {
		return []host.Rule{host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("in", name))}
	}
	for name, c := range map[string]struct {
		subs  map[string][]host.Rule
		want  []string // the findings that fail startup
		words []string // expected in the error
		warns []string // expected in the only warning; nil if there is none
	}{
		"to itself": {
			map[string][]host.Rule{"orders/#": dl("orders/dead")}, []string{"orders/#: DeadLetterTo"},
			[]string{"orders/dead@in", "come back to this subscription"}, nil,
		},
		"to another place": {map[string][]host.Rule{"orders/#": dl("dead")}, nil, nil, nil},
		"to another subscription": {
			map[string][]host.Rule{"orders": dl("dead"), "dead": nil}, nil, nil, nil,
		},
		"to a reader that dead-letters elsewhere": {
			map[string][]host.Rule{"orders": dl("dead"), "dead": dl("deader")}, nil, nil, nil,
		},
		"to a reader that hands it back": {
			map[string][]host.Rule{"orders": dl("dead"), "dead": dl("orders")}, []string{"DeadLetterTo"},
			[]string{"through the dead letters of"}, nil,
		},
		"in a circle of three": {
			map[string][]host.Rule{"a": dl("b"), "b": dl("c"), "c": dl("a")}, []string{"DeadLetterTo"},
			[]string{"through the dead letters of", " and "}, nil,
		},
		"into a loop of other subscriptions": {
			map[string][]host.Rule{"a": dl("b"), "b": dl("c"), "c": dl("b")}, []string{"DeadLetterTo"}, nil, nil,
		},
		"matched by another subscription's wildcard": {
			map[string][]host.Rule{"orders": dl("shop/dead"), "shop/#": nil}, nil, nil,
			[]string{"level=WARN", "code=L-CHECK", "subscription=orders", "option=DeadLetterTo", "shop/#"},
		},
		"the pattern leads back": {
			map[string][]host.Rule{"orders": dl("shop/dead"), "shop/#": dl("orders")}, []string{"DeadLetterTo"}, nil, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := rig.NewService(t)
			in := rig.Attach(s.Host, "in", rig.NewQueues())
			for sub, rules := range c.subs {
				host.Handle(in.Subscription(sub), rig.Acks, rules...)
			}
			if c.want != nil {
				e := rig.StartError(t, s)
				if len(e.Findings) != len(c.want) || !strings.Contains(strings.Join(rig.FindingOptions(e), "\n"), c.want[0]) {
					t.Errorf("got %v, want %v", e, c.want)
				}
				for _, w := range c.words {
					if !strings.Contains(e.Error(), w) {
						t.Errorf("%q is missing from %q", w, e)
					}
				}
				return
			}
			s.Serve(t)
			lines := s.Log.Lines("code=L-CHECK")
			if c.warns == nil {
				if len(lines) > 0 {
					t.Errorf("warned: %v", lines)
				}
			} else if got := s.Log.Lines(c.warns...); len(got) != 1 || len(lines) != 1 {
				t.Errorf("got %v, want one line with %v", lines, c.warns)
			}
		})
	}
}

// If the transport rejects a destination, the finding names the rule and the subscription that use it.
func TestRejectedDestinationNamesItsRule(t *testing.T) {
	q := rig.NewQueues()
	q.Targets = func(t pluginapi.Target) *pluginapi.TargetReport {
		if t.Name != "nothing" {
			return nil
		}
		return &pluginapi.TargetReport{Findings: []pluginapi.Finding{{
			Message: "this endpoint dials to read", Fix: "name a destination on another endpoint",
		}}}
	}
	s := rig.NewService(t)
	in, out := rig.Attach(s.Host, "in", rig.NewQueues()), rig.Attach(s.Host, "out", q)
	nothing := out.To("nothing")
	host.Handle(in.Subscription("a"), rig.Acks, host.RetryTo(nothing), host.MaxAttempts(2))
	host.Handle(in.Subscription("b"), rig.Acks, host.DeadLetterTo(nothing))
	host.Handle(in.Subscription("c"), rig.Acks, host.Forward(nothing))
	host.To[[]byte](s.Host, nothing)
	e := rig.StartError(t, s)
	want := []string{": To", "a: RetryTo", "b: DeadLetterTo", "c: Forward"}
	if diff := cmp.Diff(want, rig.FindingOptions(e)); diff != "" {
		t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
	}
	for _, f := range e.Findings {
		if !strings.Contains(f.Message, "nothing@out") || f.Fix == "" || len(f.Places) != 1 {
			t.Errorf("%v lacks the destination, the fix or the place", f)
		}
	}
}

func TestCopiesNeedHeaders(t *testing.T) {
	plain := rig.NewQueues()
	plain.Publishing.Headers = core.HeadersNone
	s := rig.NewService(t)
	in, out := rig.Attach(s.Host, "in", rig.NewQueues()), rig.Attach(s.Host, "out", plain)
	host.Handle(in.Subscription("a"), rig.Acks, host.RetryTo(out.To("x")), host.MaxAttempts(2))
	e := rig.StartError(t, s)
	if diff := cmp.Diff([]string{"a: RetryTo"}, rig.FindingOptions(e)); diff != "" {
		t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
	}
}

// A loop of Forward rules fails startup. A possible loop through a wildcard gets a warning.
func TestForwardLoopsAreDetectedAtStartup(t *testing.T) {
	fw := func(name string) []host.Rule { return []host.Rule{host.Forward(rig.Dest("in", name))} }
	for name, c := range map[string]struct {
		subs  map[string][]host.Rule
		words []string // expected in the startup error; nil if there is none
		warns []string // expected in the only warning; nil if there is none
	}{
		"to another place": {map[string][]host.Rule{"a": fw("b")}, nil, nil},
		"to a reader":      {map[string][]host.Rule{"a": fw("b"), "b": fw("c")}, nil, nil},
		"to itself": {
			map[string][]host.Rule{"a": fw("a")}, []string{"subscription a", "Forward", "a@in", "come back to this subscription"}, nil,
		},
		"in a loop of two": {
			map[string][]host.Rule{"a": fw("b"), "b": fw("a")}, []string{"Forward", "through the forwarded messages of"}, nil,
		},
		"by a pattern": {
			map[string][]host.Rule{"a/#": fw("a/done")}, nil, []string{"code=L-CHECK", "option=Forward", "subscription=a/#"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := rig.NewService(t)
			in := rig.Attach(s.Host, "in", rig.NewQueues())
			for sub, rules := range c.subs {
				host.Handle(in.Subscription(sub), rig.Acks, rules...)
			}
			if c.words != nil {
				e := rig.StartError(t, s)
				if len(e.Findings) != 1 {
					t.Errorf("got %v, want one finding", e)
				}
				for _, w := range c.words {
					if !strings.Contains(e.Error(), w) {
						t.Errorf("%q is missing from %q", w, e)
					}
				}
				return
			}
			s.Serve(t)
			lines := s.Log.Lines("code=L-CHECK")
			if c.warns == nil && len(lines) > 0 || c.warns != nil && (len(lines) != 1 || len(s.Log.Lines(c.warns...)) != 1) {
				t.Errorf("got %v, want one line with %v", lines, c.warns)
			}
		})
	}
}
