// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// verdictSummary lists the verdicts that the plugin received, as "ID release" or "ID verdict".
func (p *plugin) verdictSummary() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []string
	for _, v := range p.verdicts {
		kind := "verdict"
		if v.Kind == core.VerdictRelease {
			kind = "release"
		}
		out = append(out, fmt.Sprintf("%d %s", v.First, kind))
	}
	slices.Sort(out)
	return out
}

// Shutdown releases the unsettled messages that reached a handler. It sends no verdict for unstarted or snoozed
// messages, so that the source can leave their delivery count unchanged.
func TestShutdownReleasesOnlyMessagesThatReachedAHandler(t *testing.T) {
	const limit = 10 * time.Second
	refused := func(s *setup) {
		s.o.Policy.MaxAttempts = 3
		s.plugin = func(p *plugin) {
			p.receipt = func(*frame.Outgoing, int) (frame.Receipt, bool) {
				return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Transient: true}}, true
			}
		}
	}
	deaf := func(s *setup) {
		s.o.Handle = func(context.Context, *settlement.Delivery) settlement.HandlerResult {
			time.Sleep(time.Hour)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}
	}
	slow := func(result settlement.HandlerResult) func(*settlement.Delivery) settlement.HandlerResult {
		return func(*settlement.Delivery) settlement.HandlerResult {
			time.Sleep(time.Second)
			return result
		}
	}
	for name, tt := range map[string]struct {
		caps   core.Capabilities
		handle func(*settlement.Delivery) settlement.HandlerResult
		change func(*setup)
		want   []string // the verdicts for three deliveries
	}{
		"handled": {
			caps: kindA, handle: slow(settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}),
			want: []string{"1 verdict"},
		},
		"left": {
			caps: kindA, handle: slow(settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeLeave}}),
			want: []string{"1 release"},
		},
		"cancelled": {
			caps: kindA, change: func(s *setup) {
				s.o.Handle = func(ctx context.Context, _ *settlement.Delivery) settlement.HandlerResult {
					<-ctx.Done()
					return settlement.HandlerResult{Outcome: retryNow(), Err: ctx.Err()}
				}
			},
			want: []string{"1 release"},
		},
		"not returned":                     {caps: kindA, change: deaf, want: []string{"1 release"}},
		"not returned, and would be lost":  {caps: kindU, change: deaf, want: []string{"2 release", "3 release"}},
		"snoozed":                          {caps: kindA, handle: snoozes(1, time.Minute), change: snoozable},
		"snoozed during shutdown":          {caps: kindA, handle: slow(snoozes(1, time.Minute)(&settlement.Delivery{})), change: snoozable},
		"snoozed, and would be lost":       {caps: kindU, handle: snoozes(1, time.Minute), change: snoozable, want: []string{"1 release", "2 release", "3 release"}},
		"held":                             {caps: kindC, handle: returning(later(time.Minute)), want: []string{"1 release", "2 release", "3 release"}},
		"its copy is refused":              {caps: kindA, handle: returning(retryNow()), change: refused, want: []string{"1 release", "2 release", "3 release"}},
		"gathered for a batch":             {caps: kindA, change: inBatches(&batches{}, 10, time.Minute)},
		"its copy is refused, and no acks": {caps: kindU, handle: returning(retryNow()), change: refused},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, tt.handle, func(s *setup) {
					if tt.change != nil {
						tt.change(s)
					}
				}, fixedWindow)
				for range 3 {
					m := message("x")
					m.Attempt = 1
					b.p.deliver(m)
				}
				synctest.Wait()
				b.stop(withTimeout(t, limit))
				synctest.Wait()
				if diff := cmp.Diff(tt.want, b.p.verdictSummary()); diff != "" {
					t.Error(diff)
				}
			})
		})
	}
}
