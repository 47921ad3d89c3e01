// SPDX-License-Identifier: Apache-2.0

package pulsar_test

import (
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// A cap that is none, and one half of cap and dead letter, are refused with the
// registration and the rule, and nothing has been dialed. That a cap of one is one run
// shows TestCapIsRuns.
func TestCapsThatAreNone(t *testing.T) {
	t.Parallel()
	const alone = 1 << 20
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var dialed atomic.Int64
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			dialed.Add(1)
			_ = c.Close()
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-ended })
	for name, tt := range map[string]struct {
		caps []int // and a dead letter, unless alone is among them
		rule string
	}{
		"zero": {[]int{0}, "MaxAttempts"}, "negative": {[]int{-1}, "MaxAttempts"},
		"dead letter alone": {nil, "MaxAttempts"}, "cap alone": {[]int{3, alone}, "DeadLetterTo"}, "cap alone, of one": {[]int{1, alone}, "DeadLetterTo"},
	} {
		t.Run(name, func(t *testing.T) {
			s := servicetest.New(t)
			in := s.Endpoint("in", host.Plugin{Name: "pulsar", Path: pluginPath(t)}, settings.Settings{URL: settings.URL("pulsar://" + l.Addr().String())})
			var rules []host.Rule
			for _, n := range tt.caps {
				if n != alone {
					rules = append(rules, host.MaxAttempts(n))
				}
			}
			if !slices.Contains(tt.caps, alone) {
				rules = append(rules, host.DeadLetterTo(in.To("graves")))
			}
			s.Handle(in.Subscription("orders", host.Options(settings.SubscribeOptions{Subscription: sub})), servicetest.Always(nil), rules...)
			s.Launch()
			e, ok := errors.AsType[*host.StartError](s.Wait())
			if !ok || len(e.Findings) == 0 {
				t.Fatalf("the host ended with %v", s.Wait())
			}
			for _, f := range e.Findings { // a cap that is none is none beside the dead letter, too
				if f.Subscription != "orders" || f.Option != tt.rule || f.Fix == "" {
					t.Errorf("finding %+v, want one of %s", f, tt.rule)
				}
			}
			if n := dialed.Load(); n != 0 {
				t.Errorf("%d connections", n)
			}
		})
	}
}
