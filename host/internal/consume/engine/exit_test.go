// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// exits is a handler that calls runtime.Goexit for the payload "exit".
func exits(d *settlement.Delivery) settlement.HandlerResult {
	if string(d.Message.Payload) == "exit" {
		runtime.Goexit()
	}
	return acks(d)
}

func TestGoexitInAHandlerCountsAsAPanic(t *testing.T) {
	asDrop := func(_ context.Context, d *settlement.Delivery) settlement.HandlerResult {
		if string(d.Message.Payload) != "exit" {
			t.Errorf("Exited was called for %q", d.Message.Payload)
		}
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDrop, Cause: core.CausePanic}, Err: errors.New("left")}
	}
	for name, c := range map[string]struct {
		exited dispatch.Handler
		plan   string
		want   string
	}{
		"by default":          {nil, "ERROR(L-PAN); PUBLISH(own,1); ACK", dispatch.ErrExited.Error()},
		"with an Exited hook": {asDrop, "ERROR(L-PAN); REJECT", "left"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, exits, func(s *setup) {
					s.o.Exited, s.o.Policy.MaxAttempts = c.exited, 3
				}, observe)
				b.p.deliver(message("1"), message("exit"), message("exit"), message("2"))
				synctest.Wait()
				if got := b.consumer.Counters(); got.Acked+got.Retried+got.Dropped != 4 || got.InWork != 0 {
					t.Errorf("counters %+v", got)
				}
				var plans []string
				for _, o := range b.observed() {
					plans = append(plans, o.String())
				}
				slices.Sort(plans) // plans finish in the order of the plugin's answers
				if d := cmp.Diff([]string{"ACK", "ACK", c.plan, c.plan}, plans); d != "" {
					t.Errorf("plans (-want +got):\n%s", d)
				}
				lines := b.logs.lines("L-PAN")
				if len(lines) != 2 {
					t.Fatalf("%d lines, want 2", len(lines))
				}
				stack, _ := lines[0]["stack"].(string)
				if lines[0]["panic"] != c.want || !strings.Contains(stack, "engine.exits") {
					t.Errorf("line %v", lines[0])
				}
				if left, _, _ := b.stop(t.Context()); !left.Empty() {
					t.Errorf("shutdown left %+v", left)
				}
			})
		})
	}
}

func TestGoexitAfterShutdownCancelsTheHandlerIsNoPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks, func(s *setup) {
			s.o.Handle = func(ctx context.Context, _ *settlement.Delivery) settlement.HandlerResult {
				<-ctx.Done()
				runtime.Goexit()
				return settlement.HandlerResult{}
			}
		})
		b.p.deliver(message("x"))
		synctest.Wait()
		left, _, _ := b.stop(withTimeout(t, 5*time.Second))
		if left.Cancelled != 1 || left.Handlers != 0 {
			t.Errorf("left %+v, want one cancelled handler", left)
		}
		if lines := b.logs.lines("L-PAN"); len(lines) != 0 {
			t.Errorf("lines %v", lines)
		}
	})
}
