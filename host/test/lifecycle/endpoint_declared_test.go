// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestDroppedCopyIsPublishedAgainOnlyForAnExclusiveReader(t *testing.T) {
	for name, c := range map[string]struct {
		drops, exclusive bool
		wantCopies       int64
	}{
		"declared":         {drops: true, exclusive: true, wantCopies: 2},
		"not exclusive":    {drops: true, wantCopies: 1},
		"never drops":      {exclusive: true, wantCopies: 1},
		"nothing declared": {wantCopies: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Source = core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnResume, Address: "own", Exclusive: c.exclusive}
				q.Publishing.Drops = c.drops
				var copies atomic.Int64
				q.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
					if copies.Add(1) == 1 {
						return new(pluginapi.Confirmed()) // confirms the first copy, but drops it
					}
					return nil
				}
				s := rig.NewService(t)
				in := rig.Attach(s.Host, "in", q)
				host.Handle(in.Subscription("orders"), rig.RetryOnceAfter(time.Second), host.RetryTo(in.To("orders")))
				s.Launch(t)
				q.Put("orders", "one")
				time.Sleep(time.Minute)
				if got := copies.Load(); got != c.wantCopies {
					t.Errorf("got %d copies, want %d", got, c.wantCopies)
				}
			})
		})
	}
}

func TestExplainWarnsOfCopiesToADestinationThatDrops(t *testing.T) {
	for name, c := range map[string]struct {
		described, target bool // whether Drops is set in the transport's Spec, and in the destination's report
		want              bool
	}{
		"every destination": {described: true, want: true},
		"one destination":   {target: true, want: true},
		"nothing declared":  {},
	} {
		t.Run(name, func(t *testing.T) {
			q := rig.NewQueues()
			target := pluginapi.TargetReport{Publishing: q.Publishing}
			target.Publishing.Drops = c.target
			q.Targets = func(pluginapi.Target) *pluginapi.TargetReport { return &target }
			q.Publishing.Drops = c.described
			s := rig.NewLossyService() // so that retries are copies
			in := rig.Attach(s.Host, "in", q)
			host.Handle(in.Subscription("orders"), rig.Acks, host.MaxAttempts(3), host.DeadLetterTo(in.To("dead")))
			tables, err := s.Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			overview := fmt.Sprint(tables[0].Profiles[0].Overview)
			if got := strings.Contains(overview, "They multiply"); got != c.want {
				t.Errorf("got a warning: %t, want %t, in %s", got, c.want, overview)
			}
		})
	}
}

func TestContinuedCountWarnsOfDeadLettersWithNoAttemptsLeft(t *testing.T) {
	for name, c := range map[string]struct {
		continues bool
		local     bool
		want      bool
	}{
		"declared":         {continues: true, want: true},
		"local retries":    {continues: true, local: true},
		"nothing declared": {},
	} {
		t.Run(name, func(t *testing.T) {
			q := rig.NewQueues()
			q.Source.Counts, q.Source.ContinuesCount = core.CountNative, c.continues
			q.Source.Requeue = core.RequeueDelayed // so that the default route is a nack
			s := rig.NewService(t)
			in := rig.Attach(s.Host, "in", q)
			host.Handle(in.Subscription("orders"), rig.Acks, host.MaxAttempts(3), host.DeadLetterTo(in.To("dead")))
			rules := []host.Rule{host.MaxAttempts(3), host.DeadLetterTo(in.To("last"))}
			if c.local {
				rules = append(rules, host.LocalRetries())
			}
			host.Handle(in.Subscription("dead"), rig.Acks, rules...)
			warnings := strings.Join(warned(t, s), "\n")
			if got := strings.Contains(warnings, "keep their attempt count of 3"); got != c.want {
				t.Errorf("got a warning: %t, want %t, in %q", got, c.want, warnings)
			}
		})
	}
}
