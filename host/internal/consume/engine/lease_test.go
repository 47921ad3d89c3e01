// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// leased describes a source that redelivers a message after an ack timeout of hold.
func leased(hold time.Duration, extend bool) core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative,
		Unsettled: core.UnsettledOnTimeout, MaxHold: hold, Extend: extend,
	}
}

// leases tracks when the ack timeout of each delivery expires.
type leases struct {
	from  time.Time
	ends  map[uint64]time.Duration // each expiry, relative to from
	lapse []uint64                 // the deliveries that expired before their ack or extension
}

// trackLeases starts an ack timeout of hold for deliveries 1 to n.
func trackLeases(p *plugin, hold time.Duration, n uint64) *leases {
	l := &leases{from: time.Now(), ends: make(map[uint64]time.Duration)}
	for id := range n {
		l.ends[id+1] = hold
	}
	p.answer = func(v frame.VerdictRun) (frame.SettleStatus, *core.Fault) {
		now := time.Since(l.from)
		if now >= l.ends[v.First] {
			l.lapse = append(l.lapse, v.First)
		}
		if v.Kind == core.VerdictExtend {
			if v.Hold >= hold {
				return frame.SettleUnsupported, nil
			}
			l.ends[v.First] = now + v.Hold
		}
		return frame.SettleDone, nil
	}
	return l
}

// extends counts the ack timeout extensions of each delivery.
func (p *plugin) extends() map[uint64]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := make(map[uint64]int)
	for _, v := range p.verdicts {
		if v.Kind == core.VerdictExtend {
			n[v.First]++
		}
	}
	return n
}

// If the source allows it, ack timeouts are extended both for running and for queued messages.
func TestLongHandlerKeepsItsLease(t *testing.T) {
	const hold = 30 * time.Second
	tests := map[string]struct {
		caps core.Capabilities
		each time.Duration
		want map[uint64]int // extensions by delivery ID
	}{
		"long":                        {leased(hold, true), 50 * time.Second, map[uint64]int{1: 3, 2: 7, 3: 11}},
		"short":                       {leased(hold, true), time.Second, map[uint64]int{}},
		"queued for long":             {leased(hold, true), 10 * time.Second, map[uint64]int{2: 1, 3: 2}},
		"no extend":                   {leased(hold, false), 50 * time.Second, map[uint64]int{}},
		"no ack timeout":              {kindA, 50 * time.Second, map[uint64]int{}},
		"timeout too short to extend": {leased(time.Millisecond, true), 50 * time.Second, map[uint64]int{}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, func(*settlement.Delivery) settlement.HandlerResult {
					time.Sleep(tt.each)
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				}, fixedWindow)
				l := trackLeases(b.p, hold, 3)
				b.p.deliver(message("1"), message("2"), message("3"))
				time.Sleep(10 * time.Minute)
				synctest.Wait()
				if diff := cmp.Diff(tt.want, b.p.extends()); diff != "" {
					t.Error(diff)
				}
				if tt.caps.Extend && len(l.lapse) > 0 && tt.caps.MaxHold == hold {
					t.Errorf("the leases of %v had ended", l.lapse)
				}
				if c := b.consumer.Counters(); c.Acked != 3 || c.Failed != 0 {
					t.Errorf("counters %+v", c)
				}
			})
		})
	}
}

func TestLeaseExtensionEndsAfterAVoidCrashOrShutdown(t *testing.T) {
	tests := map[string]func(b *fixture){
		"void":  func(b *fixture) { b.p.void(&transportpb.Void{First: 1, Count: 1, Returns: true}) },
		"crash": func(b *fixture) { b.crash() },
		"stop": func(b *fixture) {
			ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
			defer cancel()
			b.consumer.Drain(ctx, NewPeers(1))
		},
	}
	for name, end := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, leased(30*time.Second, true), func(*settlement.Delivery) settlement.HandlerResult {
					time.Sleep(5 * time.Minute)
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				})
				p := b.p
				p.deliver(message("x"))
				time.Sleep(20 * time.Second)
				synctest.Wait()
				if diff := cmp.Diff(map[uint64]int{1: 1}, p.extends()); diff != "" {
					t.Error(diff)
				}
				end(b)
				time.Sleep(4 * time.Minute)
				synctest.Wait()
				if diff := cmp.Diff(map[uint64]int{1: 1}, p.extends()); diff != "" {
					t.Error(diff)
				}
				time.Sleep(5 * time.Minute)
			})
		})
	}
}

// The result of a lease extension can arrive after the ack was sent. The host must not mistake it for the
// result of the ack.
func TestLateAnswerToAnExtensionIsIgnored(t *testing.T) {
	for _, status := range []frame.SettleStatus{frame.SettleDone, frame.SettleFailed, frame.SettleStale} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, leased(30*time.Second, true), func(*settlement.Delivery) settlement.HandlerResult {
					time.Sleep(20 * time.Second)
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				}, func(s *setup) {
					s.plugin = func(p *plugin) { p.mute = true }
				})
				b.p.deliver(message("1"))
				time.Sleep(time.Minute)
				if diff := cmp.Diff(map[uint64]int{1: 1}, b.p.extends()); diff != "" {
					t.Error(diff)
				}
				b.p.respond(frame.SubscribeResponse{Settled: []frame.SettleResult{{First: 1, Count: 1, Status: status}}})
				synctest.Wait()
				if c := b.consumer.Counters(); c.Failed != 0 || c.Acked != 1 || len(b.logs.lines("")) > 0 {
					t.Errorf("counters %+v, lines %v", c, b.logs.lines(""))
				}
				// The second answer belongs to the ack.
				b.p.respond(frame.SubscribeResponse{Settled: []frame.SettleResult{{First: 1, Count: 1, Status: frame.SettleStale}}})
				synctest.Wait()
				if c := b.consumer.Counters(); c.Failed != 1 {
					t.Errorf("counters %+v", c)
				}
			})
		})
	}
}
