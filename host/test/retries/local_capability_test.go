// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestSourceThatFansOutRetriesLocallyUnlessItCountsRequeues(t *testing.T) {
	group, stream := hosttest.Log(), hosttest.CountingTopic()
	group.FansOut, group.Unsettled, stream.FansOut = true, core.UnsettledOnRebalance, true
	for name, tt := range map[string]struct {
		source   core.Capabilities
		verdicts string
	}{"cumulative": {group, "1"}, "counted requeues": {stream, "3"}} {
		t.Run(name, func(t *testing.T) {
			rig.WithAndWithoutJournal(t, tt.source, func(_ *testing.T, r *rig.Local) {
				r.Start(rig.FailsAsNamed, host.MaxAttempts(3), rig.Every(time.Minute))
				r.Send("a!2")
				r.Expect("[a!2#1@0s a!2#2@1m0s a!2#3@2m0s] []", r.After(3*time.Minute), r.Broker.Published("orders"))
				r.Expect(tt.verdicts, len(r.Broker.Verdicts("orders")))
			})
		})
	}
}

func TestUnlimitedRetriesDoNotUseUpTheBrokersDeliveryLimit(t *testing.T) {
	source := hosttest.CountingTopic() // with an attempt limit, this source gets nacks
	source.MaxDeliveries = 2
	rig.WithAndWithoutJournal(t, source, func(_ *testing.T, r *rig.Local) {
		r.Start(rig.FailsAsNamed, host.NoDefaults(), host.MaxElapsed(time.Hour), host.DeadLetterTo(rig.Dest("in", "dead")), rig.Every(time.Minute))
		r.Send("a!2")
		r.Expect("[a!2#1@0s a!2#2@1m0s a!2#3@2m0s]", r.After(3*time.Minute))
		r.Expect("1", len(r.Broker.Verdicts("orders")))
	})
}

func TestOvercountedMessageStillReachesAHandlerWithoutAJournal(t *testing.T) {
	for name, tt := range map[string]struct {
		overcounts    bool
		maxDeliveries uint32
		restarts      int
		handled       bool
	}{
		"declared":                   {true, 0, 3, true},
		"at the end of the margin":   {true, 0, 22, true},
		"beyond the margin":          {true, 0, 23, false},
		"the source's last delivery": {true, 10, 9, false},
		"not declared":               {false, 0, 3, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := hosttest.CountingQueue()
				source.Overcounts, source.MaxDeliveries = tt.overcounts, tt.maxDeliveries
				b := hosttest.NewBroker()
				h := host.New(hosttest.Logger(t))
				in := h.Endpoint("in", b.Plugin(source), nil)
				release, handled := make(chan struct{}), false
				host.Handle(in.Subscription("orders", host.Window(1000, 0)), func(_ context.Context, m *rig.RawMessage) error {
					handled = handled || string(m.Value) == "prefetched"
					<-release
					return nil
				}, host.MaxAttempts(3), host.DeadLetterTo(in.To("dead")))
				s := hosttest.Start(t, h, b)
				b.Deliver("orders", hosttest.Text("slow"), hosttest.Text("prefetched"))
				for range tt.restarts {
					synctest.Wait()
					b.TakeBack("orders")
				}
				synctest.Wait()
				close(release)
				s.Wait()
				if dead := b.Published("dead"); handled != tt.handled || (len(dead) == 0) != tt.handled {
					t.Errorf("got handled %v and dead letters %v, want handled %v", handled, dead, tt.handled)
				}
			})
		})
	}
}

// Each crash of a host, like each TakeBack, uses one delivery of every message in its window.
func TestMessageNearTheDeliveryLimitIsStoredOnArrivalWhileHandlersHang(t *testing.T) {
	for name, rules := range map[string][]host.Rule{
		"one worker": nil,
		"KeepOrder":  {host.ByKey(), host.KeepOrder()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, release := rig.NewLocal(t, hosttest.RabbitMQ(), true), make(chan struct{})
				r.Start(func(context.Context, *rig.RawMessage) error {
					<-release
					return nil
				}, rules...)
				r.Send("a1", "a2", "b1", "a3")
				for range r.Source.MaxDeliveries + 5 {
					r.Broker.TakeBack("orders")
					r.After(time.Second)
				}
				close(release)
				var handled []string
				for _, run := range r.After(time.Minute) {
					handled = append(handled, run[:2])
				}
				handled = slices.DeleteFunc(handled, func(payload string) bool { return payload == "b1" })
				r.Expect("[a1 a2 a3] 4", handled, r.Acked())
			})
		})
	}
}
