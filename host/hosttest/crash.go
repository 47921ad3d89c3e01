// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// Crash kills an endpoint's plugin, like kill -9, and waits until the broker has
// released its unsettled deliveries. Running handlers continue, and the host
// restarts the plugin after the host.WithRestartBackoff delay. Crash fails the test
// if the plugin is not running.
func (b *Broker) Crash(tb testing.TB, endpoint string) {
	tb.Helper()
	b.mu.Lock()
	g := b.running[endpoint]
	names := slices.Sorted(maps.Keys(b.running))
	b.mu.Unlock()
	if g == nil {
		tb.Fatalf("hosttest: crash endpoint %q: it has no plugin on this broker; %s", endpoint, formatList("endpoints on this broker:", names))
	}
	select {
	case <-g.Done():
		tb.Fatalf("hosttest: crash endpoint %q: its plugin is already dead and has not been restarted yet", endpoint)
	default:
	}
	g.Kill()
	// Keep waiting even if the host stops, because the crash may stop it before the broker notices.
	w := b.waitWhile(context.Background(), tb, "the plugin of endpoint "+endpoint+" to die")
	select {
	case <-g.Done():
	case <-w.ctx.Done():
		w.fail(tb, "it is still running")
	}
	w.until(tb, func(v memory.View) (bool, string) {
		return !v.Connected(endpoint, g.Generation()), "it is still connected"
	})
	b.mu.Lock()
	services := slices.Clone(b.services)
	b.mu.Unlock()
	for _, s := range services {
		s.awaitCrashNoticed(endpoint, g.Generation())
	}
}

// Disconnect drops an endpoint's connection to the broker. The plugin keeps running
// and reconnects. Disconnect waits for a connection first and fails the test if
// none appears.
func (b *Broker) Disconnect(tb testing.TB, endpoint string) {
	tb.Helper()
	w := b.wait(tb, "endpoint "+endpoint+" to be connected")
	defer w.end()
	c, err := b.queues.Client(w.ctx, endpoint)
	if err != nil {
		w.fail(tb, "it is not")
	}
	c.Disconnect()
}

func formatList(label string, names []string) string {
	if len(names) == 0 {
		return label + " none"
	}
	return label + " " + strings.Join(names, ", ")
}
