// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"context"
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/longshore-go/longshore/pluginapi/plugintest"
)

// The plugin receives its own publishes, so the suite needs no separate publisher. Set
// LONGSHORE_CARD to save the conformance report.
func TestConformance(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0") // share the build cache with make build
	var opts []plugintest.Option
	if card := os.Getenv("LONGSHORE_CARD"); card != "" {
		opts = append(opts, plugintest.Card(card))
	}
	plugintest.Run(t, subject(t, plugintest.Build(t, "redis", ".")), opts...)
}

// subject starts a Redis server, and returns the conformance suite's configuration for the plugin at path.
func subject(t *testing.T, path string) plugintest.Subject {
	port := freePort(t) // the suite's proxy needs TCP
	address := "127.0.0.1:" + port
	s := startServer(t, "--bind", "127.0.0.1", "--port", port, "--appendonly", "yes", "--appendfsync", "no")
	return plugintest.Subject{
		Path:     path,
		Settings: map[string]any{"address": address, "hold": "2s", "durable": true, "delete_acked": true},
		Broker:   address,
		Refuse: func(ctx context.Context, at plugintest.Place) error {
			return s.client.Set(ctx, at.Name, "not a stream", 0).Err()
		},
		Deny: func(ctx context.Context, _ plugintest.Place, on bool) error {
			if on {
				return s.client.ACLSetUser(ctx, "default", "resetkeys").Err()
			}
			return s.client.ACLSetUser(ctx, "default", "allkeys").Err()
		},
		Fill: func(ctx context.Context, _ plugintest.Place, on bool) error {
			if on {
				return s.client.ConfigSet(ctx, "maxmemory", "1").Err()
			}
			return s.client.ConfigSet(ctx, "maxmemory", "0").Err()
		},
		Restart: s.restart,
		Late:    1500 * time.Millisecond, // shorter than the "hold" setting, so an ack timeout is not mistaken for a requeue
	}
}

func freePort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}
