// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// An immediate retry copy is queued for publishing before the next handler starts. That handler does not
// wait for the copy's receipt.
func TestCopyIsQueuedBeforeTheNextHandlerStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b *fixture
		var missing []int
		b = newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			missing = append(missing, b.box.Missing())
			return settlement.HandlerResult{Outcome: retryNow()}
		}, func(s *setup) {
			s.o.Policy.MaxAttempts = 3
			s.plugin = func(p *plugin) { p.receipt = noReceipt }
		}, fixedWindow)
		var items []frame.Delivery
		for i := range 5 {
			items = append(items, message(fmt.Sprint(i)))
		}
		synctest.Wait()
		b.p.deliver(items...)
		synctest.Wait()
		if diff := cmp.Diff([]int{0, 1, 2, 3, 4}, missing); diff != "" {
			t.Errorf("copies handed over as each delivery started: %s", diff)
		}
		var got []string
		for _, o := range b.p.outgoing() {
			got = append(got, string(o.Payload))
		}
		if diff := cmp.Diff([]string{"0", "1", "2", "3", "4"}, got); diff != "" {
			t.Errorf("order of copies: %s", diff)
		}
		if len(b.p.kinds()) != 0 {
			t.Errorf("verdicts %v before any receipt", b.p.kinds())
		}
	})
}

func TestDelayedRetryDoesNotBlockOtherMessages(t *testing.T) {
	for name, caps := range map[string]core.Capabilities{"A": kindA, "C": kindC, "U": kindU} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				var others time.Duration
				done := 0
				b := newFixture(t, caps, func(d *settlement.Delivery) settlement.HandlerResult {
					if string(d.Message.Payload) == "m01" {
						return settlement.HandlerResult{Outcome: later(2 * time.Second)}
					}
					done++
					others = time.Since(start)
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				}, func(s *setup) { s.o.Policy.MaxAttempts = 5 })
				var items []frame.Delivery
				for i := range 50 {
					m := message(fmt.Sprintf("m%02d", i+1))
					m.Attempt = 1
					items = append(items, m)
				}
				synctest.Wait()
				b.p.deliver(items...)
				time.Sleep(time.Second)
				synctest.Wait()
				if done != 49 || others != 0 {
					t.Errorf("%d others done, the last after %v", done, others)
				}
			})
		})
	}
}

// A plugin that violates the protocol is detached. The consumer works again with the next plugin.
func TestProtocolViolationDetachesThePlugin(t *testing.T) {
	over := make([]frame.Delivery, creditMessages+1)
	for i := range over {
		over[i] = message("x")
	}
	tests := map[string]func(p *plugin){
		"beyond the window": func(p *plugin) { p.credit.Messages = 0; p.deliver(over...) },
		"an id again":       func(p *plugin) { p.deliver(message("x")); p.next = 0; p.deliver(message("y")) },
		"an unknown profile": func(p *plugin) {
			m := message("x")
			m.Profile = 1
			p.deliver(m)
		},
		"an answer to nothing": func(p *plugin) {
			p.respond(frame.SubscribeResponse{Settled: []frame.SettleResult{{First: 9, Status: frame.SettleFailed}}})
		},
	}
	for name, do := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindU, func(*settlement.Delivery) settlement.HandlerResult {
					time.Sleep(time.Second)
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				}, fixedWindow)
				do(b.p)
				synctest.Wait()
				b.mu.Lock()
				broken := len(b.broken)
				b.mu.Unlock()
				if broken != 1 || b.consumer.State().Attached {
					t.Fatalf("got %d failure reports, attached %v", broken, b.consumer.State().Attached)
				}
				b.p.mu.Lock()
				b.p.violations = nil
				b.p.mu.Unlock()
				b.now.end()
				b.attach(newPlugin())
				b.p.deliver(message("again"))
				time.Sleep(time.Hour) // long enough for a full window of messages at one second each
				synctest.Wait()
				if b.p.unsettled() != 0 {
					t.Error("the next generation does not work")
				}
			})
		})
	}
}

func TestOneWorkerHandlesMessagesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running, most := 0, 0
		var order []string
		var mu sync.Mutex
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			mu.Lock()
			running++
			most = max(most, running)
			order = append(order, string(d.Message.Payload))
			mu.Unlock()
			time.Sleep(time.Millisecond)
			mu.Lock()
			running--
			mu.Unlock()
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		})
		var want []string
		for i := range 100 {
			want = append(want, fmt.Sprint(i))
			b.p.deliver(message(want[i]))
		}
		time.Sleep(time.Second)
		mu.Lock()
		defer mu.Unlock()
		if most != 1 {
			t.Errorf("%d at a time", most)
		}
		if diff := cmp.Diff(want, order); diff != "" {
			t.Error(diff)
		}
	})
}

// A plugin that never answers verdicts is detached after about four windows, so that verdicts cannot pile up.
func TestPluginThatAnswersNoVerdictsIsDetached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks, func(s *setup) {
			s.o.Window = frame.Credit{Messages: 16, Bytes: 1 << 20}
			s.plugin = func(p *plugin) { p.mute = true }
		}, observe)
		for range 100 {
			b.p.deliver(message("x"))
			synctest.Wait()
			if !b.consumer.State().Attached {
				break
			}
		}
		if n := b.consumer.Counters().Received; n < 64 || n > 66 || b.consumer.State().Attached {
			t.Errorf("%d delivered, attached %v", n, b.consumer.State().Attached)
		}
	})
}

// If a handler's publish is still unconfirmed, shutdown gives up on it and leaves the message unsettled.
func TestShutdownAbandonsAnUnconfirmedPublish(t *testing.T) {
	for name, caps := range map[string]core.Capabilities{"A": kindA, "U": kindU} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var failures []error
				b := newFixture(t, caps, sending(&failures), func(s *setup) {
					s.plugin = func(p *plugin) { p.receipt = noReceipt }
				}, observe)
				b.p.deliver(message("x"))
				synctest.Wait()
				left, _, missing := b.stop(withTimeout(t, time.Second))
				lost := 0
				if caps.Ack == core.AckNone {
					lost = 1
				}
				if left.Settlements != 1 || left.Lost != lost || missing != 1 {
					t.Errorf("left %+v, %d missing", left, missing)
				}
				if got := b.observed(); len(got) != 0 {
					t.Errorf("plans %v", got)
				}
			})
		})
	}
}
