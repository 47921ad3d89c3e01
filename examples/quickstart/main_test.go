// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/host/hosttest"
)

func TestOnlyOrdersWithAnAddressAreShipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		s := hosttest.StartService(t, orders, b)

		b.Deliver("orders", hosttest.JSON(Order{ID: 1, Address: "Pier 4"}), hosttest.JSON(Order{ID: 2}), hosttest.JSON("not an order"))
		s.Wait()
		if got, want := fmt.Sprint(b.Published("shipped")), `["{\"ID\":1,\"Address\":\"Pier 4\"}"]`; got != want {
			t.Errorf("shipped %s, want %s", got, want)
		}
		if dead := s.DeadLetters(); len(dead) != 2 {
			t.Errorf("got %d dead letters, want 2", len(dead))
		}
	})
}
