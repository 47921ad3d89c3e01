// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/longshore-go/longshore/internal/base/loglimit"
)

// meterPanicLogInterval is the minimum interval between log records about meter panics. A meter may
// panic for every message.
const meterPanicLogInterval = time.Minute

// guardedMeter shields the engine's goroutines from a meter's panics.
type guardedMeter struct {
	meter  Meter
	log    *slog.Logger
	panics loglimit.Limiter
}

// handled calls f, which is Meter.Handled or the result of PollingMeter.HandledFunc.
func (g *guardedMeter) handled(f func(HandledEvent), e *HandledEvent) {
	returned := false
	defer g.recoverPanic("Handled", &returned)
	f(*e)
	returned = true
}

// Settled implements Meter.
func (g *guardedMeter) Settled(e SettledEvent) {
	returned := false
	defer g.recoverPanic("Settled", &returned)
	g.meter.Settled(e)
	returned = true
}

// Published implements Meter.
func (g *guardedMeter) Published(e PublishedEvent) {
	returned := false
	defer g.recoverPanic("Published", &returned)
	g.meter.Published(e)
	returned = true
}

// EndpointChanged implements Meter.
func (g *guardedMeter) EndpointChanged(e EndpointEvent) {
	returned := false
	defer g.recoverPanic("EndpointChanged", &returned)
	g.meter.EndpointChanged(e)
	returned = true
}

// recoverPanic recovers from a meter's panic and logs it. It must be deferred. If the
// meter called runtime.Goexit, the engine would hang, so recoverPanic crashes the
// process with an explanation.
func (g *guardedMeter) recoverPanic(method string, returned *bool) {
	recovered := recover()
	switch {
	case *returned:
		return
	case recovered == nil:
		panic("longshore: Meter." + method + " called runtime.Goexit on one of the host's goroutines; " +
			"t.FailNow and t.Fatal do so: call them in the test's own goroutine")
	}
	if n := g.panics.Allow(); n > 0 {
		g.log.Error("meter panicked; the event was not recorded", "method", method, "panic", fmt.Sprint(recovered),
			"count", n, "stack", string(debug.Stack()))
	}
}
