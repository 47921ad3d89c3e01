// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// slowJob takes 41 seconds for the message "a slow".
func slowJob(ctx context.Context, m *rig.RawMessage) error {
	if string(m.Value) == "a slow" {
		select {
		case <-time.After(41 * time.Second):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// The broker takes every delivery back every 30 seconds, as RabbitMQ does at its consumer timeout.
func TestJobThatOverrunsTheAckTimeoutRunsFromTheJournal(t *testing.T) {
	for name, tt := range map[string]struct {
		declared time.Duration
		classic  bool
		rules    []host.Rule
		slowRuns int
	}{
		"declared timeout":   {declared: 30 * time.Second, slowRuns: 2},
		"undeclared timeout": {declared: time.Hour, slowRuns: 3},
		"no delivery count":  {declared: 30 * time.Second, classic: true, slowRuns: 2},
		"several workers":    {declared: time.Hour, rules: []host.Rule{host.Workers(4)}, slowRuns: 3},
		"KeepOrder":          {declared: 30 * time.Second, rules: []host.Rule{host.ByKey(), host.KeepOrder()}, slowRuns: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := hosttest.RabbitMQ()
				source.MaxHold, source.MaxDelay, source.MaxDeliveries = tt.declared, tt.declared, 1_000_000
				if tt.classic {
					source.Counts, source.Overcounts, source.MaxDeliveries = core.CountNone, false, 0
				}
				r := rig.NewLocal(t, source, true)
				r.Start(slowJob, tt.rules...)
				r.Send("a slow", "a1", "a2")
				var runs []string
				for range 8 {
					for _, run := range r.After(30 * time.Second) {
						payload, _, _ := strings.Cut(run, "#")
						runs = append(runs, payload)
					}
					r.Broker.TakeBack("orders")
				}
				quick := slices.DeleteFunc(slices.Clone(runs), func(payload string) bool { return payload == "a slow" })
				slices.Sort(quick)
				r.Expect("[a1 a2] 3 [] 0", quick, r.Acked(), r.DeadLetters(), r.Health().Waiting)
				if got := len(runs) - len(quick); got != tt.slowRuns {
					t.Errorf("the slow job ran %d times, want %d: %q", got, tt.slowRuns, runs)
				}
				r.Expect("1", len(r.Log.Lines("level=WARN", "raise the broker's ack timeout")))
			})
		})
	}
}

func TestOneLostConnectionDuringAJobStoresNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, hosttest.RabbitMQ(), true)
		r.Start(func(context.Context, *rig.RawMessage) error {
			time.Sleep(time.Minute)
			return nil
		})
		r.Send("a1", "a2")
		r.After(time.Second)
		r.Broker.TakeBack("orders")
		r.After(time.Second)
		r.Expect("0", r.Acked())
		r.After(5 * time.Minute)
		r.Expect("2", r.Acked())
	})
}
