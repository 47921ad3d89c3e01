// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// WithPlugins replaces an endpoint's plugin and settings, so the real transport need not be installed.
func TestPluginsAreReplaced(t *testing.T) {
	q := rig.NewQueues()
	q.Put("orders", "1")
	q.End("orders")
	var seen []string
	s := rig.NewService(t, host.WithPlugins(func(endpoint string, p host.Plugin, settings any) (host.Plugin, any) {
		seen = append(seen, endpoint, p.Name, settings.(map[string]any)["address"].(string))
		return host.Plugin{InProcess: q}, nil
	}))
	in := s.Endpoint("in", host.Plugin{Name: "there-is-no-such-transport"}, map[string]any{"address": "tcp://far"})
	host.Handle(in.Subscription("orders"), rig.Acks)
	s.Launch(t)
	if err := s.Result(t); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"in", "there-is-no-such-transport", "tcp://far"}, seen); d != "" {
		t.Errorf("replaced (-want +got):\n%s", d)
	}
	if d := cmp.Diff([]string{"ack 1"}, q.Verdicts("orders")); d != "" {
		t.Errorf("verdicts (-want +got):\n%s", d)
	}
}

func TestWithPluginsRefusesNil(t *testing.T) {
	s := rig.NewService(t, host.WithPlugins(nil))
	rig.Attach(s.Host, "in", rig.NewQueues())
	e := rig.StartError(t, s)
	if len(e.Findings) != 1 || e.Findings[0].Option != "WithPlugins" || e.Findings[0].Fix == "" {
		t.Errorf("got %v", e)
	}
}
