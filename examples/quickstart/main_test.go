// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
)

func TestOnlyOrdersWithAnAddressAreShipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, err := journal.Open(filepath.Join(t.TempDir(), "orders.db"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { j.Close() })
		b := hosttest.NewBroker()
		b.Source("orders", hosttest.Stream()) // like a pipe, it has no acks
		s := hosttest.Start(t, orders.NewHost(host.WithJournal(j), b.Replace(), hosttest.Logger(t)), b)

		b.Deliver("orders", hosttest.JSON(Order{ID: 1, Address: "Pier 4"}), hosttest.JSON(Order{ID: 2}), hosttest.JSON("not an order"))
		s.Wait()
		if got, want := fmt.Sprint(b.Published("shipped")), `["{\"ID\":1,\"Address\":\"Pier 4\"}"]`; got != want {
			t.Errorf("shipped %s, want %s", got, want)
		}
		if stats, err := j.DeadLetterStats(t.Context()); len(stats) != 1 || stats[0].Count != 2 {
			t.Errorf("dead letters: %v, %v; want 2", stats, err)
		}
	})
}
