// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

func TestEmptyOrderIsDeadLettered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broker := hosttest.NewBroker()
		running := hosttest.StartService(t, new(shop).service(), broker)

		placed := host.WithCloudEvent(host.CloudEvent{Source: "/test", Type: "order.placed"})
		broker.Deliver("orders", hosttest.Encode(OrderPlaced{Order: 1}, placed, host.WithKey("1")))
		running.Wait()

		if dead := running.DeadLetters(); len(dead) != 1 || dead[0].Error != "the quantity must be positive" {
			t.Errorf("dead letters: %+v", dead)
		}
	})
}

func TestCommittedEventIsPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, broker := new(shop), hosttest.NewBroker()
		running := hosttest.StartService(t, s.service(), broker)

		err := running.Transact(func(tx host.Tx) error {
			return s.shipments.PublishTx(t.Context(), tx, Shipment{Order: 1}, event("shipment.requested"))
		})
		running.Wait()

		if got := broker.Published("shipments"); len(got) != 1 || !strings.Contains(got[0].Text(), `"order":1`) {
			t.Errorf("published %v, with the error %v", got, err)
		}
	})
}

func TestOrderIsOverdueAfterThirtyMinutes(t *testing.T) {
	t.Setenv("SHOP_PAYMENT_TIMEOUT", "")
	t.Setenv("KAFKA_BROKERS", "") // do not use Kafka, where the type header is named ce_type
	synctest.Test(t, func(t *testing.T) {
		s, broker := new(shop), hosttest.NewBroker()
		api := s.service()
		api.Register = func(h *host.Host) { // register only the publisher, because the handlers need a database
			s.orders = host.To[any](h, connect(h).To("orders"))
		}
		running := hosttest.StartService(t, api, broker)
		if err := running.Transact(func(tx host.Tx) error { return s.startTimer(t.Context(), tx, 1) }); err != nil {
			t.Fatal(err)
		}

		running.Sleep(30*time.Minute - time.Second)
		running.Wait()
		if got := broker.Published("orders"); len(got) != 0 {
			t.Fatalf("published %v too early", got)
		}
		running.Sleep(time.Second)
		running.Wait()
		if got := broker.Published("orders"); len(got) != 1 || got[0].Header("ce-type") != "order.overdue" {
			t.Errorf("published %v, want order.overdue", got)
		}
	})
}
