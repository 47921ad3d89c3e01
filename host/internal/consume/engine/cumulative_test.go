// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// If a cumulative ack fails, the next ack covers its message. The host therefore still publishes the delayed
// copy, and logs a possible duplicate.
func TestCopiesLeaveAfterAFailedCumulativeAck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		acks := 0
		b := newFixture(t, outcometable.Kinds()["K"], func(d *settlement.Delivery) settlement.HandlerResult {
			if string(d.Message.Payload) == "1" && d.Number < 2 {
				return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: time.Minute}}
			}
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}, func(s *setup) {
			s.plugin = func(p *plugin) {
				p.answer = func(frame.VerdictRun) (frame.SettleStatus, *core.Fault) {
					acks++
					if acks == 1 {
						return frame.SettleFailed, &core.Fault{Code: core.FaultUnavailable, Message: "away", Transient: true}
					}
					return frame.SettleDone, nil
				}
			}
		})
		b.p.deliver(message("1"), message("2"))
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if n := len(b.p.outgoing()); n != 1 {
			t.Errorf("%d copies were published, want 1", n)
		}
		if n := len(b.logs.lines("L-DBL")); n != 1 {
			t.Errorf("%d logs of a possible duplicate, want 1", n)
		}
	})
}

// A message stays unacked until its copy or dead letter is published, because an ack would lose it.
func TestUnpublishableMessageStaysUnackedOnACumulativeSource(t *testing.T) {
	for name, attempts := range map[string]uint32{"dead letter": 1, "copy": 3} {
		for ending, want := range map[string]core.VerdictKind{"recovery": core.VerdictAck, "shutdown": core.VerdictRelease} {
			t.Run(name+" until "+ending, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var recovered atomic.Bool
					b := newFixture(t, outcometable.Kinds()["K"], returning(retryNow()), func(s *setup) {
						s.o.Policy = fate.Policy{MaxAttempts: attempts, DeadLetter: true}
						s.o.Dead = s.o.RetryTo
						s.plugin = func(p *plugin) {
							p.receipt = func(*frame.Outgoing, int) (frame.Receipt, bool) {
								if recovered.Load() {
									return frame.Receipt{Status: frame.ReceiptConfirmed}, true
								}
								return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "no rights"}}, true
							}
						}
					})
					b.p.deliver(message("x"))
					time.Sleep(time.Hour)
					synctest.Wait()
					if got := b.p.kinds(); len(got) > 0 {
						t.Fatalf("got verdicts %v while the publish fails", got)
					}
					start := time.Now()
					if ending == "recovery" {
						recovered.Store(true)
						time.Sleep(30 * time.Second) // the longest delay between tries
					} else {
						b.stop(t.Context())
						if time.Since(start) > 0 {
							t.Errorf("shutdown took %v", time.Since(start))
						}
					}
					synctest.Wait()
					if got := b.p.kinds(); len(got) != 1 || got[0] != want || len(b.logs.lines("L-LOST")) > 0 {
						t.Errorf("got verdicts %v and losses %v, want only %v", got, b.logs.lines("L-LOST"), want)
					}
				})
			})
		}
	}
}
