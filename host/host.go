// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Host runs a service's endpoints, subscriptions and publishers. Create one with
// [New]; methods panic on a nil or zero Host.
//
// Register everything from a single goroutine, then call [Host.Run] once. All other
// methods are safe for concurrent use.
type Host struct {
	options    options
	endpoints  []*Endpoint
	byName     map[string]*Endpoint
	publishers []*publisher
	found      []Finding   // what was wrong at registration
	registered int         // how often something was registered
	declaredAt int         // what registered was when the defaults were put under all rules
	undeclared []Finding   // what was wrong with them
	requesting PublishNext // what requests pass through first; nil = nothing

	mu    sync.Mutex
	ran   bool
	alive context.Context // ends at an abort
	abort context.CancelFunc
	run   atomic.Pointer[run] // what serves; nil before and after

	state  State // as Health tells it
	since  time.Time
	reason string
	cause  error     // the error behind reason
	stop   time.Time // when the stop began
	shown  *run      // what Health looks at; nil = nothing was opened

	changed broadcast // readiness may have changed
}

// New returns a host without endpoints.
func New(opts ...Option) *Host {
	h := &Host{byName: make(map[string]*Endpoint), state: StateNew, since: time.Now()}
	h.alive, h.abort = context.WithCancel(context.Background())
	h.found = h.options.apply(opts)
	next, _ := publishChain(h.options.middleware)
	h.requesting = h.options.tracedPublish(next)
	h.bindMeter()
	return h
}

// registering panics when the host runs already: what is declared then would
// silently do nothing.
func (h *Host) registering(what string) {
	h.made(what)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ran {
		panic("longshore: " + what + " after Run; register everything before Run is called")
	}
	h.registered++
}

// made panics if the host was not created by New.
func (h *Host) made(what string) {
	if h == nil || h.byName == nil {
		panic("longshore: " + what + " called on an uninitialized Host; create it with New")
	}
}

// report records a finding to report at startup.
func (h *Host) report(f Finding) { h.found = append(h.found, f) }

// Abort stops the host immediately, without waiting for or settling in-flight
// messages. Run returns once all plugins have exited. Further calls have no effect.
func (h *Host) Abort() {
	h.made("Abort")
	h.abort()
}
