// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"sync"

	"github.com/longshore-go/longshore/host/internal/shared"
)

// The errors of middleware that calls its next out of turn.
var (
	errOver = errors.New("next was called after middleware returned; call it before returning")
	errBusy = errors.New("middleware called next concurrently; wait for the previous call")
)

// nextGuard tracks the calls of next for one message. Middleware may start them on
// other goroutines and return early, so the message must stay valid until all have
// returned.
type nextGuard struct {
	inbox  shared.InboxTx // nil without the Inbox rule
	single bool           // one call at a time

	mu      sync.Mutex
	running int
	over    bool
	idle    chan struct{}        // closed when nothing runs; nil = nobody waits
	cancels []context.CancelFunc // of calls
}

// begin begins a call of next.
func (w *nextGuard) begin() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.over:
		return errOver
	case w.single && w.running > 0:
		return errBusy
	}
	w.running++
	return nil
}

// end ends a call of next.
func (w *nextGuard) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running--; w.running > 0 {
		return
	}
	w.cancels = nil
	if w.idle != nil {
		close(w.idle)
		w.idle = nil
	}
}

// close lets no further call begin and waits for those that run.
func (w *nextGuard) close() {
	w.mu.Lock()
	w.over = true
	for _, cancel := range w.cancels {
		cancel()
	}
	w.cancels = nil
	if w.running == 0 {
		w.mu.Unlock()
		return
	}
	idle := make(chan struct{})
	w.idle = idle
	w.mu.Unlock()
	<-idle
}

// until returns ctx for a call of next, which close ends.
func (w *nextGuard) until(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over { // it has begun just before
		cancel()
	}
	w.cancels = append(w.cancels, cancel)
	return ctx, cancel
}
