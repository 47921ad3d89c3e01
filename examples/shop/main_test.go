// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"
	"testing/synctest"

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

		if got := broker.Published("shipments"); len(got) != 1 || got[0].Header("ce_type") != "shipment.requested" {
			t.Errorf("published %v, with the error %v", got, err)
		}
	})
}
