// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// The fast path for acks must give the same verdicts and counters as running a plan.
func TestFastAckMatchesThePlannedAck(t *testing.T) {
	for name, kind := range kinds {
		for what, after := range map[string]func(b *fixture, d *settlement.Delivery) settlement.HandlerResult{
			"acks": func(*fixture, *settlement.Delivery) settlement.HandlerResult {
				return settlement.HandlerResult{Outcome: acked}
			},
			"voided during the handler": func(b *fixture, d *settlement.Delivery) settlement.HandlerResult {
				if string(d.Message.Payload) == "2" {
					time.Sleep(time.Second) // let the previous ack reach the plugin
					b.p.void(&transportpb.Void{First: 2, Count: 1})
					time.Sleep(time.Second)
				}
				return settlement.HandlerResult{Outcome: acked}
			},
			"plugin crash during the handler": func(b *fixture, d *settlement.Delivery) settlement.HandlerResult {
				if string(d.Message.Payload) == "2" {
					time.Sleep(time.Second) // let the previous ack reach the plugin
					b.crash()
					time.Sleep(time.Second)
				}
				return settlement.HandlerResult{Outcome: acked}
			},
			"retried before": func(_ *fixture, d *settlement.Delivery) settlement.HandlerResult {
				if string(d.Message.Payload) == "2" && d.Number < 2 {
					return settlement.HandlerResult{Outcome: retryNow()}
				}
				return settlement.HandlerResult{Outcome: acked}
			},
		} {
			t.Run(name+" "+what, func(t *testing.T) {
				run := func(direct bool) (verdicts []core.VerdictKind, c settlement.Counters) {
					synctest.Test(t, func(t *testing.T) {
						var b *fixture
						b = newFixture(t, kind, func(d *settlement.Delivery) settlement.HandlerResult { return after(b, d) }, func(s *setup) {
							s.o.Policy.MaxAttempts = 3
							if !direct { // a circuit breaker turns off the fast path; this one never opens
								s.o.Circuit = &dispatch.Circuit{Share: 1, Of: 1000, Pause: time.Second, Longest: time.Second, Probes: 1}
							}
						}, fixedWindow)
						b.p.deliver(message("1"), message("2"), message("3"), message("4"))
						time.Sleep(time.Minute)
						synctest.Wait()
						verdicts, c = b.p.kinds(), b.consumer.Counters()
					})
					return verdicts, c
				}
				verdicts, counts := run(true)
				walked, counted := run(false)
				if d := cmp.Diff(walked, verdicts); d != "" {
					t.Errorf("verdicts (-by plans +direct):\n%s", d)
				}
				if d := cmp.Diff(counted, counts); d != "" {
					t.Errorf("counts (-by plans +direct):\n%s", d)
				}
			})
		}
	}
}

var acked = core.Outcome{Kind: core.OutcomeAck}

func TestDeliveryInheritsNothingFromThePreviousOne(t *testing.T) {
	for name, outcome := range map[string]core.Outcome{"fast ack": acked, "plan": {Kind: core.OutcomeDrop}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got settlement.Delivery
				b := newFixture(t, kindC, func(d *settlement.Delivery) settlement.HandlerResult {
					got = *d
					got.Message = d.Message.Clone()
					return settlement.HandlerResult{Outcome: outcome}
				}, func(s *setup) { s.caps = []core.Capabilities{kindC, kindA} }, fixedWindow)
				full, bare := message("1", core.CountHeader, "2", "a", "b"), message("2")
				full.Identity, full.Position, full.Scope, full.PublishedAt, full.Attempt = []byte("id"), []byte("at"), "scope", 1, 7
				full.Undecodable, bare.Profile = &core.Fault{Message: "torn"}, 1
				b.p.deliver(full, bare)
				synctest.Wait()
				if diff := cmp.Diff(settlement.Delivery{Message: bare.Message, Number: 1, Received: time.Now()}, got); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}
