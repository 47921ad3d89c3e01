// SPDX-License-Identifier: Apache-2.0

package recipes

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// The recipe uses these names, but does not define them.
var (
	payments        *paymentAPI
	ErrCardDeclined = errors.New("card declined")
)

// paymentAPI returns err until a given time.
type paymentAPI struct {
	err             error
	until           time.Time
	failed, charged atomic.Int64
}

func (p *paymentAPI) Charge(context.Context, string, int64) error {
	if time.Now().Before(p.until) {
		p.failed.Add(1)
		return p.err
	}
	p.charged.Add(1)
	return nil
}

func TestOutage(t *testing.T) {
	down := errors.New("the API is down")
	tests := []struct {
		name         string
		err          error
		lasts        time.Duration
		orders, dead int64
		maxFailed    int64
		within       time.Duration
	}{
		{name: "an hour costs about one call a minute", err: down, lasts: time.Hour, orders: 500, maxFailed: 100, within: 66 * time.Minute},
		{name: "a lone message outlasts five hours", err: down, lasts: 5 * time.Hour, orders: 1, maxFailed: 100, within: 6 * time.Hour},
		{name: "a longer outage leaves a dead letter", err: down, lasts: 7 * time.Hour, orders: 1, dead: 1, maxFailed: 100, within: 7 * time.Hour},
		{name: "declined cards cause no pause", err: ErrCardDeclined, lasts: time.Hour, orders: 50, dead: 50, maxFailed: 50, within: 4 * time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start, broker := time.Now(), hosttest.NewBroker()
				payments = &paymentAPI{err: tt.err, until: start.Add(tt.lasts)}
				running := hosttest.StartService(t, billing, broker)
				for order := range tt.orders {
					broker.Deliver("charges", hosttest.JSON(Charge{Order: order}))
				}
				running.Wait()

				charged, dead := payments.charged.Load(), int64(len(running.DeadLetters()))
				if charged != tt.orders-tt.dead || dead != tt.dead {
					t.Errorf("got %d charges and %d dead letters, want %d and %d", charged, dead, tt.orders-tt.dead, tt.dead)
				}
				if got := payments.failed.Load(); got > tt.maxFailed {
					t.Errorf("got %d failed calls, want at most %d", got, tt.maxFailed)
				}
				if got := time.Since(start); got > tt.within {
					t.Errorf("took %v, want at most %v", got, tt.within)
				}
			})
		})
	}
}

func TestFailingTenantHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failed, delivered atomic.Int64
		recovery, broker := time.Now().Add(10*time.Minute), hosttest.NewBroker()
		webhooks := billing
		webhooks.Register = func(h *host.Host) {
			sub := h.Endpoint("kafka", host.Plugin{Name: "kafka"}, nil).Subscription("webhooks")
			registerWebhooks(sub, func(_ context.Context, m *host.Message[[]byte]) error {
				if string(m.Value) == "broken" && time.Now().Before(recovery) {
					failed.Add(1)
					return errors.New("the tenant's API is down")
				}
				delivered.Add(1)
				return nil
			})
		}
		running := hosttest.StartService(t, webhooks, broker)
		for _, tenant := range slices.Repeat([]string{"broken", "broken", "healthy"}, 50) {
			broker.Deliver("webhooks", hosttest.Text(tenant).With("tenant", tenant))
		}
		time.Sleep(time.Second)
		if got := delivered.Load(); got != 50 {
			t.Errorf("delivered %d during the outage, want the healthy tenant's 50", got)
		}
		running.Wait()
		if delivered.Load() != 150 || failed.Load() > 12 {
			t.Errorf("got %d deliveries and %d failures, want 150 and at most 12", delivered.Load(), failed.Load())
		}
	})
}
