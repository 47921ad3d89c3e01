// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// texts returns the executed steps of each plan, as strings.
func (b *fixture) texts() []string {
	var out []string
	for _, o := range b.observed() {
		out = append(out, o.String())
	}
	return out
}

// A message that is voided during its handler gets no verdict. Its retry copy is published only if the
// broker will not redeliver it.
func TestVoidWhileTheHandlerRuns(t *testing.T) {
	lostM := kindM
	lostM.Unsettled = core.UnsettledLost
	tests := map[string]struct {
		caps core.Capabilities
		void func(b *fixture)
		want string
		sent int
		at   func(c settlement.Counters) uint64
	}{
		"returns": {kindA, func(b *fixture) { b.p.void(&transportpb.Void{First: 1, Count: 1, Returns: true}) }, "NONE", 0,
			func(c settlement.Counters) uint64 { return c.Stale }},
		"does not return": {kindA, func(b *fixture) { b.p.void(&transportpb.Void{First: 1, Count: 1}) }, "PUBLISH(own,1)", 1,
			func(c settlement.Counters) uint64 { return c.Retried }},
		"all of the scope": {kindA, func(b *fixture) { b.p.void(&transportpb.Void{Scope: "", Returns: true}) }, "NONE", 0,
			func(c settlement.Counters) uint64 { return c.Stale }},
		"another scope": {kindA, func(b *fixture) {
			b.p.respond(frame.SubscribeResponse{Void: &transportpb.Void{Scope: "p1", Returns: true}})
		},
			"PUBLISH(own,1); ACK", 1, func(c settlement.Counters) uint64 { return c.Retried }},
		"its plugin dies": {kindA, func(b *fixture) { b.crash(); b.attach(newPlugin()) }, "NONE", 0,
			func(c settlement.Counters) uint64 { return c.Stale }},
		"its plugin dies, lost": {lostM, func(b *fixture) { b.crash(); b.attach(newPlugin()) }, "PUBLISH(own,1)", 1,
			func(c settlement.Counters) uint64 { return c.Retried }},
		"its plugin dies, no acks": {kindU, func(b *fixture) { b.crash(); b.attach(newPlugin()) }, "PUBLISH(own,1)", 1,
			func(c settlement.Counters) uint64 { return c.Retried }},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, func(*settlement.Delivery) settlement.HandlerResult {
					time.Sleep(time.Second)
					return settlement.HandlerResult{Outcome: retryNow()}
				}, func(s *setup) { s.o.Policy.MaxAttempts = 3 }, observe)
				b.p.deliver(message("x"))
				synctest.Wait()
				tt.void(b)
				time.Sleep(2 * time.Second)
				synctest.Wait()
				if diff := cmp.Diff([]string{tt.want}, b.texts()); diff != "" {
					t.Error(diff)
				}
				if got := len(b.p.outgoing()); got != tt.sent {
					t.Errorf("%d copies, want %d", got, tt.sent)
				}
				if n := tt.at(b.consumer.Counters()); n != 1 {
					t.Errorf("counted wrongly: %+v", b.consumer.Counters())
				}
			})
		})
	}
}

// After a plugin crash, queued messages are handled only if the broker will not redeliver them.
func TestVoidBeforeTheHandlerRuns(t *testing.T) {
	for name, tt := range map[string]struct {
		caps core.Capabilities
		want int
	}{"comes back": {kindA, 1}, "would be lost": {kindU, 3}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ran := 0
				b := newFixture(t, tt.caps, func(*settlement.Delivery) settlement.HandlerResult {
					ran++
					time.Sleep(time.Second)
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				}, fixedWindow)
				b.p.deliver(message("1"), message("2"), message("3"))
				synctest.Wait()
				b.crash()
				time.Sleep(5 * time.Second)
				synctest.Wait()
				if ran != tt.want {
					t.Errorf("%d handlers ran, want %d", ran, tt.want)
				}
				c := b.consumer.Counters()
				if c.Received != 3 || c.InWork != 0 || c.Acked+c.Stale != 3 {
					t.Errorf("counters %+v", c)
				}
			})
		})
	}
}

// The plugin can void a message while the host is settling it. The host checks for that before each publish
// and each verdict.
func TestVoidBetweenSteps(t *testing.T) {
	returns := &transportpb.Void{First: 1, Count: 1, Returns: true}
	gone := &transportpb.Void{First: 1, Count: 1}
	slow := func(wait time.Duration, status frame.ReceiptStatus) func(*plugin) {
		return func(p *plugin) {
			p.receipt = func(o *frame.Outgoing, _ int) (frame.Receipt, bool) {
				id := o.ID
				time.AfterFunc(wait, func() { p.receipts <- frame.Receipt{ID: id, Status: status} })
				return frame.Receipt{}, false
			}
		}
	}
	failing := func(p *plugin) {
		p.receipt = func(*frame.Outgoing, int) (frame.Receipt, bool) {
			return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Transient: true}}, true
		}
	}
	tests := map[string]struct {
		caps   core.Capabilities
		result core.Outcome
		plugin func(*plugin)
		void   *transportpb.Void
		want   string
		lines  int
	}{
		"returns while the receipt is missing": {kindA, retryNow(), slow(2*time.Second, frame.ReceiptConfirmed), returns,
			"PUBLISH(own,1); ACK=STALE; WARN(L-DBL)", 1},
		"gone while the receipt is missing": {kindA, retryNow(), slow(2*time.Second, frame.ReceiptConfirmed), gone,
			"PUBLISH(own,1); ACK=STALE", 0},
		"returns between two tries": {kindA, retryNow(), failing, returns, "PUBLISH(own,1)=STALE", 0},
		"returns while it is held":  {kindC, later(10 * time.Second), nil, returns, "HOLD(10s)=STALE", 0},
		"gone while it is held":     {kindC, later(10 * time.Second), nil, gone, "HOLD(10s); REQUEUE=STALE; WARN(L-NACK)", 0},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, returning(tt.result), func(s *setup) {
					s.o.Policy.MaxAttempts = 3
					s.plugin = tt.plugin
				}, observe)
				m := message("x")
				m.Attempt = 1
				b.p.deliver(m)
				time.Sleep(time.Second)
				b.p.void(tt.void)
				time.Sleep(time.Minute)
				synctest.Wait()
				if diff := cmp.Diff([]string{tt.want}, b.texts()); diff != "" {
					t.Error(diff)
				}
				if got := len(b.logs.lines("L-DBL")); got != tt.lines {
					t.Errorf("%d lines L-DBL, want %d", got, tt.lines)
				}
			})
		})
	}
}

// Late frames from a replaced plugin do not affect the consumer.
func TestFramesOfAReplacedPluginAreIgnored(t *testing.T) {
	tests := map[string]frame.SubscribeResponse{
		"caught up":   {CaughtUp: true},
		"ended":       {Ended: ended()},
		"ended badly": {Ended: &transportpb.Ended{Fault: &transportpb.Fault{Message: "denied"}}},
		"void":        {Void: &transportpb.Void{All: true, Returns: true}},
		"void of one": {Void: &transportpb.Void{First: 1, Count: 1}},
		"failed":      {Settled: []frame.SettleResult{{First: 1, Count: 1, Status: frame.SettleFailed}}},
		"too late":    {Settled: []frame.SettleResult{{First: 1, Count: 1, Status: frame.SettleStale}}},
		"nonsense":    {Settled: []frame.SettleResult{{First: 7, Count: 1}}},
	}
	for name, result := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
					time.Sleep(time.Minute)
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				})
				b.p.deliver(message("x"))
				synctest.Wait()
				former := b.now
				former.cancel = func() {} // keep the old stream open, so that the host reads the late frame
				defer former.end()
				b.attach(newPlugin())
				synctest.Wait()
				b.p.deliver(message("y"))
				synctest.Wait()
				state, counters := b.consumer.State(), b.consumer.Counters()
				former.p.respond(result)
				synctest.Wait()
				if diff := cmp.Diff(state, b.consumer.State()); diff != "" {
					t.Error(diff)
				}
				if diff := cmp.Diff(counters, b.consumer.Counters()); diff != "" {
					t.Error(diff)
				}
				if lines := b.logs.lines("L-UNS"); len(lines) > 0 {
					t.Errorf("lines %v", lines)
				}
				time.Sleep(5 * time.Minute)
				if n := b.p.unsettled(); n != 0 {
					t.Errorf("%d deliveries of the next generation have no verdict", n)
				}
			})
		})
	}
}
