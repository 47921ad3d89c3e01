// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// A copy sent to an in-process queue would be lost in a crash. Its journal row therefore stays until the
// copy has been received and settled.
func TestInProcessCopyIsJournaledUntilItIsSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJournal(nil)
		outcomes := []core.Outcome{
			retryNow(), retryNow(), // attempts 1 and 2
			{Kind: core.OutcomeAck}, // attempt 3
		}
		n := 0
		b := newFixture(t, kindU, func(d *settlement.Delivery) settlement.HandlerResult {
			if d.Message.Headers.Has(core.JournalHeader) {
				t.Error("the handler sees the journal's header")
			}
			if rows, _ := j.counts(); n > 0 && rows == 0 {
				t.Errorf("attempt %d runs without a journal row", n+1)
			}
			n++
			return settlement.HandlerResult{Outcome: outcomes[n-1]}
		}, func(s *setup) {
			s.o.Policy.MaxAttempts = 3
			s.o.RetryTo.Caps.Retains = core.RetainProcess
			s.journal = j
			s.plugin = func(p *plugin) { p.looped = true }
		})
		b.p.deliver(message("x"))
		synctest.Wait()
		if rows, _ := j.counts(); rows != 0 {
			t.Errorf("%d rows are left", rows)
		}
		if n != 3 || b.p.unsettled() != 0 {
			t.Errorf("%d runs, %d unsettled", n, b.p.unsettled())
		}
	})
}

func TestJournalKeepsTheRowOfAnUnsettledCopy(t *testing.T) {
	for name, o := range map[string]core.Outcome{"leave": {}, "fail fast": {Kind: core.OutcomeFailFast}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newJournal(nil)
				j.seed(t, "x", 0)
				b := newFixture(t, kindU, returning(o), func(s *setup) {
					s.journal, s.o.RetryTo.Caps.Retains = j, core.RetainProcess
					s.plugin = func(p *plugin) { p.looped = true }
				})
				if _, parked := j.counts(); parked != 1 || b.consumer.Counters().Released != 1 {
					t.Errorf("got %d parked copies and %+v, want one parked and one released", parked, b.consumer.Counters())
				}
			})
		})
	}
}

// Copies from an earlier run are published when they are due. The row is deleted once the publish is
// confirmed, unless the destination is an in-process queue.
func TestStoredCopiesArePublishedAfterARestart(t *testing.T) {
	process := stored
	process.Retains = core.RetainProcess
	tests := map[string]struct {
		to      core.Publishing
		state   fate.RouteState
		fails   bool
		waiting int
		parked  int
		sent    []string
	}{
		"kept by its transport":   {stored, fate.RouteOpen, false, 0, 0, []string{"0s one", "1m0s two", "2m0s three"}},
		"read by this process":    {process, fate.RouteOpen, false, 3, 0, []string{"0s one", "1m0s two", "2m0s three"}},
		"refused permanently":     {stored, fate.RouteOpen, true, 0, 3, []string{"0s one", "1m0s two", "2m0s three"}},
		"no destination any more": {stored, fate.RouteRefused, false, 0, 3, nil},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newJournal(nil)
				for i, payload := range []string{"one", "two", "three"} {
					j.seed(t, payload, time.Duration(i)*time.Minute)
				}
				start := time.Now()
				var sent []string
				seen := make(map[string]bool)
				b := newFixture(t, kindA, acks, func(s *setup) {
					s.journal, s.o.RetryTo.Caps, s.o.RetryTo.State = j, tt.to, tt.state
					s.plugin = func(p *plugin) {
						p.receipt = func(o *frame.Outgoing, _ int) (frame.Receipt, bool) {
							if payload := string(o.Message.Payload); !seen[payload] { // a parked copy is sent again
								seen[payload] = true
								sent = append(sent, fmt.Sprint(time.Since(start).Truncate(time.Second), " ", payload))
							}
							if o.Message.Headers.Has(core.JournalHeader) != (tt.to.Retains == core.RetainProcess) {
								t.Errorf("headers %v", pairs(o.Message.Headers))
							}
							if tt.fails {
								return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "no"}}, true
							}
							return frame.Receipt{Status: frame.ReceiptConfirmed}, true
						}
					}
				})
				time.Sleep(10 * time.Minute)
				synctest.Wait()
				if diff := cmp.Diff(tt.sent, sent); diff != "" {
					t.Error(diff)
				}
				if waiting, parked := j.counts(); waiting != tt.waiting || parked != tt.parked {
					t.Errorf("got %d waiting and %d parked copies, want %d and %d", waiting, parked, tt.waiting, tt.parked)
				}
				if n := b.waiting.Len(); n != 0 {
					t.Errorf("%d copies wait", n)
				}
			})
		})
	}
}

func TestShutdownLeavesStoredCopiesInTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJournal(nil)
		j.seed(t, "x", time.Hour)
		b := newFixture(t, kindA, acks, func(s *setup) { s.journal = j })
		if n := b.waiting.Status().Waiting; n != 1 {
			t.Errorf("got %d waiting copies, want 1", n)
		}
		start := time.Now()
		_, lost, _ := b.stop(t.Context())
		if len(lost) != 0 || time.Since(start) != 0 {
			t.Errorf("lost %v after %v", lost, time.Since(start))
		}
		if rows, _ := j.counts(); rows != 1 {
			t.Errorf("got %d rows, want 1", rows)
		}
	})
}
