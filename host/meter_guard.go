// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"
)

// meterPanics is the minimum interval between logs of meter panics, which may occur
// for every message.
const meterPanics = time.Minute

// guardedMeter shields the engine's goroutines from a meter's panics.
type guardedMeter struct {
	meter Meter
	log   *slog.Logger

	mu    sync.Mutex
	told  time.Time
	since int // panics since then
}

// handled calls Meter.Handled, or the function that replaces it.
func (g *guardedMeter) handled(f func(HandledEvent), e *HandledEvent) {
	returned := false
	defer g.contain("Handled", &returned)
	f(*e)
	returned = true
}

// Settled implements Meter.
func (g *guardedMeter) Settled(e SettledEvent) {
	returned := false
	defer g.contain("Settled", &returned)
	g.meter.Settled(e)
	returned = true
}

// Published implements Meter.
func (g *guardedMeter) Published(e PublishedEvent) {
	returned := false
	defer g.contain("Published", &returned)
	g.meter.Published(e)
	returned = true
}

// EndpointChanged implements Meter.
func (g *guardedMeter) EndpointChanged(e EndpointEvent) {
	returned := false
	defer g.contain("EndpointChanged", &returned)
	g.meter.EndpointChanged(e)
	returned = true
}

// contain must be deferred. It logs a panic. runtime.Goexit cannot be stopped and
// would hang the engine, so it crashes the process with an explanation.
func (g *guardedMeter) contain(method string, returned *bool) {
	thrown := recover()
	switch {
	case *returned:
		return
	case thrown == nil:
		panic("longshore: Meter." + method + " called runtime.Goexit on one of the host's goroutines; " +
			"t.FailNow and t.Fatal do so: call them in the test's own goroutine")
	}
	g.mu.Lock()
	now := time.Now()
	g.since++
	n := g.since
	quiet := !g.told.IsZero() && now.Sub(g.told) < meterPanics
	if !quiet {
		g.told, g.since = now, 0
	}
	g.mu.Unlock()
	if !quiet {
		g.log.Error("meter panicked; the event was not recorded", "method", method, "panic", fmt.Sprint(thrown),
			"count", n, "stack", string(debug.Stack()))
	}
}
