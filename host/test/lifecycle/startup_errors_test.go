// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// drawnSubscription is a generated subscription. Every kind but "valid" has one
// mistake.
type drawnSubscription struct {
	Kind       string
	ID         int
	Endpoint   int
	OwnAddress bool // makes the host inspect the plugins a second time
}

func (d drawnSubscription) name() string { return fmt.Sprint(d.Kind, d.ID) }

// startupErrors returns the sorted errors of a host with these subscriptions.
func startupErrors(t *rapid.T, subs []drawnSubscription) []string {
	q := rig.NewQueues()
	q.Refuses = func(r pluginapi.Registration) bool { return strings.HasPrefix(r.Name, "reserved") }
	q.Targets = func(to pluginapi.Target) *pluginapi.TargetReport {
		if to.Name != "forbidden" {
			return nil
		}
		return &pluginapi.TargetReport{Publishing: q.Publishing, Findings: []pluginapi.Finding{{Message: "is forbidden"}}}
	}
	addresses := make(map[string]string)
	q.Profiles = func(name string) []core.Capabilities {
		c := rig.KindA
		c.Address = addresses[name]
		return []core.Capabilities{c}
	}
	h := newServiceWithoutJournal().Host // so that retries are copies, whose destinations the host inspects
	endpoints := []*host.Endpoint{rig.Attach(h, "a", q), rig.Attach(h, "b", q)}
	for _, d := range subs {
		e := endpoints[d.Endpoint]
		rules := map[string][]host.Rule{
			"rule":        {host.Workers(0)},
			"loop":        {host.Forward(e.To(d.name()))},
			"destination": {host.Forward(e.To("forbidden"))},
			"endpoint":    {host.Forward(rig.Dest("missing", "x"))},
		}[d.Kind]
		if d.OwnAddress {
			addresses[d.name()] = d.name()
		} else {
			rules = append(rules, host.RetryTo(e.To(d.name())))
		}
		host.Handle(e.Subscription(d.name()), rig.Acks, rules...)
	}
	_, err := h.Explain(t.Context())
	var failed *host.StartError
	if !errors.As(err, &failed) {
		t.Fatalf("got %v, want a *StartError", err)
	}
	var errs []string
	for _, f := range failed.Findings {
		errs = append(errs, f.String())
	}
	slices.Sort(errs)
	return errs
}

func TestValidSubscriptionNeverChangesStartupErrors(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(id int, kinds ...string) drawnSubscription {
			return drawnSubscription{
				Kind: rapid.SampledFrom(kinds).Draw(t, "kind"), ID: id,
				Endpoint: rapid.IntRange(0, 1).Draw(t, "endpoint"), OwnAddress: rapid.Bool().Draw(t, "own address"),
			}
		}
		subs := make([]drawnSubscription, rapid.IntRange(1, 4).Draw(t, "invalid subscriptions"))
		for i := range subs {
			subs[i] = draw(i, "reserved", "rule", "loop", "destination", "endpoint")
		}
		before := startupErrors(t, subs)
		if len(before) != len(subs) {
			t.Fatalf("got %q, want one error for each of %+v", before, subs)
		}
		subs = slices.Insert(subs, rapid.IntRange(0, len(subs)).Draw(t, "position"), draw(0, "valid"))
		if diff := cmp.Diff(before, startupErrors(t, subs)); diff != "" {
			t.Fatalf("errors changed (-before +after):\n%s", diff)
		}
	})
}

func TestStartupReportsEverySubscriptionThatFailsToOpen(t *testing.T) {
	for name, c := range map[string]struct {
		optional   bool
		subs, want []string
	}{
		"failed validation hides no other failure": {
			subs: []string{"a", "b", "busy"},
			want: []string{"a RetryTo", "b RetryTo", "busy Subscription"},
		},
		"a transient failure hides no permanent one": {
			optional: true, subs: []string{"busy", "invalid"},
			want: []string{"busy Subscription", "invalid Subscription.a", "invalid Subscription.b"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			q := rig.NewQueues()
			unaddressed := rig.KindA
			unaddressed.Address = "" // leaves retry copies without a destination
			q.Narrowed = func(string) []core.Capabilities { return []core.Capabilities{unaddressed} }
			q.Subscribed = func(_ context.Context, r pluginapi.Registration) error {
				switch r.Name {
				case "busy":
					return &core.Fault{Code: core.FaultUnavailable, Message: "busy", Transient: true}
				case "invalid":
					return &core.Fault{Code: core.FaultInvalid, Message: "invalid", Diagnostics: []core.Diagnostic{{Path: "a"}, {Path: "b"}}}
				}
				return nil
			}
			s := newServiceWithoutJournal()
			e := s.Endpoint("in", host.Plugin{InProcess: q, Optional: c.optional}, nil)
			for _, name := range c.subs {
				host.Handle(e.Subscription(name), rig.Acks)
			}
			var got []string
			for _, f := range rig.StartError(t, s).Findings {
				got = append(got, f.Subscription+" "+f.Option)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("findings (-want +got):\n%s", diff)
			}
		})
	}
}
