// SPDX-License-Identifier: Apache-2.0

package recipes

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// The recipe uses this handler, but does not define it.
var updateOrder func(context.Context, *host.Message[OrderEvent]) error

func TestKeyOrder(t *testing.T) {
	placed, paid, other := OrderEvent{"1", "placed"}, OrderEvent{"1", "paid"}, OrderEvent{"2", "placed"}
	retry := errors.New("out of stock")
	dead := host.DeadLetter(retry)
	tests := []struct {
		name         string
		register     func(*host.Host)
		subscription string
		failure      error // returned by the first attempt to handle the event "placed"
		want         []OrderEvent
	}{
		{"retry on Kafka holds its key", registerWarehouse, "orders", retry, []OrderEvent{other, placed, paid}},
		{"retry on NATS holds its key", registerOnNATS, "orders.*", retry, []OrderEvent{other, placed, paid}},
		{"retry on Pulsar holds its key", registerOnPulsar, "orders", retry, []OrderEvent{other, placed, paid}},
		{"retry on RabbitMQ holds its key", registerOnRabbitMQ, "orders", retry, []OrderEvent{other, placed, paid}},
		{"dead letter releases its key", registerWarehouse, "orders", dead, []OrderEvent{paid, other}},
		{"HoldOnDeadLetter holds its key", registerOnRabbitMQ, "orders", dead, []OrderEvent{other}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				handled := make(chan OrderEvent, 10)
				updateOrder = func(_ context.Context, m *host.Message[OrderEvent]) error {
					if m.Value == placed && m.Attempt() == 1 {
						return tt.failure
					}
					handled <- m.Value
					return nil
				}
				s, broker := warehouse, hosttest.NewBroker()
				s.Register = tt.register
				running := hosttest.StartService(t, s, broker)
				for _, e := range []OrderEvent{placed, paid, other} {
					broker.Deliver(tt.subscription, hosttest.Encode(e, host.WithKey(e.Order)))
					time.Sleep(100 * time.Millisecond) // fake time, well below the first retry delay
				}
				running.Wait()

				var got []OrderEvent
				for len(handled) > 0 {
					got = append(got, <-handled)
				}
				if !slices.Equal(got, tt.want) {
					t.Errorf("handled %v, want %v", got, tt.want)
				}
			})
		})
	}
}
