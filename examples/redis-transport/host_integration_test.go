// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// This test uses a real Redis server, and runs the transport in process.
func TestBakeryOnRedis(t *testing.T) {
	s := startServer(t)
	h := host.New(hosttest.Logger(t))
	bakery(h, s.address())
	running := hosttest.Start(t, h)
	for _, order := range []string{"three loaves", "no bread"} {
		if err := s.client.XAdd(t.Context(), &redis.XAddArgs{Stream: "orders", Values: []string{"p", order, "h:shop", "north"}}).Err(); err != nil {
			t.Fatal(err)
		}
	}
	done, dead := s.wait("orders.done"), s.wait("orders.dead")
	running.Wait()
	if done["p"] != "three loaves" || dead["p"] != "no bread" || dead["h:x-longshore-reason"] != "sold out" {
		t.Errorf("done %v, dead %v", done, dead)
	}
}
