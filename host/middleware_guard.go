// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"sync"
)

// Errors for middleware that calls next at the wrong time.
var (
	errNextAfterReturn = errors.New("next was called after middleware returned; call it before returning")
	errNextConcurrent  = errors.New("middleware called next concurrently; wait for the previous call")
)

// nextGuard tracks a middleware's calls of next() for one message. Middleware may start them on
// other goroutines and return early, so the message must stay valid until all have
// returned.
type nextGuard struct {
	exclusive bool // allow only one call at a time

	mu      sync.Mutex
	running int
	closed  bool
	idle    chan struct{}        // closed when no call is running; nil unless the method close is waiting
	cancels []context.CancelFunc // one cancel function for each running call
}

// begin registers a call of next(), or returns why it is not allowed.
func (g *nextGuard) begin() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.closed:
		return errNextAfterReturn
	case g.exclusive && g.running > 0:
		return errNextConcurrent
	}
	g.running++
	return nil
}

func (g *nextGuard) end() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	if g.running > 0 {
		return
	}
	g.cancels = nil
	if g.idle != nil {
		close(g.idle)
		g.idle = nil
	}
}

// close rejects further calls, cancels the contexts from cancelOnClose and waits for
// running calls.
func (g *nextGuard) close() {
	g.mu.Lock()
	g.closed = true
	for _, cancel := range g.cancels {
		cancel()
	}
	g.cancels = nil
	if g.running == 0 {
		g.mu.Unlock()
		return
	}
	idle := make(chan struct{})
	g.idle = idle
	g.mu.Unlock()
	<-idle
}

func (g *nextGuard) cancelOnClose(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed { // the guard was closed after begin() had allowed this call
		cancel()
	}
	g.cancels = append(g.cancels, cancel)
	return ctx, cancel
}
