// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// Retries often have the same due time when users test with a fake clock, so their order must be stable.
func TestRetriesDueAtTheSameTimeKeepTheirOrder(t *testing.T) {
	for name, snooze := range map[string]bool{"snoozes": true, "copies": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var began []string
				b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
					began = append(began, string(d.Message.Payload))
					if snooze && d.Snoozes > 0 {
						return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
					}
					return settlement.HandlerResult{Outcome: later(time.Minute), Snooze: snooze}
				}, snoozable)
				var want []string
				for i := range 20 {
					want = append(want, fmt.Sprintf("%02d", i))
					b.p.deliver(message(want[i]))
				}
				time.Sleep(time.Hour)
				synctest.Wait()
				got := began[len(want):]
				if !snooze {
					got = nil
					for _, o := range b.p.outgoing() {
						got = append(got, string(o.Payload))
					}
				}
				if !slices.Equal(got, want) {
					t.Errorf("got %v", got)
				}
			})
		})
	}
}
