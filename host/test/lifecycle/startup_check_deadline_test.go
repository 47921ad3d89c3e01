// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// If a source cannot extend its ack deadline, startup checks that a batch's wait or a rate limit will not
// exceed it.
func TestStartupChecksWaitsAgainstTheAckDeadline(t *testing.T) {
	lease := hosttest.Lease()
	extending := lease
	extending.Extend = true
	for name, c := range map[string]struct {
		source core.Capabilities
		wait   time.Duration
		window int
		rules  []host.Rule
		want   string // the expected error or warning, if any
		warns  bool
	}{
		"batch":                 {lease, 30 * time.Second, 0, nil, "HandleBatch: a partial batch is handled after 30s, but the transport's ack deadline is 30s", false},
		"short batch":           {lease, 29 * time.Second, 0, nil, "", false},
		"batch with extensions": {extending, time.Hour, 0, nil, "", false},
		"batch of a queue":      {hosttest.Queue(), time.Hour, 0, nil, "", false},
		"rate": {lease, 0, 1024, []host.Rule{host.RateLimit(2, 1)},
			"at 2 per second the last message in a full window of 1024 starts after 8m32s, but the transport's ack deadline is 30s", true},
		"automatic window":     {lease, 0, 0, []host.Rule{host.RateLimit(2, 1)}, "", true},
		"high rate":            {lease, 0, 1024, []host.Rule{host.RateLimit(1000, 1)}, "", true},
		"small window":         {lease, 0, 30, []host.Rule{host.RateLimit(2, 1)}, "", true},
		"rate with extensions": {extending, 0, 1024, []host.Rule{host.RateLimit(2, 1)}, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			b := hosttest.NewBroker()
			s := rig.NewService(t, b.Replace())
			var options []host.SubscriptionOption
			if c.window > 0 {
				options = append(options, host.Window(c.window, 0))
			}
			orders := s.Endpoint("in", b.Plugin(c.source), nil).Subscription("orders", options...)
			b.Source("orders", c.source)
			if c.wait > 0 {
				host.HandleBatch(orders, 10, c.wait, func(context.Context, []*host.Message[[]byte]) []error { return nil }, c.rules...)
			} else {
				host.Handle(orders, func(context.Context, *host.Message[[]byte]) error { return nil }, c.rules...)
			}
			stop, err := hosttest.Serve(s.Host)
			refused := c.want != "" && !c.warns
			switch {
			case refused && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got %v, want %s", err, c.want)
			case !refused && err != nil:
				t.Error(err)
			}
			warned := s.Log.Lines("level=WARN", "option=RateLimit")
			if want := c.warns && c.want != ""; want != (len(warned) == 1) || want && !strings.Contains(warned[0], c.want) {
				t.Errorf("warned %v, want %q", warned, c.want)
			}
			if err == nil {
				if err := stop(); err != nil {
					t.Error(err)
				}
			}
		})
	}
}
