// SPDX-License-Identifier: Apache-2.0

// Package memtest starts memory brokers for tests and builds the plugin that
// dials them.
package memtest

import (
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Fixture is a broker, with the path and settings needed to attach its plugin.
type Fixture struct {
	*memory.Broker
	Path     string            // the plugin's binary
	Address  string            // the broker's socket
	Settings settings.Settings // endpoint settings; add capabilities with With and WithDestination
}

// Start returns a broker that listens on a socket and closes with the test. The test
// then fails if the broker's totals cannot account for every message.
func Start(tb testing.TB) *Fixture {
	tb.Helper()
	b := Broker(tb)
	address, err := b.Listen(filepath.Join(tempdir.Short(tb), "broker"))
	if err != nil {
		tb.Fatal(err)
	}
	return &Fixture{Broker: b, Path: Plugin(tb), Address: address, Settings: settings.Settings{Address: address}}
}

// WaitIdle waits until the broker and the host have both finished: every message of
// a subscribed queue is settled, and the host has no delivery, delayed retry, publish
// or hook in flight. The host's counters are then final.
func (b *Fixture) WaitIdle(tb testing.TB, h *host.Host) {
	tb.Helper()
	idle := func() bool { return b.Pending() == 0 && hostIsIdle(h.Health()) }
	// Check twice, because a message can move between the broker and the host during
	// the first check and be missed.
	if !waittest.Within(waittest.Timeout, func() bool { return idle() && idle() }) { //nolint:staticcheck // the calls can differ
		tb.Fatalf("timed out waiting until the broker and the host are idle\nbroker: %v\nhost: %+v", b.Totals(), h.Health())
	}
}

func hostIsIdle(h host.Health) bool {
	for _, e := range h.Endpoints {
		if e.Published.Missing > 0 {
			return false
		}
		for _, sub := range e.Subscriptions {
			if sub.Counters.InWork > 0 || sub.Hooks > 0 {
				return false
			}
		}
	}
	return h.Waiting == 0 && h.Scheduled == 0
}

// Broker returns a broker for transports in the test's own process.
func Broker(tb testing.TB) *memory.Broker {
	tb.Helper()
	b := memory.New()
	tb.Cleanup(func() {
		if err := b.Close(); err != nil {
			tb.Errorf("close the memory broker: %v", err)
		}
		if err := b.Totals().Check(); err != nil {
			tb.Error(err)
		}
	})
	return b
}

// Plugin returns the path of the memory plugin's binary.
func Plugin(tb testing.TB) string {
	tb.Helper()
	return programtest.Path(tb, "github.com/longshore-go/longshore/internal/testkit/memory/longshore-transport-memory")
}
