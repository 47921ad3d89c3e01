// SPDX-License-Identifier: Apache-2.0

//go:build integration

package main

import (
	"os"
	"testing"
	"time"

	"github.com/longshore-go/longshore/pluginapi/plugintest"
)

// The plugin receives its own publishes, so the suite needs no injector. Set
// LONGSHORE_CARD to save the conformance report.
func TestConformance(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0") // share the build cache with make build
	s := startServer(t, "--appendonly", "yes", "--appendfsync", "no")
	var opts []plugintest.Option
	if card := os.Getenv("LONGSHORE_CARD"); card != "" {
		opts = append(opts, plugintest.Card(card))
	}
	plugintest.Run(t, plugintest.Subject{
		Path:       plugintest.Build(t, "redis", "."),
		Settings:   map[string]any{"address": s.address(), "hold": "2s", "durable": true, "delete_acked": true},
		Disconnect: s.disconnect,
		Restart:    s.restart,
		Late:       1500 * time.Millisecond, // below the hold, so an expired hold cannot pass for a requeue
	}, opts...)
}
